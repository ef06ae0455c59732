/**
 * Two sites are never primary at once (S1), in real time: whenever a gate may have opened, and whenever a ticket is
 * granted, no other site admits the group's traffic. Agents also keep the guarantees that the proof relies on.
 *
 * The same holds for services, except on a host that slept, or whose stop failed while the leader could not hear it.
 */

import type { AgentEffect } from "../../src/core/agent/contract.js";
import { hasUnknownFailsafe } from "../../src/core/model/agents/failsafe.js";
import { decodeEnvelopes } from "../../src/core/model/log/command-codec.js";
import type { State } from "../../src/core/model/state.js";
import type { Entry } from "../../src/core/raft/types.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import { leads, type Process, type World } from "../world.js";
import { type Excuses, NO_EXCUSES } from "./conditions.js";

const NAME = "S1 OnePrimary";
const KEEPS = "S1 AgentKeepsItsWord";
/** A report of this age reached the leader before it evaluated the fence, and is not yet outdated. Unit: ms. */
const HEARD_MS = [400, 900] as const;

/** `excuses`: the conditions of S1 that are broken, in a run that may break any. */
export function watchOnePrimary(world: World, hosts: Hosts, excuses: Excuses = NO_EXCUSES): void {
  hosts.onChange = (host, effect) => {
    for (const group of host.gates.keys()) {
      const serving = overlapOf(
        hosts.all.filter((one) => one.passes(group)),
        excuses,
      );
      if (serving !== null)
        throw new Violation(serving.name ?? NAME, `${group} is served at ${serving.places}`);
      if (!host.services.has(group)) continue;
      const running = overlapOf(
        hosts.all.filter(({ services }) => services.get(group)?.runsUnderLease),
        excuses,
      );
      if (running !== null && running.name === undefined)
        throw new Violation("S1 OneSiteRuns", `the services of ${group} run at ${running.places}`);
    }
    checkAgentReport(host, effect);
  };
  const eras = new Map<string, Era>();
  const eraOf = (process: Process): Era => {
    const name = excuses.eraOf(process);
    const era = eras.get(name) ?? { told: new Set(), granted: new Map() };
    eras.set(name, era);
    return era;
  };
  const boundFor = (process: Process): Host[] => hosts.all.filter((host) => !excuses.excuses(host, process));
  const hears = watchReports(world);
  world.watch({
    onEffect: (process, effect) => {
      if (effect.kind !== "persist") return;
      for (const entry of effect.entries)
        checkFence(
          entry,
          eraOf(process),
          () => boundFor(process),
          (host, group) => hears(process, host, group),
        );
    },
    onState: (process) => {
      if (process.witness !== null)
        checkGrants(process.witness.state, eraOf(process), () => boundFor(process));
    },
  });
}

/** What was seen of one cluster's log. */
interface Era {
  /** The entries that were checked. */
  readonly told: Set<string>;
  /** By group: the last epoch that was granted. */
  readonly granted: Map<string, number>;
}

/** Two of the hosts that are at different sites, or run the same agent, with no excuse. */
function overlapOf(active: readonly Host[], excuses: Excuses): { places: string; name?: string } | null {
  for (const [at, one] of active.entries())
    for (const other of active.slice(at + 1)) {
      if ((one.site === other.site && one.agent !== other.agent) || excuses.excuses(one, other)) continue;
      return one.site === other.site
        ? { places: `${one.machine} and ${other.machine}`, name: "S1 CopyGetsNothing" }
        : { places: `${one.site} and ${other.site}` };
    }
  return null;
}

/** The sites at which traffic of the group passes, under an epoch below `belowEpoch`. */
function openAt(hosts: readonly Host[], group: string, belowEpoch = Infinity): readonly string[] {
  const serving = hosts.filter(
    (host) => host.passes(group) && (host.gates.get(group)?.epoch ?? 0) < belowEpoch,
  );
  return [...new Set(serving.map(({ site }) => site))];
}

