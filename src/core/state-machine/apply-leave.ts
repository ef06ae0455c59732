/** `leave`, `left` and `leave_remark` (model/agents/leave.ts), and what they mean for a new configuration. */

import { isEmbedded } from "../../kinds/routes/embedded/spec.js";
import { type Refusal, refuse, unknownGroupText } from "../model/admin.js";
import { agentsAt } from "../model/agents/lease.js";
import {
  anyGroup,
  awaitedAgents,
  type Leave,
  type LeavingGroup,
  leaveOf,
  remarkOf,
  roleIn,
} from "../model/agents/leave.js";
import { findGroup, type GroupConfig } from "../model/config.js";
import { lookup, rollbackOwed, runningPlan } from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import { FIELDS_VERSION, logVersionOf, REMOVED_GROUPS_VERSION } from "../model/log/log-version.js";
import type { GroupState, State } from "../model/state.js";
import { setOf } from "../model/together.js";
import { epochAhead, withFaults } from "./apply-agents.js";
import { heldUntilResumed } from "./apply-hold.js";
import { type AuditEvent, auditEvent, type Change, refused } from "./change.js";

/** Why these groups cannot leave now, as far as the state tells; null: they can. */
export function leaveRefusal(state: State, groups: readonly LeavingGroup[]): Refusal | null {
  const named = new Set(groups.map(({ group }) => group));
  for (const { group: id, epoch } of groups) {
    const group = lookup(state.groups, id);
    const config = state.config === null ? undefined : findGroup(state.config, id);
    if (state.config === null || group === undefined || config === undefined)
      return refuse("unknown_group", unknownGroupText(id, Object.keys(state.groups)));
    if (group.leave !== undefined) continue;
    if (runningPlan(group) !== null || rollbackOwed(group) !== null)
      return refuse("plan_running", `a switch of ${id} is under way; wait until it has ended`);
    if (group.lastEpoch !== epoch)
      return refuse("outdated", `${id} has moved or changed in the meantime; repeat the command`);
    const partner = setOf(state.config, id).find((one) => !named.has(one.id));
    const why =
      partner === undefined
        ? whyGroupStays(config, group)
        : `it moves together with ${partner.id}: name both`;
    if (why !== null) return refuse("not_eligible", `${id} cannot leave, because ${why}`);
  }
  return null;
}

function whyGroupStays(config: GroupConfig, { ticket, observed, routed }: GroupState): string | null {
  if (observed !== undefined) return null;
  if (config.route.some(isEmbedded))
    return "the witnesses answer for its names: first serve them from another DNS server, and take the `embedded` route out of the group";
  if (config.fence.kind !== "agent") return null;
  if (ticket.status !== "held" || ticket.unpromoted === true || (routed?.site ?? ticket.site) !== ticket.site)
    return `no site is fully its primary: first run \`pointsman switchover ${config.id} --to SITE\``;
  return null;
}

export function leave(state: State, command: CommandOf<"leave">): Change {
  const refusal = leaveRefusal(state, command.groups);
  if (refusal !== null) return refused(refusal.message);
  const groups = { ...state.groups };
  const events: AuditEvent[] = [];
  for (const { group: id } of command.groups) {
    const before = lookup(groups, id);
    const config = state.config === null ? undefined : findGroup(state.config, id);
    if (before === undefined || config === undefined) continue;
    const begun = leaveOf(config, before);
    const off = awaitedAgents(begun).filter(
      (one) => begun.standbys.includes(one) && command.off.includes(one),
    );
    const asker = before.leave === undefined && logVersionOf(state) >= FIELDS_VERSION && { by: command.by };
    const after: Leave = { ...begun, ...asker, off: [...begun.off, ...off] };
    const skipped = withStandbysEpochsSkipped(state, before, after);
    groups[id] = { ...(before.leave === undefined ? marked(skipped, command.by) : skipped), leave: after };
    const stays = after.site === null ? "" : `; it stays at ${after.site}`;
    if (before.leave === undefined)
      events.push(auditEvent("hold", id, `${id} is leaving Pointsman (${command.by})${stays}`));
    if (off.length > 0) events.push(auditEvent("leave", id, offText(id, after, off, command.by)));
    if (before.leave === undefined || off.length > 0) events.push(...ifOver(id, after));
  }
  return { kind: "changed", state: { ...state, groups }, events };
}

