/**
 * How `panel`, `panel_end`, `hosts_off` and other commands change a group's failsafe memberships
 * (model/agents/failsafe.ts).
 *
 * Invariants: the membership version only rises, and is above every former membership that is known. Only a held ticket
 * has a current membership. A former membership is kept until it has ended or the fence is finished, even if its site
 * regains the ticket or its group is removed. While memberships are unknown the version does not change, so an agent
 * that reports exactly that version has taken part in no membership after it, even if the same backup was restored
 * before.
 */

import { logIndex } from "../base/ids.js";
import {
  compareVersions,
  type Failsafe,
  type FormerFailsafe,
  failsafeOf,
  hasUnknownFailsafe,
  NO_VERSION,
} from "../model/agents/failsafe.js";
import { findGroup } from "../model/config.js";
import { lookup } from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import { FAILSAFE_VERSION, logVersionOf } from "../model/log/log-version.js";
import type { GroupState, State } from "../model/state.js";
import { withAgentsOff } from "./apply-agents.js";
import { auditEvent, type Change, refused, type Stamp, withGroup } from "./change.js";

type Position = Pick<Stamp, "index">;

/** Replaces the failsafe membership of a held ticket. */
export function panel(state: State, stamp: Stamp, command: CommandOf<"panel">): Change {
  const group = lookup(state.groups, command.group);
  if (group === undefined) return refused(`no group ${command.group} is configured`);
  const { ticket } = group;
  if (ticket.status !== "held" || ticket.epoch !== command.epoch || ticket.lease === undefined)
    return refused(`no agents hold epoch ${command.epoch} of ${group.id}`);
  if (hasUnknownFailsafe(group) || compareVersions(failsafeOf(group).floor, command.after) !== 0)
    return refused(`the panel of ${group.id} has changed`);
  const { members } = command;
  const failsafe = { ...raised(group, stamp), ...(members === null ? {} : { panel: members }) };
  return withGroup(state, { ...group, failsafe });
}

/** Forgets former failsafe memberships, even for a removed group. */
export function endFailsafe(
  state: State,
  stamp: Stamp,
  { group: id, numbers, isPoweredOff }: CommandOf<"panel_end">,
): Change {
  const group = lookup(state.groups, id) ?? lookup(state.retired ?? {}, id);
  if (group === undefined) return refused(`no group ${id} is configured`);
  const hasEnded = ({ number }: FormerFailsafe): boolean =>
    numbers.some((one) => compareVersions(one, number) === 0);
  if (!failsafeOf(group).former.some(hasEnded)) return refused(`these panels of ${id} have ended already`);
  const after = withoutFormer(group, stamp, hasEnded);
  const message = `the powerOff hook of ${id} has powered off site ${group.ticket.site}`;
  const events = isPoweredOff === true ? [auditEvent("agent", id, message)] : [];
  if (Object.hasOwn(state.groups, id)) return withGroup(state, after, ...events);
  return { kind: "changed", state: { ...state, retired: { ...state.retired, [id]: after } }, events };
}

/**
 * The hosts are off now, so their agents have forgotten every failsafe membership so far. The current one is withdrawn
 * in the same entry: an agent that starts later needs a grant, and gets a newer membership that this statement does not
 * cover.
 */
export function hostsOff(
  state: State,
  stamp: Stamp,
  { agents, by }: Omit<CommandOf<"hosts_off">, "kind">,
): Change {
  const event = auditEvent(
    "agent",
    null,
    `${by} confirms that the hosts of these agents are powered off: ${agents.join(", ")}`,
  );
  return { kind: "changed", state: withHostsOff(state, stamp, agents), events: [event] };
}

export function withHostsOff(state: State, stamp: Position, agents: readonly string[]): State {
  const struck = (before: GroupState): GroupState => {
    const isHolder = before.ticket.lease?.agents.some((agent) => agents.includes(agent)) === true;
    if (before.failsafe === undefined || !(isHolder || hasUnknownFailsafe(before))) return before;
    const failsafe = failsafeOf(withoutFailsafe(before, stamp));
    const former = failsafe.former.map((one) => ({
      ...one,
      off: [...new Set([...(one.off ?? []), ...agents])],
    }));
    return { ...before, failsafe: { ...failsafe, former } };
  };
  const retired = state.retired === undefined ? {} : { retired: mapGroups(state.retired, struck) };
  const groups = mapGroups(state.groups, (group) => withAgentsOff(state, struck(group), agents));
  return { ...state, groups, ...retired };
}

/** Withdraws the current failsafe membership, if there is one: the ticket is revoked, or the group removed. */
export function withoutFailsafe(group: GroupState, stamp: Position): GroupState {
  return failsafeOf(group).panel === undefined ? group : { ...group, failsafe: raised(group, stamp) };
}

/** The fence is finished, so no failsafe membership so far can be used again. */
export function withFormerEnded(group: GroupState, stamp: Position): GroupState {
  return failsafeOf(group).former.length === 0 ? group : withoutFormer(group, stamp, () => true);
}

/** A restored group: the old cluster may have had any failsafe membership since the backup. */
export function withRestoredFailsafe(group: GroupState, stamp: Position): GroupState {
  const { floor, former } = raised(group, stamp);
  const known = former.filter(({ members }) => members !== null);
  return { ...group, failsafe: { floor, former: [...known, { number: floor, members: null }] } };
}

/** Marks the groups with agents that have never had a ticket: their agents may be left over from another cluster. */
export function withFirstFailsafe(state: State): State {
  const { config } = state;
  if (config === null || logVersionOf(state) < FAILSAFE_VERSION) return state;
  const isFirst = ({ id, ticket, failsafe }: GroupState): boolean =>
    ticket.status === "none" && failsafe === undefined && findGroup(config, id)?.fence.kind === "agent";
  if (!Object.values(state.groups).some(isFirst)) return state;
  const failsafe: Failsafe = { floor: NO_VERSION, former: [{ number: NO_VERSION, members: null }] };
  return {
    ...state,
    groups: mapGroups(state.groups, (group) => (isFirst(group) ? { ...group, failsafe } : group)),
  };
}

function withoutFormer(
  group: GroupState,
  stamp: Position,
  hasEnded: (one: FormerFailsafe) => boolean,
): GroupState {
  const before = failsafeOf(group);
  const after = { ...group, failsafe: { ...before, former: before.former.filter((one) => !hasEnded(one)) } };
  return hasUnknownFailsafe(group) && !hasUnknownFailsafe(after)
    ? { ...after, failsafe: raised(after, stamp) }
    : after;
}

/** The group's failsafe with a higher membership version, and no current membership. */
function raised(group: GroupState, stamp: Position): Failsafe {
  const { floor, panel: members, former } = failsafeOf(group);
  // The commands of one entry share its index.
  const index = logIndex(Math.max(stamp.index, floor.index + 1));
  const last = members === undefined ? [] : [{ number: floor, members: members.map(({ agent }) => agent) }];
  return { floor: { epoch: group.lastEpoch, index }, former: [...former, ...last] };
}

function mapGroups(groups: State["groups"], change: (group: GroupState) => GroupState): State["groups"] {
  return Object.fromEntries(Object.entries(groups).map(([id, group]) => [id, change(group)]));
}
