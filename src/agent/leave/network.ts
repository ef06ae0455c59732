/** What becomes of a group's addresses and routes, and what the operator must write down for the next boot. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { GroupResources, RouteAnnouncement } from "../../config/host-config.js";
import { findPaths } from "../../io/wildcards.js";
import { Addresses } from "../host/addresses/addresses.js";
import { canKeepRoutes } from "../host/bgp/exabgp.js";
import { joinPlans, type LeavePlan, type Leaving } from "./contract.js";
import { addressSetting, block, fileWithAddress } from "./network-files.js";

/** Keepalived gives an address up only when its script has failed. */
const CLEAR = { tries: 50, pauseMs: 200 } as const;

export async function describeNetwork(
  { role }: Leaving,
  resources: GroupResources,
): Promise<Partial<LeavePlan>> {
  if (role === "observed")
    return resources.keepalived === undefined ? {} : { settings: [untrack(resources)] };
  if (role === "standby") return describeStandby(resources);
  const { addresses, keepalived, routes } = resources;
  const settings: string[] = [];
  for (const one of addresses)
    if ((await fileWithAddress(one)) === null) settings.push(await addressSetting(one));
  return joinPlans([
    {
      steps: addresses.map((one) => `keep ${one.address} on ${one.interface}, without a time limit`),
      settings: keepalived === undefined ? settings : [untrack(resources)],
    },
    ...(await Promise.all(routes.map(describeRoute))),
  ]);
}

/** Rejects while the standby has one of the addresses, which only the gate keeps from answering. */
export async function requireNoAddress(resources: GroupResources): Promise<void> {
  const addresses = new Addresses(resources.addresses);
  await addresses.start();
  for (let tries = 1; ; tries++) {
    const [obstacle] = await foreignAddresses(resources);
    if (obstacle === undefined) return;
    if (resources.keepalived === undefined || tries === CLEAR.tries) throw new Error(obstacle);
    await sleep(CLEAR.pauseMs);
  }
}

async function foreignAddresses({ addresses }: GroupResources): Promise<string[]> {
  const obstacles: string[] = [];
  for (const one of await new Addresses(addresses).foreign()) {
    // Otherwise the next boot would bring it back, with no gate before it.
    const file = await fileWithAddress(one);
    const first = file === null ? "" : `from ${file}, and then `;
    obstacles.push(
      `this standby has ${one.address} on ${one.interface}, and would answer for it: remove it ${first}with \`ip address del\``,
    );
  }
  return obstacles;
}

async function describeStandby(resources: GroupResources): Promise<Partial<LeavePlan>> {
  const { addresses, routes, keepalived } = resources;
  const warnings: string[] = [];
  for (const one of addresses) {
    const file = await fileWithAddress(one);
    if (file !== null)
      warnings.push(`${file} gives this standby ${one.address} at the next boot: remove it there`);
  }
  if (keepalived !== undefined)
    warnings.push(
      "keep this standby's `track_script` in keepalived.conf, or remove its whole `vrrp_instance`",
    );
  return {
    steps: [
      ...addresses.map(({ address }) => `stay without ${address}`),
      ...(routes.length > 0 ? ["announce no route"] : []),
    ],
    warnings,
    obstacles: await foreignAddresses(resources),
  };
}

function untrack({ keepalived }: GroupResources): string {
  return block(
    `In keepalived.conf, replace the script that runs ${keepalived}, which a reboot removes, with:`,
    ['script "/bin/true"'],
  );
}

async function describeRoute(route: RouteAnnouncement): Promise<Partial<LeavePlan>> {
  if (route.kind === "bird") {
    const heading = `In BIRD's configuration, replace \`disabled yes;\` in protocol ${route.protocol} with:`;
    return {
      steps: [`keep BIRD's protocol ${route.protocol} enabled`],
      settings: startsEnabled(route.protocol) ? [] : [block(heading, ["disabled no;"])],
    };
  }
  const { socket, prefix, nextHop } = route;
  const heading =
    "In ExaBGP's configuration, add this to each `neighbor`; remove the process that runs pointsman-exabgp before you remove the package:";
  return {
    steps: [`keep ${prefix} announced until ExaBGP restarts`],
    settings: [block(heading, [`static { route ${prefix} next-hop ${nextHop}; }`])],
    obstacles: (await canKeepRoutes(socket))
      ? []
      : [`the helper at ${socket} does not answer, or is of an older release: restart ExaBGP`],
  };
}

/** False unless one of BIRD's usual files shows it. */
function startsEnabled(protocol: string): boolean {
  const definition = new RegExp(`protocol\\s+\\w+\\s+${protocol}\\s*\\{((?:[^{}]|\\{[^{}]*\\})*)\\}`);
  return ["bird.conf", "bird/*.conf", "bird/*/*.conf"]
    .flatMap((pattern) => findPaths("/etc", pattern))
    .some((file) => {
      const body = definition.exec(readFileSync(file, "utf8").replace(/#.*/g, ""))?.[1];
      return body !== undefined && !/\bdisabled(?:\s+(?:yes|on))?\s*;/.test(body);
    });
}
