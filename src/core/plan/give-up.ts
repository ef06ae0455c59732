/** Closes a plan whose step has failed for good, and tells the operator what to do next. */

import { isReturn } from "../model/move.js";
import { planName } from "../model/plan-text.js";
import type { Plan, StepRecord } from "../model/state.js";
import { needsTicket } from "../model/step.js";
import { isForcedFailover } from "../model/together.js";
import { failureOf, isForeignChange } from "./failure.js";
import type { PlanAction, PlanInput } from "./types.js";

export function giveUp(
  { group, state, partners = [] }: PlanInput,
  plan: Plan,
  record: StepRecord,
): PlanAction {
  const { step, outcome, attempt } = record;
  const what = `${step} ${record.status} after ${attempt} ${attempt === 1 ? "attempt" : "attempts"} [${outcome?.code ?? "?"}]: ${outcome?.message ?? "no outcome"}`;
  const sentence = /[.?!]$/.test(what) ? what : `${what}.`;
  const failed = (hold: string | null): PlanAction => ({
    kind: "close",
    status: "failed",
    reason: what,
    hold,
  });
  // The plan keeps the step's own words, so the hold only says what to do.
  const how = `the ${planName(plan.kind)} to ${plan.to} failed at ${step}.`;
  if (outcome !== null && isForeignChange(outcome)) {
    return failed(
      `${how} Somebody else has changed the route, and nothing was overwritten. Find out who, correct it, then resume or switch over`,
    );
  }
  if (
    outcome?.code === "stop_failed" &&
    (isForcedFailover(plan, partners) || failureOf(group, plan, step) !== "rollback")
  ) {
    return failed(`${how} Stop the services by hand, or power that host off. Then resume or switch over`);
  }
  if (plan.kind === "rollback") {
    // The newest data could not be taken back, so policy continues from the site that has it.
    if (step === "drain") return failed(null);
    // No other site was promoted: policy fails over, or finishes the job when the site returns.
    if (plan.from === null && (outcome?.code === "target_down" || isReturn(state, plan))) return failed(null);
    return failed(
      `${how} Make sure that ${plan.to} serves and that the names point at it, then resume or switch over`,
    );
  }
  // A rollback would promote the dead site. A resume alone might not pick the operator's chosen site.
  if (step === "fence" && isForcedFailover(plan, partners) && group.steps?.fence?.onFailure !== "rollback") {
    return failed(
      `${how} Site ${plan.from} may still serve: make sure that it does not. Then repair the fence hook, repeat the switchover for ${group.id}, and resume ${group.id}`,
    );
  }
  const follows = failureOf(group, plan, step);
  if (follows === "rollback" && step === "drain" && plan.leavesDownSite === true) {
    const reason = `${sentence} Site ${plan.from} was down: to skip the drain, repeat the switchover with --primary-down`;
    return { kind: "close", status: "rolled_back", reason, hold: null };
  }
  if (follows === "rollback") return { kind: "close", status: "rolled_back", reason: what, hold: null };
  if (plan.kind === "switchover" || plan.kind === "failback") {
    if (plan.leavesDownSite === true && needsTicket(step)) {
      return failed(
        `${how} It was not rolled back, because ${plan.from ?? "the old site"} was down. Remove the cause, then resume to finish the move to ${plan.to}`,
      );
    }
    if (plan.from !== null) {
      return failed(
        `${how} It stopped half-way, because the configuration requires an operator when ${step} fails: see which site serves, then switch over to the one that should`,
      );
    }
    return failed(
      `${how} There was no primary before, so there is nothing to go back to. Remove the cause and resume, or switch over`,
    );
  }
  if (step === "fence") {
    return failed(
      `${how} ${plan.from ?? "The old primary"} may still serve: make sure that it does not, repair the fence hook, then resume`,
    );
  }
  return failed(
    follows === "next"
      ? null
      : `${how} Remove the cause and resume, or switch over to another site and resume then`,
  );
}
