/**
 * `configure`: a newer configuration replaces the replicated one, and the state is reshaped to match.
 *
 * A configuration may not leave anything stranded. It cannot change the voters (that is a membership change, which goes
 * through Raft: apply-members.ts), or remove a group or site that a running plan or a pending rollback needs, or the
 * site that holds a ticket or that the names point to. Each refusal names the remedy. A removed group is kept
 * (`retired`): if it returns, its site may still serve and have the newest data, and the targets that compare epochs
 * have seen its last one.
 */

import { type Epoch, epoch, type SiteId } from "../base/ids.js";
import { shortened } from "../base/shortened.js";
import { failsafeOf } from "../model/agents/failsafe.js";
import { agentsAt, allWatched, newAgentsAt } from "../model/agents/lease.js";
import {
  allTargets,
  type ClusterConfig,
  type DnsRecordSet,
  findGroup,
  type GroupConfig,
} from "../model/config.js";
import { configSourceOf } from "../model/config-change.js";
import { lookup, rollbackOwed, runningPlan, workingMode } from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import {
  CONFIG_CHANGES_VERSION,
  logVersionOf,
  OWN_GROUP_KEYS_VERSION,
  REMOVED_GROUPS_VERSION,
  RESTORED_OBSERVED_VERSION,
  SHORT_LISTS_VERSION,
} from "../model/log/log-version.js";
import type { GroupState, RecordedObservation, Routed, State, WitnessRecord } from "../model/state.js";
import { withFirstFailsafe, withoutFailsafe } from "./apply-failsafe.js";
import { ticketOfRetiredGroup, ticketUnderConfig } from "./apply-lease.js";
import { leavingConfigRefusal } from "./apply-leave.js";
import { configMembersRefusal, firstMembers, membersAfterConfig } from "./apply-members.js";
import { withChangedRecords } from "./apply-records.js";
import { preflightsAfter } from "./apply-view.js";
import { auditEvent, type Change, refused, type Stamp } from "./change.js";
import { authorText, changeRefusal, withVersion } from "./config-versions.js";
import { withDataOf, withUnwatchedSource } from "./database/apply-data.js";
import { withFormerTtl } from "./former-ttl.js";
import { changedChecks, newChecksUnder } from "./new-checks.js";
import { mayHaveReturned } from "./restore.js";

/** The maximum number of groups, and of new checks, named in the history. */
const NAMED_MAX = 10;

/** Why `config` may not replace the replicated configuration now, or null if it may. */
export function configureRefusal(state: State, config: ClusterConfig): string | null {
  const twice =
    duplicate(config.witnesses.map(({ id }) => id)) ??
    duplicate(config.groups.map(({ id }) => id)) ??
    duplicate(config.groups.flatMap((group) => group.sites.map(({ site }) => `${group.id}/${site}`))) ??
    duplicate(allTargets(config).map(({ key }) => key));
  if (twice !== null) return `${twice} stands twice in the document`;
  const present = state.config;
  if (present === null) return null;
  if (config.cluster !== present.cluster)
    return `the document is of cluster ${config.cluster}, not ${present.cluster}`;
  if (config.version <= present.version) return `version ${config.version} is not above ${present.version}`;
  const strange = configMembersRefusal(state, config);
  if (strange !== null) return strange;
  for (const group of Object.values(state.groups)) {
    const next = findGroup(config, group.id);
    const reason =
      leavingConfigRefusal(group, next) ??
      groupRefusal(group, next) ??
      agentsRefusal(group, findGroup(present, group.id), next);
    if (reason !== null) return reason;
  }
  for (const group of Object.values(state.retired ?? {})) {
    const next = findGroup(config, group.id);
    if (next === undefined) continue;
    if (group.leave !== undefined) {
      if (next.mode === "observe") continue;
      // Nothing fences its former primary any more.
      return `groups.${group.id} has left Pointsman, and can only return with \`mode: observe\`: use \`pointsman add\`, or leave the group out`;
    }
    const isGated = logVersionOf(state) >= REMOVED_GROUPS_VERSION && isRevokedFromAll(group, next);
    const reason = groupRefusal(group, next) ?? (isGated ? null : agentsRefusal(group, undefined, next));
    if (reason !== null) return `${reason}, or give the group another name (it was removed, and is back)`;
  }
  return null;
}

