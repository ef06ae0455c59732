/** `agent_host`, `agent_faults` and `retire`, and what other commands do to their part of the state. */
import { type Epoch, epoch } from "../base/ids.js";
import {
  type AgentFault,
  isSameFault,
  NEW_ADDRESS_TEXT,
  removedHolders,
} from "../model/agents/agent-faults.js";
import { knownAgents } from "../model/agents/known-agents.js";
import { findGroup } from "../model/config.js";
import { lookup } from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import { AGENT_FAULTS_VERSION, logVersionOf, RETIRED_TEXT_VERSION } from "../model/log/log-version.js";
import type { GroupState, State } from "../model/state.js";
import { auditEvent, type Change, refused, withFields, withGroup } from "./change.js";

/** The other cluster may have used epochs that no agent saw. Half a generation (T3), so that no takeover lands here. */
const UNSEEN_EPOCHS = 500;
/** Bounds what a wrong epoch in an agent's report can cost. */
const SKIPPED_EPOCHS_MAX = 1_000_000;

/** Also forgets the hosts of agents that are gone. */
export function agentHost(state: State, command: CommandOf<"agent_host">): Change {
  const { agent, host, copies, machineIds, by } = command;
  const known = knownAgents(state);
  const kept = Object.entries(state.agentHosts ?? {}).filter(([name]) => known.has(name));
  const agentHosts = Object.fromEntries([
    ...kept,
    [agent, { host, copies, ...(machineIds && { machineIds }) }],
  ]);
  const message = `agent ${agent} runs on a new machine (${machineIds?.join(", ")}), which ${by} has accepted. ${NEW_ADDRESS_TEXT}`;
  const events = by === undefined ? [] : [auditEvent("agent", null, message)];
  return { kind: "changed", state: { ...state, agentHosts }, events };
}

export function agentFaults(state: State, { group: id, faults }: CommandOf<"agent_faults">): Change {
  const group = lookup(state.groups, id);
  if (group === undefined) return refused(`no group ${id} is configured`);
  const before = group.agentFaults ?? [];
  const events = [
    ...newFaults(before, faults).map((one) =>
      withFields(auditEvent("agent", id, faultText(id, one)), { code: one.code, result: "begun" }),
    ),
    ...newFaults(faults, before).map(({ code, agent }) =>
      withFields(auditEvent("agent", id, `${id}: no longer ${code}: ${agent}`), { code, result: "ended" }),
    ),
  ];
  return withGroup(state, withFaults(group, faults), ...events);
}

export function newFaults(
  before: readonly AgentFault[],
  after: readonly AgentFault[],
): readonly AgentFault[] {
  return after.filter((one) => !before.some((other) => isSameFault(one, other)));
}

export function faultText(group: string, { message, code }: AgentFault): string {
  return `${group}: ${message} [${code}]`;
}

export function retire(state: State, command: CommandOf<"retire">): Change {
  const group = lookup(state.groups, command.group);
  if (group?.ticket.epoch !== command.epoch || state.config?.version !== command.configVersion)
    return refused(`the ticket of ${command.group} or the configuration has changed`);
  const after = withoutRemoved(state, group, command.agents);
  if (after === group) return refused(`the ticket of ${group.id} waits for none of these agents`);
  // Only the lease is known to be over: a removed agent keeps a bypass (agent/bypass.ts).
  const outcome =
    logVersionOf(state) >= RETIRED_TEXT_VERSION
      ? "without a lease; a host whose gate never took effect may still serve"
      : "no longer serving";
  const message = `${group.id}: a switch no longer waits for ${command.agents.join(", ")}: removed, and ${outcome}`;
  return withGroup(state, after, auditEvent("agent", group.id, message));
}

/** An operator vouches that these hosts are off, so nothing waits for the removed agents and strays among them. */
export function withAgentsOff(state: State, group: GroupState, agents: readonly string[]): GroupState {
  if (logVersionOf(state) < AGENT_FAULTS_VERSION) return group;
  const { agentFaults: before = [] } = group;
  const faults = before.filter(({ agent }) => !agents.includes(agent));
  return withoutRemoved(state, faults.length === before.length ? group : withFaults(group, faults), agents);
}

function withoutRemoved({ config }: State, group: GroupState, agents: readonly string[]): GroupState {
  const configured = config === null ? undefined : findGroup(config, group.id);
  const { lease } = group.ticket;
  if (configured === undefined || lease === undefined) return group;
  const gone = removedHolders(configured, group).filter((agent) => agents.includes(agent));
  if (gone.length === 0) return group;
  const left = lease.agents.filter((agent) => !gone.includes(agent));
  return { ...group, ticket: { ...group.ticket, lease: { ...lease, agents: left } } };
}

/** An epoch above those of the other cluster that the group's agents have seen; null: they have seen none. */
export function epochAhead({ agentFaults = [], lastEpoch }: GroupState): Epoch | null {
  const seen = agentFaults.flatMap((one) => one.seen ?? []);
  if (seen.length === 0) return null;
  return epoch(
    Math.max(lastEpoch, Math.min(lastEpoch + SKIPPED_EPOCHS_MAX, Math.max(...seen) + UNSEEN_EPOCHS)),
  );
}

export function withFaults(
  { agentFaults: _, ...group }: GroupState,
  faults: readonly AgentFault[],
): GroupState {
  return faults.length === 0 ? group : { ...group, agentFaults: faults };
}

/** For the first state after a takeover: they may fall silent before its leader hears them. */
export function withStrays(state: State, strays: ReadonlyMap<string, readonly AgentFault[]>): State {
  if (logVersionOf(state) < AGENT_FAULTS_VERSION) return state;
  const groups = Object.entries(state.groups).map(([id, group]): [string, GroupState] => {
    const found = strays.get(id) ?? [];
    const others = group.agentFaults?.filter(({ agent }) => !found.some((one) => one.agent === agent)) ?? [];
    return [id, withFaults(group, [...found, ...others])];
  });
  return { ...state, groups: Object.fromEntries(groups) };
}

/** The hosts may have been rebooted since a saved state, but the machines are the same, and a copy stays a copy. */
export function restoredHosts({ agentHosts }: State): Pick<State, "agentHosts"> {
  if (agentHosts === undefined) return {};
  const entries = Object.entries(agentHosts).map(([agent, { host: _, ...kept }]) => [agent, kept] as const);
  return { agentHosts: Object.fromEntries(entries) };
}
