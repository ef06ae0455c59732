/**
 * What follows a step that failed for good: the document's word where it makes sense for the plan at hand, else the
 * usual way of that plan.
 *
 * No word helps where somebody else changed what the plan was to change: then nothing more is written, not even on the
 * way back, and a person looks.
 */
import type { GroupConfig } from "../model/config.js";
import type { Plan, StepName, StepOutcome } from "../model/state.js";
import { isSkippable, needsTicket, type StepFailure } from "../model/step.js";

/** Outcomes after which nothing more may be written: the present is not what this plan believes it to be. */
const FOREIGN_CHANGE: ReadonlySet<string> = new Set(["foreign_change", "stale_epoch"]);

/** Somebody else has the last word on what the step was to change. */
export function isForeignChange({ code }: StepOutcome): boolean {
  return FOREIGN_CHANGE.has(code);
}

/** What follows when the step will not be tried again. */
export function failureOf(group: GroupConfig, plan: Plan, step: StepName): Exclude<StepFailure, "retry"> {
  const word = group.steps?.[step]?.onFailure ?? null;
  if (word === "wait") return "wait";
  if (step === "announce" || (word === "skip" && isSkippable(step))) return "skip";
  if (plan.kind === "rollback") return "wait";
  // The way back would fence the only site that may work.
  if (plan.leavesDownSite === true && needsTicket(step)) return "wait";
  if (plan.kind === "switchover" || plan.kind === "failback") return plan.from === null ? "wait" : "rollback";
  // The old primary may still serve, and another candidate would not change that.
  if (step === "fence") return "wait";
  return word === "next" ? "next" : group.onFailure;
}
