/** Where a group's data is, how far it has got, and what an operator allows to be given up. */
import { epoch as asEpoch } from "../../base/ids.js";
import { findGroup, type GroupConfig } from "../../model/config.js";
import { type DataCommand, hasAllWrites, type SyncRequest } from "../../model/database/data.js";
import { isGranted, lookup, runningPlan } from "../../model/group.js";
import type { CommandOf } from "../../model/log/command.js";
import type { GroupState, State } from "../../model/state.js";
import { auditEvent, type Change, refused, type Stamp, withGroup } from "../change.js";
import { coveredBySwitch, withSourceReplaced } from "./loss-claims.js";

/** Why the holder's request cannot be applied now; null if it can. */
export function syncRefusal(group: GroupState, { epoch, after, synced }: SyncRequest): string | null {
  const { ticket, source } = group;
  const plan = runningPlan(group);
  if (ticket.status !== "held" || ticket.epoch !== epoch || ticket.unconfirmed === true)
    return `the ticket is not held under epoch ${epoch}`;
  if (after !== (source?.token ?? 0)) return "another request was applied first";
  if (source?.site !== ticket.site) {
    if (synced.length > 0) return "a new source begins alone";
    // Whatever follows a failed promotion relies on the source being where it was.
    const isWanted =
      plan === null ? source === undefined && ticket.unpromoted !== true : isGranted(group, plan);
    return isWanted ? null : "no plan is promoting that site";
  }
  const isDropped =
    plan !== null && plan.to !== ticket.site && hasAllWrites(group, plan.to) && !synced.includes(plan.to);
  return isDropped ? `site ${plan.to} is about to take over` : null;
}

export function changeData(state: State, stamp: Stamp, command: DataCommand): Change {
  const group = lookup(state.groups, command.group);
  const config = state.config === null ? undefined : findGroup(state.config, command.group);
  if (group === undefined || config?.data === undefined) return refused(`group ${command.group} has no data`);
  if (command.kind === "synced") return synced(state, stamp, group, command);
  if (command.kind === "reached") return reached(state, stamp, group, command);
  if (command.kind === "accept_restore") return acceptRestore(state, stamp, group, command);
  const { site, discard, by, detail } = command;
  if (!config.sites.some((at) => at.site === site)) return refused(`${group.id} has no site ${site}`);
  const others = (group.rejoins ?? []).filter((one) => one.site !== site);
  const request = { site, index: stamp.index, ...(discard === undefined ? {} : { discard }) };
  const consent = discard === undefined ? "" : ", discarding the data that only it has";
  const message = `${by} asks site ${site} of ${group.id} to rejoin${consent}${detail === undefined ? "" : `: ${detail}`}`;
  return withGroup(state, { ...group, rejoins: [...others, request] }, auditEvent("data", group.id, message));
}

function synced(state: State, stamp: Stamp, group: GroupState, request: CommandOf<"synced">): Change {
  const { site } = group.ticket;
  const refusal = syncRefusal(group, request);
  if (refusal !== null || site === null) return refused(refusal ?? "no site holds the ticket");
  const before = group.source?.site === site ? group.source : undefined;
  const covers = (before === undefined ? coveredBySwitch(group) : (before.covers ?? [])).filter(
    (one) => one !== site && !request.synced.includes(one),
  );
  const source = {
    site,
    epoch: before?.epoch ?? request.epoch,
    synced: request.synced,
    ...(covers.length > 0 && { covers }),
    token: request.token,
  };
  if (before === undefined) {
    const { branches } = request;
    const record = branches && { reached: { branches, activity: "", followers: [], atMs: stamp.nowMs } };
    return withGroup(state, { ...withoutSource(withSourceReplaced(state, group)), source, ...record });
  }
  const sites = source.synced.join(", ");
  const message = `commits of ${group.id} at ${site} ${sites === "" ? "no longer wait for any other site" : `wait for ${sites}`}`;
  return withGroup(
    state,
    { ...group, source },
    ...(sites === before.synced.join(", ") ? [] : [auditEvent("data", group.id, message)]),
  );
}

function reached(state: State, stamp: Stamp, group: GroupState, command: CommandOf<"reached">): Change {
  const { epoch, branches, durable, activity, followers } = command;
  if (epoch !== group.source?.epoch) return refused("the source has changed");
  const absent = (group.reached?.followers ?? []).filter(
    ({ site }) => !followers.some((one) => one.site === site),
  );
  const record = {
    branches,
    ...(durable && { durable }),
    activity,
    followers: [...followers, ...absent],
    atMs: stamp.nowMs,
  };
  return withGroup(state, { ...group, reached: record });
}

/** Gives the source a new epoch, which voids all readings of its former history, and all opinions based on them. */
function acceptRestore(
  state: State,
  stamp: Stamp,
  group: GroupState,
  command: CommandOf<"accept_restore">,
): Change {
  const { epoch, branches, abandons, by, detail } = command;
  if (epoch !== group.source?.epoch) return refused("the source has changed");
  if (runningPlan(group) !== null) return refused("a switch is running");
  const { site } = group.source;
  const lastEpoch = asEpoch(group.lastEpoch + 1);
  const after: GroupState = {
    ...withoutSource(group),
    lastEpoch,
    source: { site, epoch: lastEpoch, synced: [], token: 0 },
    reached: { branches, activity: "", followers: [], atMs: stamp.nowMs, abandons },
  };
  const message = `${by} accepts the database of ${group.id} at ${site} as it is, although ${detail}`;
  return withGroup(state, after, auditEvent("data", group.id, message));
}

/** Puts the source in doubt: another cluster may since have let the primary write alone, or have moved the data. */
export function doubtedSource({ source }: GroupState): Pick<GroupState, "source"> {
  return source === undefined
    ? {}
    : { source: { site: source.site, epoch: source.epoch, synced: [], token: 0 } };
}

/** Forgets the source and its record. The rejoin requests go too, because their consent applied only to that source. */
function withoutSource({ source: _, reached: _reached, rejoins: _rejoins, ...rest }: GroupState): GroupState {
  return rest;
}

/**
 * Keeps a removed group's source, but in doubt. The group's databases all end up read-only, so only the source can
 * serve again, once it has been compared with the others.
 */
export function withUnwatchedSource(group: GroupState): GroupState {
  if (group.source === undefined) return group;
  const { branches = [], durable, followers = [], atMs = 0 } = group.reached ?? {};
  const reached = {
    branches,
    ...(durable && { durable }),
    activity: "",
    followers,
    atMs,
    wasRemoved: true,
  } as const;
  return { ...group, ...doubtedSource(group), reached };
}

/**
 * Forgets the source of a group without `data`, because nothing would keep it true. `config`: undefined if the group
 * was removed.
 */
export function withDataOf(config: GroupConfig | undefined, group: GroupState): GroupState {
  const { formerSources: _, ...rest } = withoutSource(group);
  return config?.data === undefined ? rest : group;
}
