/**
 * The agent's control over a database's writes, as a state machine. docs/internals/protocol.md has its diagram.
 *
 * A database may be promoted only while it is `leased`, and rebuilt only while it is `fenced` (invariants.ts).
 */
import { assertNever } from "../../base/assert.js";

export type DatabaseState =
  /** The database is the operator's: the host has no deadline for it, and it may be writable. */
  | { readonly kind: "unmanaged" }
  /** The database may be writable until that time. Then the host stops it, with or without the agent. */
  | { readonly kind: "leased"; readonly untilMonoMs: number }
  /** The database has no right to be writable, but may be until a `stop` job succeeds. */
  | { readonly kind: "stopping" }
  /** A `stop` job has succeeded: the database is not writable, and starts read-only. */
  | { readonly kind: "fenced" };

export type DatabaseEvent =
  /** The host has a running lease. `mayPromote`: a plan orders a promotion, or this site is the source already. */
  | { readonly kind: "lease"; readonly untilMonoMs: number; readonly mayPromote: boolean }
  /** The deadline has passed, the ticket is at another site, or a writable database has failed the promotion check. */
  | { readonly kind: "stop_due" }
  | { readonly kind: "stop_done" }
  | { readonly kind: "read_as_primary" }
  /** A `release` job has succeeded. */
  | { readonly kind: "released" };

/** `untilMonoMs`: the deadline that an earlier process left with the host; infinite if there has never been one. */
export function initialState(untilMonoMs: number): DatabaseState {
  return untilMonoMs === Number.POSITIVE_INFINITY ? { kind: "unmanaged" } : { kind: "leased", untilMonoMs };
}

export function nextState(state: DatabaseState, event: DatabaseEvent): DatabaseState {
  switch (event.kind) {
    case "lease":
      // A database that may be writable needs the deadline. Any other gets one only for a promotion.
      return needsStop(state) || event.mayPromote
        ? { kind: "leased", untilMonoMs: event.untilMonoMs }
        : state;
    case "stop_due":
      return { kind: "stopping" };
    case "stop_done":
      return state.kind === "stopping" ? { kind: "fenced" } : state;
    case "read_as_primary":
      return state.kind === "fenced" ? { kind: "stopping" } : state;
    case "released":
      return { kind: "unmanaged" };
    default:
      return assertNever(event, "database event");
  }
}

/** Whether a `stop` job must succeed before the agent may tell the witnesses that this host has let go. */
export function needsStop({ kind }: DatabaseState): boolean {
  return kind === "leased" || kind === "stopping";
}

/** How long the database may stay writable. Unit: ms. */
export function timeLeftMs(state: DatabaseState, monoMs: number): number {
  if (state.kind === "unmanaged") return Number.POSITIVE_INFINITY;
  return state.kind === "leased" ? Math.max(0, state.untilMonoMs - monoMs) : 0;
}

/** The deadline that the host must be given after a transition; null: no new one. A `stop` job ends it by itself. */
export function newDeadline(before: DatabaseState, after: DatabaseState): number | null {
  if (after.kind === "unmanaged") return before.kind === "unmanaged" ? null : Number.POSITIVE_INFINITY;
  if (after.kind !== "leased") return null;
  return before.kind === "leased" && before.untilMonoMs === after.untilMonoMs ? null : after.untilMonoMs;
}