/** Returns whether a leader has lately had a report from a holder of the group's ticket. */
function watchReports(world: World): (leader: Process, host: Host, group: string) => boolean {
  const arrivals = new Map<string, readonly number[]>();
  const recent = (key: string): readonly number[] =>
    (arrivals.get(key) ?? []).filter((atMs) => world.agenda.nowMs - atMs < HEARD_MS[1]);
  world.watch({
    onInput: (process, input) => {
      if (input.kind !== "agent_report" || !leads(process)) return;
      const key = `${process.id} ${input.report.agent}`;
      arrivals.set(key, [...recent(key), world.agenda.nowMs]);
    },
  });
  return ({ id, witness }, { agent }, group) =>
    witness?.state.groups[group]?.ticket.lease?.agents.includes(agent) === true &&
    recent(`${id} ${agent}`).some((atMs) => world.agenda.nowMs - atMs > HEARD_MS[0]);
}

function checkGrants({ groups }: State, { granted }: Era, hosts: () => readonly Host[]): void {
  for (const group of Object.values(groups)) {
    const { id, ticket } = group;
    // A restored ticket may name the wrong site, and gives no lease yet.
    if (ticket.unconfirmed === true || (ticket.grantEpoch !== undefined && hasUnknownFailsafe(group)))
      continue;
    if (ticket.status !== "held" || ticket.epoch <= (granted.get(id) ?? 0)) continue;
    granted.set(id, ticket.epoch);
    const others = openAt(hosts(), id).filter((site) => site !== ticket.site);
    if (others.length > 0)
      throw new Violation(
        NAME,
        `${id} is granted to ${ticket.site}, and ${others.join(" and ")} still serves`,
      );
  }
}

/**
 * When a leader logs that a fence is done, no gate may be open. This is stricter than what clients can observe, since
 * the grant and the next site's first renewal still take time. A deposed leader may log this late, after its successor
 * has granted the plan's epoch; then only gates of earlier epochs must be closed.
 */
function checkFence(
  { index, term, data, type }: Entry,
  { told, granted }: Era,
  hosts: () => readonly Host[],
  isHeard: (host: Host, group: string) => boolean,
): void {
  const name = `${term} ${index}`;
  // Most entries are irrelevant, and followers write the same entry again later.
  if (type !== "EntryNormal" || data.length === 0 || told.has(name)) return;
  told.add(name);
  const envelopes = decodeEnvelopes(data);
  if ("error" in envelopes) return;
  for (const { command } of envelopes) {
    if (command.kind !== "finish") continue;
    const { key, outcome } = command;
    if (key.step !== "fence" || outcome.kind !== "done") continue;
    const isLate = (granted.get(key.group) ?? 0) >= key.epoch;
    const open = openAt(hosts(), key.group, isLate ? key.epoch : Infinity);
    if (open.length > 0)
      throw new Violation(
        "S1 FencedIsShut",
        `${key.group}: ${outcome.message} [${outcome.code}], and ${open.join(" and ")} serves`,
      );
    const running = hosts().find((host) => {
      const manager = host.services.get(key.group);
      return manager?.state === "stuck" ? isHeard(host, key.group) : manager?.runsUnderLease;
    });
    if (running !== undefined && !isLate)
      throw new Violation(
        "S1 FencedIsStopped",
        `${key.group}: ${outcome.message} [${outcome.code}], and services run at ${running.agent}`,
      );
  }
}

/** An agent renews only under an epoch that is on its disk, and admits no traffic under one it reported released. */
function checkAgentReport(host: Host, effect: AgentEffect | null): void {
  if (effect?.kind !== "report") return;
  for (const { group, renew, released } of effect.report.groups) {
    const gate = host.gates.get(group);
    if (renew !== null && renew.epoch > (host.memory[group]?.own ?? 0))
      throw new Violation(KEEPS, `${host.agent} asks for epoch ${renew.epoch}, which its disk does not hold`);
    if (released > 0 && (host.services.get(group)?.state ?? "stopped") !== "stopped")
      throw new Violation(KEEPS, `${host.agent} has released epoch ${released}, and its services run`);
    if (gate !== undefined && released >= gate.epoch && released > 0 && host.passes(group))
      throw new Violation(
        KEEPS,
        `${host.agent} has released epoch ${released} and serves under ${gate.epoch}`,
      );
  }
}
