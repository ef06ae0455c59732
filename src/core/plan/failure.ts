/**
 * What follows a step that has failed permanently: its configured `onFailure` if that makes sense for this plan,
 * otherwise the default for the kind of plan.
 *
 * No setting applies if somebody else changed what the plan was about to change: then nothing more is written, not even
 * by a rollback, and an operator must investigate.
 */
import type { GroupConfig } from "../model/config.js";
import { primaryChecks } from "../model/primary-checks.js";
import type { Plan, StepName, StepOutcome } from "../model/state.js";
import { isSkippable, needsTicket, type StepFailure } from "../model/step.js";

/** Outcomes after which nothing more may be written, because the plan's assumptions no longer hold. */
const FOREIGN_CHANGE: ReadonlySet<string> = new Set(["foreign_change", "stale_epoch"]);

/** Whether somebody else has changed what the step was about to change. */
export function isForeignChange({ code }: StepOutcome): boolean {
  return FOREIGN_CHANGE.has(code);
}

/** What follows when the step will not be tried again. */
export function failureOf(group: GroupConfig, plan: Plan, step: StepName): Exclude<StepFailure, "retry"> {
  const configured = group.steps?.[step]?.onFailure ?? null;
  if (configured === "wait") return "wait";
  if (step === "announce" || (configured === "skip" && isSkippable(step))) return "skip";
  if (plan.kind === "rollback") return "wait";
  // Trying the next site would fence one that serves.
  if (plan.isOfLiveService) return "wait";
  // A rollback would fence the only site that may be working.
  if (plan.leavesDownSite === true && needsTicket(step)) return "wait";
  if (plan.kind === "switchover" || plan.kind === "failback") return plan.from === null ? "wait" : "rollback";
  // The old primary may still serve, and another candidate would not change that.
  if (step === "fence") return "wait";
  // The site may have been serving all along, behind a mistyped check.
  if (plan.kind === "initial" && step === "verify" && primaryChecks(group, plan.to).length > 0) return "wait";
  return configured === "next" ? "next" : group.onFailure;
}
