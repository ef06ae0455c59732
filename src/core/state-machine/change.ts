/**
 * What one command does to the state, before it is stamped: the types that the apply-*.ts files share.
 */
import type { Epoch, LogIndex, WitnessId } from "../base/ids.js";
import type { AuditKind, GroupState, State, StepName } from "../model/state.js";

/** The stamp under which a command is applied. */
export interface Stamp {
  readonly index: LogIndex;
  /** Cluster time, already made monotonic. */
  readonly nowMs: number;
  readonly wallMs: number;
  readonly leader: WitnessId;
}

/** An audit record without its stamp. */
export interface AuditEvent {
  readonly kind: AuditKind;
  readonly group: string | null;
  readonly epoch: Epoch | null;
  readonly step: StepName | null;
  readonly message: string;
  readonly detail: readonly string[];
}

/** An audit event that belongs to no plan. `group` is null for an event about the whole cluster. */
export function auditEvent(
  kind: AuditKind,
  group: string | null,
  message: string,
  detail: readonly string[] = [],
): AuditEvent {
  return { kind, group, epoch: null, step: null, message, detail };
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