/**
 * An agent ignores an order below the epoch that it has seen. The ticket keeps its epoch, so the primary notices
 * nothing. A primary's agent that is ahead refuses the ticket itself, which takes a `resume`.
 */
function withStandbysEpochsSkipped(state: State, group: GroupState, { standbys }: Leave): GroupState {
  const { agentFaults = [] } = group;
  const ahead = agentFaults.filter(({ agent, seen }) => seen !== undefined && standbys.includes(agent));
  const lastEpoch = epochAhead({ ...group, agentFaults: ahead });
  if (lastEpoch === null || logVersionOf(state) < REMOVED_GROUPS_VERSION) return group;
  return {
    ...withFaults(
      group,
      agentFaults.filter((one) => !ahead.includes(one)),
    ),
    lastEpoch,
  };
}

/** The hold is what older clients see. Notes about failover would keep pagers' incidents open for ever. */
function marked(group: GroupState, by: string): GroupState {
  const { agentFaults: _faults, notReady: _notReady, takeover: _takeover, ...rest } = group;
  return { ...heldUntilResumed(rest, `${by}: leaving Pointsman`), proposal: null };
}

function offText(id: string, { site }: Leave, agents: readonly string[], by: string): string {
  return site === null
    ? `${id} leaves without these agents, which do not report: ${agents.join(", ")}`
    : `${id}: ${by} confirms that the hosts of these agents are powered off: ${agents.join(", ")}`;
}

function ifOver(id: string, leave: Leave): readonly AuditEvent[] {
  return awaitedAgents(leave).length > 0 ? [] : [auditEvent("leave", id, `${id} has left Pointsman`)];
}

export function left(state: State, { group: id, agent }: CommandOf<"left">): Change {
  const group = anyGroup(state, id);
  const role = group?.leave === undefined ? null : roleIn(group.leave, agent);
  if (group?.leave === undefined || role === null || group.leave.done.includes(agent))
    return refused(`${id} does not wait for agent ${agent} to leave`);
  const after: Leave = { ...group.leave, done: [...group.leave.done, agent] };
  const events = [
    auditEvent("leave", id, `${id}: agent ${agent} has left as ${role}`),
    ...(awaitedAgents(group.leave).length > 0 ? ifOver(id, after) : []),
  ];
  return withLeave(state, group, after, events);
}

export function leaveRemark(state: State, { group: id, agent, text }: CommandOf<"leave_remark">): Change {
  const group = anyGroup(state, id);
  if (group?.leave === undefined || roleIn(group.leave, agent) === null)
    return refused(`${id} does not wait for agent ${agent} to leave`);
  if (remarkOf(group.leave, agent) === text) return refused("that is noted already");
  const { remarks = [], ...rest } = group.leave;
  const others = remarks.filter((one) => one.agent !== agent);
  if (text === null)
    return withLeave(state, group, others.length === 0 ? rest : { ...rest, remarks: others }, []);
  const event = auditEvent("leave", id, `${id}: agent ${agent}: ${text}`);
  return withLeave(state, group, { ...rest, remarks: [...others, { agent, text }] }, [event]);
}

function withLeave(state: State, group: GroupState, after: Leave, events: readonly AuditEvent[]): Change {
  const key = Object.hasOwn(state.groups, group.id) ? "groups" : "retired";
  const changed = { ...state, [key]: { ...state[key], [group.id]: { ...group, leave: after } } };
  return { kind: "changed", state: changed, events };
}

/** Why a leaving group cannot be configured as `next`; null: it can. An added agent would never be told to leave. */
export function leavingConfigRefusal(
  { id, leave }: GroupState,
  next: GroupConfig | undefined,
): string | null {
  if (leave === undefined || next === undefined) return null;
  const listed = next.sites.flatMap(({ site }) => agentsAt(next, site));
  const primaries = leave.site === null ? [] : agentsAt(next, leave.site);
  const isSame = listed.every(
    (agent) => roleIn(leave, agent) !== null && primaries.includes(agent) === leave.primaries.includes(agent),
  );
  return isSame
    ? null
    : `${id} is leaving Pointsman, so it takes no other agents: finish \`pointsman leave ${id}\``;
}
