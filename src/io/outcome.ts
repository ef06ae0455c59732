/**
 * Outcomes of steps, made and joined in one place: done, failed, or unknown (it may have happened).
 */
import type { StepOutcome } from "../core/model/state.js";

export function done(message: string, detail = ""): StepOutcome {
  return { kind: "done", code: "ok", message, retriable: false, detail };
}

export function failed(code: string, message: string, retriable: boolean, detail = ""): StepOutcome {
  return { kind: "failed", code, message, retriable, detail };
}

/** It may have happened; trying again is safe, because every step is idempotent by group, epoch and step. */
export function unknown(code: string, message: string, detail = ""): StepOutcome {
  return { kind: "unknown", code, message, retriable: true, detail };
}

/** The outcome of a failed exchange with a product: unknown if the change may have been made. */
export function outcomeOf({
  code,
  message,
  maybeDone,
  retriable,
}: Pick<StepOutcome, "code" | "message" | "retriable"> & { readonly maybeDone: boolean }): StepOutcome {
  return { kind: maybeDone ? "unknown" : "failed", code, message, retriable, detail: "" };
}

/** One part of a step that has several. */
export interface Part {
  /** What it was: "zone example.com", "webhook https://chat.example.com". */
  readonly name: string;
  readonly outcome: StepOutcome;
}

/**
 * The outcome of the whole: done when every part is. Otherwise the most severe part decides: a permanent failure, then
 * an unknown outcome, then a retriable failure. Every part is in the detail. While one part is unknown, so is the
 * whole.
 */
export function join(parts: readonly Part[]): StepOutcome {
  const detail = parts
    .map(({ name, outcome }) =>
      [`${name}: ${outcome.kind}: ${outcome.message}`, outcome.detail]
        .filter((text) => text !== "")
        .join("\n"),
    )
    .join("\n");
  const open = parts.map((part) => part.outcome).filter((outcome) => outcome.kind !== "done");
  if (open.length === 0) {
    const far = parts.flatMap(({ outcome }) => outcome.reached ?? []);
    const reached = far.includes("announced") ? "announced" : far[0];
    const message = parts.map(({ outcome }) => outcome.message).join("; ");
    return { ...done(message, detail), ...(reached === undefined ? {} : { reached }) };
  }
  const worst =
    open.find((outcome) => !outcome.retriable) ??
    open.find((outcome) => outcome.kind === "unknown") ??
    open[0];
  const { code, retriable } = worst ?? failed("bug", "", false);
  const kind = open.some((outcome) => outcome.kind === "unknown") ? "unknown" : "failed";
  const message = open.map((outcome) => outcome.message).join("; ");
  const some = open.length < parts.length ? ` (${parts.length - open.length} of ${parts.length} done)` : "";
  return { kind, code, message: `${message}${some}`, retriable, detail };
}

/** Codes after which nothing more may be written: somebody else, or a newer switch, has changed the routes. */
const CONFLICT_CODES: readonly string[] = ["stale_epoch", "foreign_change"];

/**
 * The same for parts that are each useful alone: the step is retried while any part can still succeed, even if another
 * has failed permanently. A conflict ends the retries.
 */
export function joinIndependent(parts: readonly Part[]): StepOutcome {
  const whole = join(parts);
  const open = parts.map((part) => part.outcome).filter((outcome) => outcome.kind !== "done");
  const conflict = open.find((outcome) => CONFLICT_CODES.includes(outcome.code));
  if (conflict !== undefined) return { ...whole, code: conflict.code, retriable: false };
  return { ...whole, retriable: open.some((outcome) => outcome.retriable) };
}
