/**
 * Two sites are never primary at once (S1), in real time: whenever a gate may have opened, and whenever a ticket is
 * granted, no other site admits the group's traffic. Agents also keep the guarantees that the proof relies on.
 *
 * The same holds for services, except on a host that slept, or whose stop failed while the leader could not hear it.
 */
import type { AgentEffect } from "../../src/core/agent/contract.js";
import { decodeEnvelopes } from "../../src/core/model/command-codec.js";
import { hasUnknownPanels } from "../../src/core/model/failsafe.js";
import type { State } from "../../src/core/model/state.js";
import type { Entry } from "../../src/core/raft/types.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import { leads, type Process, type World } from "../world.js";

const NAME = "S1 OnePrimary";
const KEEPS = "S1 AgentKeepsItsWord";
/** A report of this age reached the leader before it judged the fence, and is not yet outdated. Unit: ms. */
const HEARD_MS = [400, 900] as const;

export function watchOnePrimary(world: World, hosts: Hosts): void {
  const granted = new Map<string, number>();
  hosts.onChange = (host, effect) => {
    for (const group of host.gates.keys()) {
      const open = hosts.open(group);
      if (open.length > 1) throw new Violation(NAME, `${group} is served at ${open.join(" and ")}`);
    }
    checkOneSiteRuns(hosts, host);
    checkAgentReport(host, effect);
  };
  const told = new Set<string>();
  const hears = watchReports(world);
  world.watch({
    onEffect: (process, effect) => {
      if (effect.kind !== "persist") return;
      for (const entry of effect.entries)
        checkFence(entry, told, granted, hosts, (host, group) => hears(process, host, group));
    },
    onState: ({ witness }) => {
      if (witness !== null) checkGrants(witness.state, granted, hosts);
    },
  });
}

export function checkOneSiteRuns(hosts: Hosts, { services }: Host): void {
  for (const group of services.keys()) {
    const sites = hosts.running(group);
    if (sites.length > 1)
      throw new Violation("S1 OneSiteRuns", `the services of ${group} run at ${sites.join(" and ")}`);
  }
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

function checkGrants({ groups }: State, granted: Map<string, number>, hosts: Hosts): void {
  for (const group of Object.values(groups)) {
    const { id, ticket } = group;
    // A restored ticket may name the wrong site, and gives no lease yet.
    if (ticket.unconfirmed === true || (ticket.grantEpoch !== undefined && hasUnknownPanels(group))) continue;
    if (ticket.status !== "held" || ticket.epoch <= (granted.get(id) ?? 0)) continue;
    granted.set(id, ticket.epoch);
    const others = hosts.open(id).filter((site) => site !== ticket.site);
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
  told: Set<string>,
  granted: ReadonlyMap<string, number>,
  hosts: Hosts,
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
    const open = hosts.open(key.group, isLate ? key.epoch : Infinity);
    if (open.length > 0)
      throw new Violation(
        "S1 FencedIsShut",
        `${key.group}: ${outcome.message} [${outcome.code}], and ${open.join(" and ")} serves`,
      );
    const running = hosts.all.find((host) => {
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
