/**
 * What one command does to the state, before it is stamped: the types that the apply-*.ts files share.
 */

import type { LogIndex, WitnessId } from "../base/ids.js";
import { FIELDS_VERSION, logVersionOf } from "../model/log/log-version.js";
import { isNote, type RecordFields } from "../model/record.js";
import type { AuditKind, AuditRecord, GroupState, State } from "../model/state.js";

/** The stamp under which a command is applied. */
export interface Stamp {
  readonly index: LogIndex;
  /** Cluster time, already made monotonic. */
  readonly nowMs: number;
  readonly wallMs: number;
  readonly leader: WitnessId;
}

/** An audit record without its stamp. */
export type AuditEvent = Omit<AuditRecord, "index" | "seq" | "term" | "atMs" | "wallMs" | "leader">;

/** An audit event that belongs to no plan. `group` is null for an event about the whole cluster. */
export function auditEvent(
  kind: AuditKind,
  group: string | null,
  message: string,
  detail: readonly string[] = [],
): AuditEvent {
  return { kind, group, epoch: null, step: null, message, detail };
}

export function withFields(event: AuditEvent, fields: RecordFields): AuditEvent {
  return { ...event, fields };
}

/** The event as the log version of `state` stores it. */
export function storedEvent(state: Pick<State, "logVersion">, event: AuditEvent): AuditEvent {
  if (logVersionOf(state) >= FIELDS_VERSION) return event;
  const { fields: _, ...plain } = event;
  return isNote(event) ? { ...plain, kind: "note" } : plain;
}

export type Change =
  | { readonly kind: "changed"; readonly state: State; readonly events: readonly AuditEvent[] }
  /** The compare-and-set failed: nothing changes; `reason` says what did not match. */
  | { readonly kind: "refused"; readonly reason: string };

/** The compare-and-set failed. */
export function refused(reason: string): Change {
  return { kind: "refused", reason };
}

/** The state with one group replaced, and the audit events for that change. */
export function withGroup(state: State, group: GroupState, ...events: readonly AuditEvent[]): Change {
  return { kind: "changed", state: { ...state, groups: { ...state.groups, [group.id]: group } }, events };
}
