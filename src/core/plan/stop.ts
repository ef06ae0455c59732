/**
 * The end of a plan that a person stops (state-machine/abort.ts says when that is possible).
 *
 * What runs is told to end, and its end is waited for: the way back must not run beside the way there. Then the plan
 * is closed as any other that failed, so the rollback that it owes is the usual one, under the next epoch. A plan that
 * policy began by itself would be begun by it again: the group is put on hold with it, unless a person is asked
 * anyway.
 */
import { assert } from "../base/assert.js";
import { currentStep } from "../model/group.js";
import type { Plan, StepKey, StepOutcome } from "../model/state.js";
import type { PlanAction, PlanInput } from "./types.js";

/** A step that was told to stop has ended after so long, or has been left behind. Unit: ms. */
const STOP_MS = 3_000;

/**
 * What a leader does next for a plan that is being stopped. `isLeaders`: the current step is one that a leader runs;
 * `takeoverAtMs`: when it is over, if a former leader began it.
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
  const over: PlanAction = { kind: "finish", key, outcome: cutShort(aborted.by), next: false };
  if (!step.isLeaders) return over;
  if (input.mine(key)) return input.nowMs < aborted.atMs + STOP_MS ? { kind: "stop", key } : over;
  const untilMs = step.takeoverAtMs;
  if (input.nowMs >= untilMs) return over;
  const by = record.by ?? "a former leader";
  return { kind: "wait", untilMs, why: `${by} began ${record.step}, and it may still run` };
}

function cutShort(by: string): StepOutcome {
  const message = `interrupted, because ${by} stopped the plan; it may have happened`;
  return { kind: "unknown", code: "aborted", message, retriable: false, detail: "" };
}

function closeAction({ state }: PlanInput, plan: Plan): PlanAction {
  const { by = "?", reason = "" } = plan.aborted ?? {};
  const why = `stopped by ${by}${reason === "" ? "" : `: ${reason}`}`;
  const isBack = plan.from !== null;
  const comesAgain =
    state.mode === "automatic" && (plan.kind !== "switchover" || plan.by === "policy" || !isBack);
  const hold = `the ${plan.kind} to ${plan.to} was ${why}. Resume when the group may decide by itself again`;
  return {
    kind: "close",
    status: isBack ? "rolled_back" : "failed",
    reason: why,
    hold: comesAgain ? hold : null,
  };
}
