/** The records of the history. Programs read their kinds and fields; the message is only for people. */
import type { Epoch, LogIndex, Term, WitnessId } from "../base/ids.js";
import type { StepName } from "./step.js";

/** What Pointsman only reports. Before log version 16, all of these were stored as `note`. */
export const NOTE_KINDS = [
  "policy",
  "readiness",
  "clients",
  "gap",
  "agent",
  "data",
  "loss",
  "restart",
  "leave",
  "maintenance",
  "access",
  "notify",
  "upgrade",
  "restore",
] as const;

export type AuditKind =
  | "config"
  | "observation"
  | "witness"
  | "decision"
  | "step_begun"
  | "step_finished"
  | "grant"
  | "plan_done"
  | "plan_failed"
  | "plan_rolled_back"
  | "proposal"
  | "abort"
  | "hold"
  | "resume"
  | "member"
  | "note"
  | (typeof NOTE_KINDS)[number];

export function isNote({ kind }: Pick<AuditRecord, "kind">): boolean {
  return kind === "note" || NOTE_KINDS.some((one) => one === kind);
}

/** The facts in a record's message. `RecordFields` in admin.proto says which kind has which. */
export interface RecordFields {
  readonly result?: string;
  readonly code?: string;
  readonly site?: string;
  readonly from?: string;
  readonly target?: string;
  readonly witness?: string;
  readonly node?: number;
  /** The words of a check, a hook or a server. */
  readonly text?: string;
}

/**
 * One thing that happened, with its place in the log. Invariant: `index` only grows; `seq` numbers records of
 * one index.
 */
export interface AuditRecord {
  readonly index: LogIndex;
  readonly seq: number;
  readonly term: Term;
  readonly atMs: number;
  readonly wallMs: number;
  readonly leader: WitnessId;
  readonly kind: AuditKind;
  readonly group: string | null;
  readonly epoch: Epoch | null;
  /** Which step, for records of steps; else null. */
  readonly step: StepName | null;
  /** One sentence for people. */
  readonly message: string;
  /** Evidence, outcomes, hook output: one line each. */
  readonly detail: readonly string[];
  /** Absent: it has none, or is from before log version 16. Read them with `fieldsOf`. */
  readonly fields?: RecordFields;
}