/**
 * Why a leader does not propose `config`, or null. Stricter than `configureRefusal`, which has to go on accepting what
 * older leaders wrote to the log.
 */
export function newConfigRefusal(state: State, config: ClusterConfig): string | null {
  const refusal = configureRefusal(state, config);
  if (refusal !== null) return refusal;
  // A group that was removed comes back with the state that it had.
  const modeOf = (id: string) => (lookup(state.groups, id) ?? lookup(state.retired ?? {}, id))?.mode;
  const group = config.groups.find(
    ({ id, mode }) => mode === "hold" && (modeOf(id) === "approve" || modeOf(id) === "observe"),
  );
  if (group === undefined) return null;
  return `groups.${group.id}.mode: "hold" pauses only a new group, so ${group.id} would fail over without approval. Keep "${modeOf(group.id)}", and run \`pointsman hold ${group.id} --reason WHY\``;
}

/** Replaces the configuration, and gives each witness and group its record, in the new order. */
export function configure(state: State, stamp: Stamp, command: CommandOf<"configure">): Change {
  const { change } = command;
  const config = withKnownGroups(command.config, state.config);
  const refusal = sourceRefusal(state, command) ?? configureRefusal(state, config);
  if (refusal !== null) return refused(refusal);
  const changed = changedChecks(state, config);
  // Observations of a check no longer apply once the check has changed.
  const known = new Set(allWatched(config).flatMap(({ key }) => (changed.has(key) ? [] : [key])));
  const witnesses: Record<string, WitnessRecord> = {};
  for (const { id } of config.witnesses) {
    const old = lookup(state.witnesses, id);
    witnesses[id] =
      old === undefined
        ? { witness: id, stale: true, abstaining: false, sinceMs: stamp.nowMs, observations: {} }
        : {
            ...old,
            observations: keep(old.observations, known),
            ...(old.preflights && preflightsAfter(old, config, [])),
          };
  }
  const groups: Record<string, GroupState> = {};
  const retired = { ...state.retired };
  for (const group of config.groups) {
    const old = lookup(state.groups, group.id) ?? returning(state, group, lookup(retired, group.id));
    delete retired[group.id];
    groups[group.id] =
      old === undefined
        ? newGroup(group)
        : {
            ...withDataOf(group, old),
            ...working(group, old),
            ...observedUnder(group, old.observed),
            ticket: ticketUnderConfig(state, config, group, old.ticket),
            routed: routedUnder(group, old, state.config),
            failedSites: sitesIn(group, old.failedSites),
          };
    const { newChecks: _, ...rest } = groups[group.id] as GroupState;
    groups[group.id] = { ...rest, ...newChecksUnder(config, group.id, old, changed) };
    if (keepsVersions(state)) {
      const before = state.config === null ? undefined : findGroup(state.config, group.id);
      groups[group.id] = withChangedRecords(groups[group.id] as GroupState, before, group);
    }
    groups[group.id] = withFormerTtl(state, groups[group.id] as GroupState, config, group, stamp.nowMs);
  }
  // Log version 0 treated a group named after a property of every object, such as "constructor", as not removed.
  const isGone = (id: string): boolean =>
    logVersionOf(state) >= OWN_GROUP_KEYS_VERSION ? !Object.hasOwn(groups, id) : groups[id] === undefined;
  for (const old of Object.values(state.groups))
    if (isGone(old.id) && (old.lastEpoch > 0 || failsafeOf(old).floor.index > 0 || old.leave !== undefined))
      retired[old.id] = { ...withoutFailsafe(old, stamp), routed: routedUnder(undefined, old, state.config) };
  const keepsSource = logVersionOf(state) >= REMOVED_GROUPS_VERSION;
  for (const [id, old] of Object.entries(retired))
    retired[id] = {
      ...(keepsSource ? withUnwatchedSource(old) : withDataOf(undefined, old)),
      ticket: ticketOfRetiredGroup(state, config, old.ticket),
    };
  const membership =
    state.config === null
      ? firstMembers(config.witnesses, command.disks ?? [], stamp.nowMs)
      : { members: membersAfterConfig(state, config) };
  const author = change === undefined ? `by ${stamp.leader}` : authorText(change);
  const fromFile = { by: `the file at ${stamp.leader}`, reason: "", text: null, summary: [] };
  const version = { version: config.version, wallMs: stamp.wallMs, ...(change ?? fromFile) };
  const message =
    state.config === null
      ? `configuration: first document, version ${config.version}, by ${stamp.leader}`
      : `configuration: version ${config.version} replaces ${state.config.version}, ${author}`;
  const named = (names: readonly string[]): string =>
    shortened(names, logVersionOf(state) >= SHORT_LISTS_VERSION ? NAMED_MAX : names.length);
  return {
    kind: "changed",
    state: withFirstFailsafe({
      ...state,
      config,
      configHash: command.hash,
      ...(keepsVersions(state) ? withVersion(state, version) : {}),
      ...membership,
      witnesses,
      groups,
      ...(state.retired === undefined && Object.keys(retired).length === 0 ? {} : { retired }),
    }),
    events: [
      auditEvent("config", null, message, [
        ...(change?.summary ?? []),
        `hash ${command.hash}`,
        `witnesses ${config.witnesses.map(({ id }) => id).join(", ")}`,
        `groups ${named(config.groups.map(({ id }) => id))}`,
        ...(changed.size === 0 ? [] : [`new checks ${named([...changed])}`]),
      ]),
    ],
  };
}

