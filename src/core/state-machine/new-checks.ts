/**
 * Checks that no majority has seen pass since they were added or changed. A mistyped address must not take down the
 * serving site, so such a check does not count there (health/verdict.ts). The set of new checks is replicated, so it
 * survives restarts and leader changes.
 *
 * Log version 1 had no new checks: the checks in its configurations count as passed.
 */
import {
  allTargets,
  type ClusterConfig,
  findGroup,
  type GroupConfig,
  majority,
  type TargetKey,
  targetKey,
} from "../model/config.js";
import { logVersionOf, NEW_CHECKS_VERSION } from "../model/log/log-version.js";
import { primaryChecks } from "../model/primary-checks.js";
import type { GroupState, State } from "../model/state.js";
import { type AuditEvent, auditEvent } from "./change.js";

/** The checks of `config` that differ from those in the replicated configuration, or are not in it. */
export function changedChecks(state: State, config: ClusterConfig): ReadonlySet<TargetKey> {
  if (logVersionOf(state) < NEW_CHECKS_VERSION || state.config === null) return new Set();
  const before = new Map(allTargets(state.config).map(({ key, target }) => [key, target]));
  const changed = allTargets(config).filter(({ key, target: { probe, atPrimary } }) => {
    const { probe: old, atPrimary: wasAtPrimary } = before.get(key) ?? {};
    if (atPrimary !== wasAtPrimary) return true;
    return old === undefined || (old !== probe && JSON.stringify(old) !== JSON.stringify(probe));
  });
  return new Set(changed.map(({ key }) => key));
}

/** What the group remembers of its new checks under `config`; nothing when there are none. */
export function newChecksUnder(
  config: ClusterConfig,
  group: string,
  old: GroupState | undefined,
  changed: ReadonlySet<TargetKey>,
): Pick<GroupState, "newChecks"> {
  const sites = findGroup(config, group)?.sites ?? [];
  const keys = sites.flatMap(({ site, targets }) => targets.map(({ id }) => targetKey(group, site, id)));
  const newChecks = keys.filter((key) => changed.has(key) || old?.newChecks?.includes(key) === true);
  return newChecks.length === 0 ? {} : { newChecks };
}

/** A restored ticket gives no lease, so services start only once it is confirmed: their checks have to pass first. */
export function withServiceAwaited(state: State, config: GroupConfig, group: GroupState): GroupState {
  const { ticket, newChecks = [] } = group;
  const cluster = state.config;
  if (cluster === null || ticket.unconfirmed !== true || ticket.lease === undefined) return group;
  const awaited = primaryChecks(config, ticket.site).filter((key) => !isPassed(state, cluster, key));
  return awaited.length === 0 ? group : { ...group, newChecks: [...new Set([...newChecks, ...awaited])] };
}

/** The state in which checks that a majority sees pass are no longer new, and the audit events for that. */
export function withoutPassed(state: State): {
  readonly state: State;
  readonly events: readonly AuditEvent[];
} {
  const { config } = state;
  const events: AuditEvent[] = [];
  const groups: Record<string, GroupState> = {};
  for (const group of Object.values(state.groups)) {
    if (group.newChecks === undefined) continue;
    const { id } = group;
    const passed = group.newChecks.filter((key) => config !== null && isPassed(state, config, key));
    if (passed.length === 0) continue;
    const { newChecks = [], ...rest } = group;
    const left = newChecks.filter((key) => !passed.includes(key));
    groups[id] = left.length === 0 ? rest : { ...rest, newChecks: left };
    for (const key of passed)
      events.push(auditEvent("observation", id, `the new check ${key} has passed, and counts from now on`));
  }
  return {
    state: events.length === 0 ? state : { ...state, groups: { ...state.groups, ...groups } },
    events,
  };
}

function isPassed({ witnesses }: State, config: ClusterConfig, key: TargetKey): boolean {
  const up = config.witnesses.filter(({ id }) => {
    const record = witnesses[id];
    return record?.stale === false && !record.abstaining && record.observations[key]?.opinion === "up";
  });
  return up.length >= majority(config);
}
