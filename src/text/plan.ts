/** A plan in a few lines: what, why, and each step with its duration. */

import { describeLoss } from "../core/model/database/text.js";
import { planName } from "../core/model/plan-text.js";
import type { Plan, StepRecord } from "../core/model/state.js";
import { briefLoss } from "./data.js";
import type { Paint } from "./terminal.js";
import { span } from "./words.js";

/** The lines of a plan; `nowMs` is cluster time. */
export function renderPlan(plan: Plan, nowMs: number, paint: Paint, isVerbose: boolean): string[] {
  const { kind, from, to, epoch, by, reason, steps, loss } = plan;
  return [
    `${planName(kind)} ${from ?? "(none)"} → ${to}${isVerbose ? `, epoch ${epoch}` : ""}: ${planStatus(plan, nowMs, paint)}`,
    `because ${reason}${by === "policy" ? "" : ` (asked by ${by})`}`,
    steps.map((step) => renderStep(step, nowMs, paint)).join(paint.dim(" · ")),
    ...(loss === undefined
      ? []
      : [briefLoss(loss) === null ? describeLoss(loss) : paint.yellow(describeLoss(loss))]),
    ...steps.flatMap((step) => stepTrouble(step) ?? []).map(paint.red),
  ];
}

function planStatus(plan: Plan, nowMs: number, paint: Paint): string {
  if (plan.status === "running" || plan.endedAtMs === null) {
    const { aborted } = plan;
    const stopped = aborted === null ? "" : `, being stopped by ${aborted.by}`;
    return paint.yellow(`running for ${span(nowMs - plan.startedAtMs)}${stopped}`);
  }
  const took = span(plan.endedAtMs - plan.startedAtMs);
  const ago = span(nowMs - plan.endedAtMs);
  if (plan.status === "done") return `${paint.green("done")} in ${took}, ${ago} ago`;
  return `${paint.red(plan.status === "rolled_back" ? "rolled back" : plan.status)} after ${took}, ${ago} ago`;
}

/** "route 45 ms", "verify ×3 running 1.2 s", "fence skipped". */
export function renderStep(step: StepRecord, nowMs: number, paint: Paint): string {
  const attempt = step.attempt > 1 ? ` ×${step.attempt}` : "";
  const took = step.begunAtMs === null ? "" : ` ${span((step.finishedAtMs ?? nowMs) - step.begunAtMs)}`;
  switch (step.status) {
    case "done": {
      const { reached } = step.outcome ?? {};
      return `${step.step}${attempt}${took}${reached === undefined ? "" : ` (${reached})`}`;
    }
    case "pending":
    case "skipped":
      return paint.dim(`${step.step} ${step.status}`);
    case "begun":
      return paint.yellow(`${step.step}${attempt} running${took}`);
    default:
      return paint.red(`${step.step}${attempt} ${step.status}${took}`);
  }
}

/** What went wrong in a step that is not done, or null. */
export function stepTrouble(step: StepRecord): string | null {
  if (step.outcome === null || step.outcome.kind === "done") return null;
  const { message, code, detail } = step.outcome;
  const place = detail.replaceAll(message, "").replace(/[:\s]+$/, "");
  return `${step.step}: ${message} (${code})${place === "" ? "" : ` [${place}]`}`;
}