/** The same configuration, whose unchanged groups are the objects of `before`: later comparisons then cost nothing. */
function withKnownGroups(config: ClusterConfig, before: ClusterConfig | null): ClusterConfig {
  if (before === null) return config;
  const groups = config.groups.map((group) => {
    const old = findGroup(before, group.id);
    return old !== undefined && JSON.stringify(old) === JSON.stringify(group) ? old : group;
  });
  return { ...config, groups };
}

/** From this log version on, the state keeps former configurations and tracks which records are outdated. */
function keepsVersions(state: State): boolean {
  return logVersionOf(state) >= CONFIG_CHANGES_VERSION;
}

/** A file is accepted only while files are the source, and an operator's change only on top of its base version. */
function sourceRefusal(state: State, { config, change }: CommandOf<"configure">): string | null {
  if (change !== undefined) return changeRefusal(state, config.version - 1)?.message ?? null;
  return configSourceOf(state) === "files" ? null : "the configuration no longer comes from files";
}

function duplicate(names: readonly string[]): string | null {
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) return name;
    seen.add(name);
  }
  return null;
}

/**
 * Agents take a service over from the site that serves it, and until that site is settled it is unclear whose gates
 * must be in place. So a group gets its first agents, and the ticket's site an additional one, only while nothing
 * moves.
 */
function agentsRefusal(
  state: GroupState,
  old: GroupConfig | undefined,
  next: GroupConfig | undefined,
): string | null {
  const { site } = state.ticket;
  if (next?.fence.kind !== "agent") return null;
  if (old?.fence.kind === "agent" && (site === null || newAgentsAt(next, old, site).length === 0))
    return null;
  const isMoving = runningPlan(state) !== null || rollbackOwed(state) !== null;
  return isMoving || state.ticket.status === "revoked"
    ? `${state.id} is changing its primary: \`fence: agent\` can begin, or its site get one more agent, when that is done`
    : null;
}

/** No switch can settle the ticket of a removed group, and none has to if every agent at its site has held it. */
function isRevokedFromAll(
  { ticket: { status, site, lease } }: GroupState,
  next: GroupConfig | undefined,
): boolean {
  if (status !== "revoked" || site === null || lease === undefined || next === undefined) return false;
  return agentsAt(next, site).every((agent) => lease.agents.includes(agent));
}

