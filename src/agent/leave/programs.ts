/**
 * The programs that only the fence of `ports` keeps from serving at a standby, such as a web server.
 *
 * Each is stopped and disabled, so that no firewall rule has to stay. One that also listens on other ports is never
 * stopped, because those may belong to a service that this agent does not know: the operator decides. A database stays,
 * because it is read-only.
 *
 * That nothing listens on a port proves nothing, since its program may be starting. Such a port stays shut.
 */
import { withWitnesses } from "../../config/agent-witnesses.js";
import { databasePorts, type GroupResources, type PortFence } from "../../config/host-config.js";
import { otherStarters, property, shutDown, withTriggers } from "./boot-links.js";
import type { LeavePlan, Leaving } from "./contract.js";
import { findListeners, type Listener } from "./listeners.js";
import { foundPrograms, recordFound } from "./record.js";
import {
  describeShut,
  findShutPorts,
  keepShut,
  type PortRanges,
  portsText,
  type ShutPorts,
  shutPortsOf,
  withoutPorts,
} from "./shut-ports.js";

interface Survey extends Pick<LeavePlan, "steps" | "obstacles"> {
  readonly units: readonly string[];
  /** All that listens. */
  readonly listeners: readonly Listener[];
  /** What listens behind the group's fence, or did until a departure stopped it. */
  readonly found: readonly Listener[];
}

export async function describePrograms(
  leaving: Leaving,
  resources: GroupResources,
): Promise<Partial<LeavePlan>> {
  const { ports: fence } = resources;
  if (fence === null) return {};
  const removal = (ports: PortRanges): string[] =>
    ports.length === 0 ? [] : [`remove the firewall rules for ${portsText(ports)}`];
  if (leaving.role === "observed") return { steps: removal(fence.ports) };
  if (leaving.role === "primary")
    return { steps: removal(fence.ports), warnings: await unstarted(resources) };
  const seen = await survey(leaving, resources);
  const shut = unexplained(leaving, resources, fence, seen);
  return {
    steps: [...seen.steps, ...removal(withoutPorts(fence.ports, shut.fence.ports))],
    warnings: describeAny(shut),
    obstacles: seen.obstacles,
  };
}

/** Resolves with what the operator must know about ports that stay shut. */
export async function stopPrograms(leaving: Leaving, resources: GroupResources): Promise<string[]> {
  if (resources.ports === null) return [];
  const seen = await survey(leaving, resources);
  if (seen.obstacles[0] !== undefined) throw new Error(seen.obstacles[0]);
  // Once a program has stopped, neither a repetition nor another group that it serves could find it.
  const stopping = seen.listeners.filter(({ unit }) => unit !== null && seen.units.includes(unit));
  for (const other of standbys(leaving))
    await recordFound(
      leaving.config,
      other.group,
      stopping.filter((one) => wouldServe(one, other)),
    );
  await shutDown(seen.units);
  const left = (await findListeners()).find((one) => wouldServe(one, resources));
  if (left !== undefined) throw new Error(`${left.process} still listens on port ${left.port}: stop it`);
  const shut = unexplained(leaving, resources, resources.ports, seen);
  await keepShut(shut);
  return describeAny(shut);
}

function standbys({ config, together }: Leaving): GroupResources[] {
  return config.groups.filter(({ group }) =>
    together.some((one) => one.group === group && one.role === "standby"),
  );
}

async function survey(leaving: Leaving, resources: GroupResources): Promise<Survey> {
  const listeners = await findListeners();
  // A unit that listens again speaks for itself: its configuration may have changed since.
  const earlier = foundPrograms(leaving.config, leaving.group).filter(
    ({ unit }) => !listeners.some((one) => one.unit === unit),
  );
  const found = [...listeners, ...earlier].filter((one) => wouldServe(one, resources));
  const [steps, obstacles, units]: [string[], string[], string[]] = [[], [], []];
  for (const { unit, port, process } of found) {
    if (unit === null) {
      obstacles.push(
        `${process} listens on port ${port}, and would serve clients at this standby: stop it, and keep it from starting at boot`,
      );
      continue;
    }
    const others = listeners.filter(
      (one) => one.unit === unit && !standbys(leaving).some((it) => isFenced(one, it)),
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
  return { units: all, listeners, found, steps, obstacles: [...obstacles, ...(await otherStarters(all))] };
}

/** The fenced ports that belong neither to a program that was found nor to the database. */
function unexplained(
  { config, group }: Leaving,
  resources: GroupResources,
  fence: PortFence,
  { listeners, found }: Survey,
): ShutPorts {
  const known = [
    ...found,
    ...listeners.filter((one) => isDatabase(one, resources)),
    ...databasePorts(resources).map((port) => ({ protocol: "tcp" as const, port })),
  ].map(({ protocol, port }) => ({ protocol, from: port, to: port }));
  // If the group is added again, the witnesses must reach the standby before its gate is in effect.
  const allowing = withWitnesses([resources], config.witnesses)[0]?.ports ?? fence;
  const shut = shutPortsOf(config, group, allowing);
  // The group may have left before, with ports that it no longer has.
  const earlier = findShutPorts(config).find(({ file }) => file === shut.file)?.fence.ports ?? [];
  const silent = withoutPorts(fence.ports, known);
  // A port that was fenced only by default may never have had a program. It is in doubt only if the service is down.
  const isDown = withoutPorts(silent, fence.assumed ?? []).length > 0;
  const ports = [...withoutPorts(earlier, fence.ports), ...(isDown ? silent : [])];
  return { ...shut, fence: { ...allowing, ports } };
}

function describeAny(shut: ShutPorts): string[] {
  return shut.fence.ports.length === 0 ? [] : [describeShut(shut)];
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
  return isFenced(listener, resources) && !isDatabase(listener, resources);
}

function isDatabase(listener: Listener, resources: GroupResources): boolean {
  const unit = resources.database?.unit;
  return (
    (listener.unit !== null && [unit, `${unit}.service`].includes(listener.unit)) ||
    databasePorts(resources).includes(listener.port)
  );
}
