/**
 * `records_begin` and `records_finish`, and which records a new configuration makes outdated (model/records.ts).
 */
import type { Epoch } from "../base/ids.js";
import type { GroupConfig } from "../model/config.js";
import { grantEpoch, lookup } from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import { externalZonesOf, FORMER_RECORDS_MAX, siteToUpdate } from "../model/records.js";
import type { GroupState, State } from "../model/state.js";
import { type AuditEvent, type Change, refused, type Stamp, withGroup } from "./change.js";
import { withTtlCountdown } from "./former-ttl.js";

/** The group under the configuration `next`. `before`: undefined for a group that was removed and is back. */
export function withChangedRecords(
  group: GroupState,
  before: GroupConfig | undefined,
  next: GroupConfig,
): GroupState {
  if (group.lastEpoch === 0 || externalZonesOf(next).length === 0) return withoutOutdated(group);
  const changed = (before?.sites ?? [])
    .filter(({ site, records }) => !isSame(records, next.sites.find((at) => at.site === site)?.records))
    .map(({ site, records }) => ({ site, records }));
  if (before !== undefined && changed.length === 0 && isSame(zonesOf(before), zonesOf(next))) return group;
  const older = (group.outdated?.former ?? []).filter((one) => !changed.some((other) => isSame(one, other)));
  const former = [...older, ...changed].slice(-FORMER_RECORDS_MAX);
  return { ...group, outdated: { after: group.lastEpoch, former } };
}

/** The zones, without the settings that only say how to reach their servers. */
function zonesOf(group: GroupConfig): readonly object[] {
  return externalZonesOf(group).map((route) => ({ ...route, timeoutMs: 0, concurrency: 0 }));
}

function isSame(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

function withoutOutdated(group: GroupState): GroupState {
  const { outdated, ...rest } = group;
  return outdated === undefined ? group : rest;
}

/** The group after the route step of a switch under `epoch` is done. */
export function withRecordsWritten(group: GroupState, epoch: Epoch): GroupState {
  return epoch > (group.outdated?.after ?? 0) ? withoutOutdated(group) : group;
}

/** Gives the update of the records the next epoch. */
export function recordsBegin(state: State, command: CommandOf<"records_begin">): Change {
  const group = lookup(state.groups, command.group);
  const site = group === undefined ? null : siteToUpdate(group);
  if (group?.outdated === undefined || site === null)
    return refused(`no records of ${command.group} can be updated now`);
  const { epoch } = command;
  if (epoch !== group.lastEpoch + 1) return refused(`epoch ${epoch} is not the one after ${group.lastEpoch}`);
  return withGroup(
    state,
    { ...group, lastEpoch: epoch, outdated: { ...group.outdated, epoch } },
    event(command, `the records of ${group.id} have changed: updating them for site ${site}`),
  );
}

/** Records that the update is done, or why it fails. */
export function recordsFinish(state: State, stamp: Stamp, command: CommandOf<"records_finish">): Change {
  const group = lookup(state.groups, command.group);
  const site = group === undefined ? null : siteToUpdate(group);
  const { epoch, outcome } = command;
  if (group?.outdated?.epoch !== epoch || site === null)
    return refused(`no update of the records of ${command.group} runs under epoch ${epoch}`);
  const { code, message } = outcome;
  const detail = outcome.detail === "" ? [] : outcome.detail.split("\n");
  if (outcome.kind !== "done")
    return withGroup(
      state,
      { ...group, outdated: { ...group.outdated, problem: { code, message } } },
      event(command, `the records of ${group.id} are not updated yet [${code}]: ${message}`, detail),
    );
  const routed = { site, epoch: grantEpoch(group.ticket), recordsEpoch: epoch };
  return withGroup(
    state,
    { ...withTtlCountdown(withoutOutdated(group), stamp.nowMs), routed },
    event(command, `the records of ${group.id} are updated: ${message}`, detail),
  );
}

function event(
  { group, epoch }: CommandOf<"records_begin" | "records_finish">,
  message: string,
  detail: readonly string[] = [],
): AuditEvent {
  return { kind: "config", group, epoch, step: null, message, detail };
}
