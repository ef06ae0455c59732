/** A new group's entry in the agent's file, from the offer and from what this host has. */
import { BlockList, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import type { Issuer } from "../../kinds/databases/setup/certificate.js";
import type { Cli } from "../../text/terminal.js";
import { takeDatabase } from "../database/take.js";
import type { Machine } from "../setup/machine.js";
import { type Prompter, refuse } from "../setup/prompt.js";
import { parseUnits, UNITS_QUESTION } from "../setup/unit-list.js";
import { ownHosts } from "./addresses.js";
import { notReady } from "./codes.js";
import type { PortFencer } from "./fence-ports.js";
import type { JoinOptions } from "./joiner.js";
import type { Guarded } from "./messages.js";

export interface Taking {
  readonly site: string;
  readonly fencer: PortFencer;
  readonly machine: Machine;
  readonly prompter: Prompter;
  readonly options: JoinOptions;
  readonly cli: Cli;
  /** For a database that has no certificate. */
  readonly issuer: Issuer;
}

/** Throws `CliError`. */
export async function entryFor(guarded: Guarded, taking: Taking): Promise<object> {
  const { site, fencer, machine, prompter, options, cli } = taking;
  const { group, hosts, managed } = guarded;
  const { address, tcp, udp } = managed ?? guarded;
  const byHand = notReady(
    `the configuration does not say what this host holds for ${group}: write groups.${group} into ${machine.paths.agent} (docs/guides/agents.md); the other keys are added for you`,
  );
  const mustAsk = managed?.units?.length === 0;
  if (
    (address === null && tcp.length + udp.length === 0 && managed === undefined) ||
    (mustAsk && !process.stdin.isTTY)
  )
    throw byHand;
  // A fence on the wrong host would protect nothing, and look fine.
  if (hosts.length > 0 && (await ownHosts(hosts)).length === 0 && !options.despiteChecks)
    throw notReady(
      `the checks of ${group} at site ${site} go to ${hosts[0]}, which is not this host: run the line there. If this host serves behind NAT or a balancer, add --despite-checks`,
    );
  const addresses = address === null ? undefined : placeOf(address, options.interface);
  const units = managed?.units && (await unitsHere(group, managed.units, taking));
  const ports = await fencer.sectionFor(guarded, units ?? []);
  const database =
    managed?.database &&
    (await takeDatabase(
      { ...managed.database, group, site, address },
      {
        machine,
        prompter,
        cli,
        secretFile: options.secretFile?.[0],
        issuer: options.privateLink ? null : taking.issuer,
      },
    ));
  return {
    ...(addresses && { addresses }),
    ...(ports && { ports }),
    ...(database && { database }),
    ...(units && { services: units.map((unit) => ({ unit })) }),
  };
}

/** The offered units if this host has them all. Otherwise a terminal is asked. */
async function unitsHere(
  group: string,
  offered: readonly string[],
  { machine, prompter, cli }: Taking,
): Promise<readonly string[]> {
  if (!machine.hasSystemd)
    throw notReady(`${group} has units that run only at the primary, which needs systemd`);
  const faultOf = async (units: readonly string[]): Promise<string | null> => {
    for (const unit of units)
      if (!(await machine.hasUnit(unit)))
        return `This host has no unit ${unit}: install it, or correct the name.`;
    return units.length === 0 ? `Name at least one: a failover of ${group} waits for them.` : null;
  };
  const fault = await faultOf(offered);
  if (fault === null) return offered;
  if (!process.stdin.isTTY) throw notReady(fault);
  if (offered.length > 0) cli.note(fault);
  const parse = async (text: string): Promise<readonly string[]> => {
    const units = parseUnits(text);
    const problem = await faultOf(units);
    return problem === null ? units : refuse(problem);
  };
  return prompter.ask(
    { flag: "a unit", text: `${group}: ${UNITS_QUESTION}`, parse },
    offered.join(" ") || undefined,
  );
}

/** The interface whose network has the address, which also supplies a missing prefix. */
function placeOf(written: string, named: string | undefined): object {
  const [address = "", prefix] = written.split("/");
  const family = isIPv6(address) ? "ipv6" : "ipv4";
  const near = Object.entries(networkInterfaces()).flatMap(([label, all = []]) =>
    all.flatMap((own) => {
      const [device] = label.split(":");
      if (own.cidr === null || own.family.toLowerCase() !== family || (named ?? device) !== device) return [];
      const bits = Number(own.cidr.split("/")[1]);
      const network = new BlockList();
      network.addSubnet(own.address, bits, family);
      return network.check(address, family) ? { device, bits } : [];
    }),
  );
  const devices = new Set(near.map(({ device }) => device));
  if (named === undefined && devices.size !== 1)
    throw notReady(
      `${devices.size === 0 ? "no" : "more than one"} interface of this host is in the network of ${address}: give --interface`,
    );
  const bits = prefix ?? Math.min(family === "ipv6" ? 128 : 32, ...near.map((one) => one.bits));
  return { address: `${address}/${bits}`, interface: named ?? near[0]?.device };
}
