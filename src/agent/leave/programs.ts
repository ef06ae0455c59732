/**
 * The programs that only the fence of `ports` keeps from serving at a standby, such as a web server.
 *
 * No firewall rule stays, so each is stopped and disabled. One that also listens on other ports is never stopped,
 * because those may belong to a service that this agent does not know: the operator decides. A database stays, because
 * it is read-only.
 */
import type { GroupResources } from "../../config/host-config.js";
import { splitHostPort } from "../../io/net/host-port.js";
import { otherStarters, property, shutDown, withTriggers } from "./boot-links.js";
import type { LeavePlan, Leaving } from "./contract.js";
import { findListeners, type Listener } from "./listeners.js";

interface Survey extends Pick<LeavePlan, "steps" | "warnings" | "obstacles"> {
  readonly units: readonly string[];
}

export async function describePrograms(
  leaving: Leaving,
  resources: GroupResources,
): Promise<Partial<LeavePlan>> {
  if (resources.ports === null) return {};
  const steps = [`remove the firewall rules for ${portsText(resources)}`];
  if (leaving.role === "observed") return { steps };
  if (leaving.role === "primary") return { steps, warnings: await unstarted(resources) };
  const found = await survey(leaving, resources);
  return { ...found, steps: [...found.steps, ...steps] };
}

export async function stopPrograms(leaving: Leaving, resources: GroupResources): Promise<void> {
  if (resources.ports === null) return;
  const { units, obstacles } = await survey(leaving, resources);
  if (obstacles[0] !== undefined) throw new Error(obstacles[0]);
  await shutDown(units);
  const left = (await findListeners()).find((one) => wouldServe(one, resources));
  if (left !== undefined) throw new Error(`${left.process} still listens on port ${left.port}: stop it`);
}

async function survey(leaving: Leaving, resources: GroupResources): Promise<Survey> {
  const { config, together } = leaving;
  const isStandby = (name: string): boolean =>
    together.some((one) => one.group === name && one.role === "standby");
  const listeners = await findListeners();
  const fenced = listeners.filter((one) => wouldServe(one, resources));
  const [steps, obstacles, units]: [string[], string[], string[]] = [[], [], []];
  for (const { unit, port, process } of fenced) {
    if (unit === null) {
      obstacles.push(
        `${process} listens on port ${port}, and would serve clients at this standby: stop it, and keep it from starting at boot`,
      );
      continue;
    }
    const others = listeners.filter(
      (one) => one.unit === unit && !config.groups.some((it) => isStandby(it.group) && isFenced(one, it)),
    );
    const ports = [...new Set(others.map((one) => one.port))].join(", ");
    if (others.length > 0)
      obstacles.push(
        `${unit} would serve clients on port ${port} at this standby, but also listens on ${ports}, perhaps for another service: remove port ${port} from its configuration on this host and reload it, or run \`systemctl disable --now ${unit}\``,
      );
    else {
      units.push(unit, ...(unit.endsWith(".socket") ? await property(unit, "Triggers") : []));
      steps.push(`stop and disable ${unit}, which would serve clients`);
    }
  }
  const all = await withTriggers(units);
  const isIdle = fenced.length === 0 && resources.services === undefined && resources.database === undefined;
  return {
    units: all,
    steps,
    obstacles: [...obstacles, ...(await otherStarters(all))],
    warnings: isIdle
      ? [`nothing listens on ${portsText(resources)} now: make sure that nothing does after a reboot`]
      : [],
  };
}

/** At the primary: programs that are not the agent's to start, and that would be missing after a reboot. */
async function unstarted(resources: GroupResources): Promise<string[]> {
  const warnings: string[] = [];
  for (const { unit } of (await findListeners()).filter((one) => wouldServe(one, resources))) {
    if (unit === null || resources.services?.some((one) => one.unit === unit)) continue;
    if ((await property(unit, "WantedBy,RequiredBy,TriggeredBy")).length === 0)
      warnings.push(`${unit} does not start at boot: run \`systemctl enable ${unit}\``);
  }
  return warnings;
}

function isFenced({ protocol, port }: Listener, { ports }: GroupResources): boolean {
  return ports?.ports.some((one) => one.protocol === protocol && one.from <= port && port <= one.to) === true;
}

function wouldServe(listener: Listener, resources: GroupResources): boolean {
  const { hosts = {}, unit } = resources.database ?? {};
  const isDatabase =
    (listener.unit !== null && [unit, `${unit}.service`].includes(listener.unit)) ||
    Object.values<string | readonly string[]>(hosts)
      .flat()
      .map((address) => splitHostPort(address))
      .some((address) => typeof address !== "string" && address.port === listener.port);
  return isFenced(listener, resources) && !isDatabase;
}

function portsText({ ports }: GroupResources): string {
  const ranges = ports?.ports.map(({ from, to }) => (from === to ? `${from}` : `${from}-${to}`)) ?? [];
  return `port ${[...new Set(ranges)].join(", ")}`;
}