function groupRefusal(state: GroupState, next: GroupConfig | undefined): string | null {
  const plan = runningPlan(state) ?? (rollbackOwed(state) === null ? null : state.plan);
  if (next === undefined) {
    return plan === null ? null : `group ${state.id} has a plan under way: wait for its end`;
  }
  // A ticket cannot be given back: agents, epoch records and fences all rely on it.
  if (next.mode === "observe" && (state.ticket.site !== null || plan !== null))
    return `groups.${state.id}.mode: "observe" is only for a group that has never had a primary. Write "approve", or run \`pointsman hold ${state.id} --reason WHY\``;
  const has = (site: SiteId): boolean => next.sites.some((at) => at.site === site);
  for (const site of [plan?.from, plan?.to]) {
    if (site != null && !has(site))
      return `site ${site} of ${state.id} is in a plan under way: wait for its end`;
  }
  if (state.ticket.site !== null && !has(state.ticket.site)) {
    return `site ${state.ticket.site} is the primary of ${state.id}: switch over to another site first`;
  }
  if (state.source !== undefined && !has(state.source.site))
    return `site ${state.source.site} has the newest data of ${state.id}: switch over to another site first`;
  if (plan !== null && (state.source === undefined) !== (next.data === undefined) && plan.from !== null)
    return `group ${state.id} has a plan under way: change its \`data\` afterwards`;
  if (state.routed !== null && !has(state.routed.site)) {
    return `the names of ${state.id} point at site ${state.routed.site}: switch over to another site first`;
  }
  return null;
}

/**
 * A new configuration does not change where the names point, and the next switch needs to know that. `next`: undefined
 * if the group was removed; it may return with other records.
 */
function routedUnder(
  next: GroupConfig | undefined,
  { id, routed }: GroupState,
  old: ClusterConfig | null,
): Routed | null {
  const before = old === null ? undefined : findGroup(old, id);
  if (routed === null || routed.records !== undefined || before === undefined) return routed;
  const recordsAt = ({ sites }: GroupConfig): readonly DnsRecordSet[] =>
    sites.find(({ site }) => site === routed.site)?.records ?? [];
  const records = recordsAt(before);
  const isKnown = next !== undefined && JSON.stringify(records) === JSON.stringify(recordsAt(next));
  return isKnown ? routed : { ...routed, records };
}

function keep(
  observations: WitnessRecord["observations"],
  known: ReadonlySet<string>,
): Record<string, RecordedObservation> {
  return Object.fromEntries(Object.entries(observations).filter(([key]) => known.has(key)));
}

function sitesIn(group: GroupConfig, sites: readonly SiteId[]): readonly SiteId[] {
  return sites.filter((site) => group.sites.some((at) => at.site === site));
}

/** The mode under the new configuration. A hold stays; a proposal is dropped if approval is no longer needed. */
function working(group: GroupConfig, old: GroupState): Pick<GroupState, "mode" | "proposal"> {
  const mode = old.mode === "hold" ? "hold" : workingMode(group);
  const stays = mode === "approve" && group.sites.some(({ site }) => site === old.proposal?.to);
  return { mode, proposal: stays ? old.proposal : null };
}

function observedUnder(group: GroupConfig, old?: GroupState["observed"]): Pick<GroupState, "observed"> {
  if (old === undefined && group.mode !== "observe") return {};
  return { observed: { ...old, site: group.sites.find(({ site }) => site === old?.site)?.site ?? null } };
}

/**
 * A group that has left gets new state, except for its epoch and failsafe versions, which routes and agents remember,
 * and for a restore's doubt about whether it has been enabled since.
 */
function returning(state: State, group: GroupConfig, old: GroupState | undefined): GroupState | undefined {
  if (old?.leave === undefined) return old;
  const { lastEpoch, failsafe } = old;
  const isRestored = mayHaveReturned(old) && logVersionOf(state) >= RESTORED_OBSERVED_VERSION;
  return {
    ...newGroup(group),
    lastEpoch,
    ...(failsafe && { failsafe }),
    ...(isRestored && { observed: { site: null, isRestored } }),
  };
}

const NO_EPOCH: Epoch = epoch(0);

function newGroup(group: GroupConfig): GroupState {
  return {
    id: group.id,
    ticket: { status: "none", site: null, epoch: NO_EPOCH, grantedAtMs: 0 },
    mode: group.mode,
    ...observedUnder(group),
    holdReason: group.mode === "hold" ? "the document starts the group on hold" : null,
    proposal: null,
    routed: null,
    lastEpoch: NO_EPOCH,
    plan: null,
    lastSwitchAtMs: null,
    failedSites: [],
    notedCode: null,
  };
}
