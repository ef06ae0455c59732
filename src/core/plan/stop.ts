/**
 * Ends a plan that an operator has aborted (state-machine/abort.ts says when that is possible).
 *
 * The leader stops the running step and waits for it to end, because the rollback must not overlap with it. The plan is
 * then closed like any failed plan, so an ordinary rollback follows under the next epoch. Policy would restart a plan
 * that it began automatically, so the group is also put on hold, unless switches need approval anyway.
 */

import { assert } from "../base/assert.js";
import { currentStep, workingMode } from "../model/group.js";
import { planName } from "../model/plan-text.js";
import type { Plan, StepKey, StepOutcome } from "../model/state.js";
import type { PlanAction, PlanInput } from "./types.js";

/** A step that has not ended this long after the abort is abandoned. Unit: ms. */
const STOP_MS = 3_000;

/**
 * The leader's next action for a plan that is being aborted. `isLeaders`: the leader runs the current step.
 * `takeoverAtMs`: when that step is certainly over, if a former leader began it.
 */
export function stopAction(
  input: PlanInput,
  plan: Plan,
  step: { readonly isLeaders: boolean; readonly takeoverAtMs: number },
): PlanAction {
  const { aborted } = plan;
  assert(aborted !== null, () => `nobody stops ${plan.group} epoch ${plan.epoch}`);
  const record = currentStep(plan);
  if (record === null || record.status !== "begun") return closeAction(input, plan);
  const key: StepKey = { group: plan.group, epoch: plan.epoch, step: record.step, attempt: record.attempt };
  const over: PlanAction = { kind: "finish", key, outcome: interruptedOutcome(aborted.by), next: false };
  if (!step.isLeaders) return over;
  if (input.mine(key)) return input.nowMs < aborted.atMs + STOP_MS ? { kind: "stop", key } : over;
  const untilMs = step.takeoverAtMs;
  if (input.nowMs >= untilMs) return over;
  const by = record.by ?? "a former leader";
  return { kind: "wait", untilMs, why: `${by} began ${record.step}, and it may still run` };
}

function interruptedOutcome(by: string): StepOutcome {
  const message = `interrupted, because ${by} stopped the plan; it may have happened`;
  return { kind: "unknown", code: "aborted", message, retriable: false, detail: "" };
}

function closeAction({ group, state }: PlanInput, plan: Plan): PlanAction {
  const { by = "?", reason = "" } = plan.aborted ?? {};
  const why = `stopped by ${by}${reason === "" ? "" : `: ${reason}`}`;
  const isBack = plan.from !== null;
  // A hold that expires would only delay the restart.
  const mode = state.hold?.untilMs === undefined ? state.mode : workingMode(group);
  const comesAgain = mode === "automatic" && (plan.kind !== "switchover" || plan.by === "policy" || !isBack);
  const hold = `the ${planName(plan.kind)} to ${plan.to} was ${why}. Resume when the group may switch automatically again`;
  return {
    kind: "close",
    status: isBack ? "rolled_back" : "failed",
    reason: why,
    hold: comesAgain ? hold : null,
  };
}
