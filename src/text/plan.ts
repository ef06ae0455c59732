/**
 * A plan in two to four lines: what, why, and each step with its duration.
 *
 * The message of a failed step occurs in its outcome, the plan's end reason, the rollback's reason, and the resulting
 * hold. It is printed only once: text that already appears higher on the screen is omitted.
 */

import { describeLoss } from "../core/model/database/text.js";
import type { Plan, StepRecord } from "../core/model/state.js";
import { briefLoss } from "./data.js";
import type { Paint } from "./terminal.js";
import { span } from "./words.js";

/**
 * The lines of a plan; `nowMs` is cluster time, and `shown` is the text above it on the same screen. `isShort` leaves
 * out the epoch.
 */
export function renderPlan(plan: Plan, nowMs: number, paint: Paint, shown = "", isShort = false): string[] {
  const sentences = plan.steps.flatMap((step) => (step.outcome === null ? [] : [step.outcome.message]));
  let above = shown;
  const once = (text: string): string => {
    const isKnown = (sentence: string): boolean => sentence !== "" && above.includes(sentence);
    const brief = sentences.filter(isKnown).reduce((left, known) => left.replace(`: ${known}`, ""), text);
    above += `\n${text}`;
    return brief;
  };
  const lines = [
    once(`${plan.kind} ${plan.from ?? "(none)"} → ${plan.to}${isShort ? "" : `, epoch ${plan.epoch}`}: `) +
      planStatus(plan, nowMs, paint, once),
    once(`because ${plan.reason}${askedBy(plan)}`),
    plan.steps.map((step) => renderStep(step, nowMs, paint)).join(paint.dim(" · ")),
  ];
  const { loss } = plan;
  if (loss !== undefined)
    lines.push(briefLoss(loss) !== null ? paint.yellow(describeLoss(loss)) : describeLoss(loss));
  for (const step of plan.steps) {
    const trouble = stepTrouble(step, above);
    if (trouble !== null) lines.push(paint.red(trouble));
  }
  return lines;
}

/** The requester, if that is a person whom the reason does not already name. */
function askedBy(plan: Plan): string {
  return plan.by === "policy" || plan.reason.includes(plan.by) ? "" : ` (asked by ${plan.by})`;
}

function planStatus(plan: Plan, nowMs: number, paint: Paint, once: (text: string) => string): string {
  if (plan.status === "running" || plan.endedAtMs === null) {
    const { aborted } = plan;
    const stopped = aborted === null ? "" : `, being stopped by ${aborted.by}`;
    return paint.yellow(`running for ${span(nowMs - plan.startedAtMs)}${stopped}`);
  }
  const took = span(plan.endedAtMs - plan.startedAtMs);
  const ago = span(nowMs - plan.endedAtMs);
  if (plan.status === "done") return `${paint.green("done")} in ${took}, ${ago} ago`;
  const word = plan.status === "rolled_back" ? "rolled back" : plan.status;
  return `${paint.red(word)} after ${took}, ${ago} ago: ${once(plan.endReason ?? "no reason was kept")}`;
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

/** What went wrong in a step that is not done, or null. If the message is already `shown`, only the location. */
export function stepTrouble(step: StepRecord, shown = ""): string | null {
  if (step.outcome === null || step.outcome.kind === "done") return null;
  const { message, code, detail } = step.outcome;
  const place = detail.replaceAll(message, "").replace(/[:\s]+$/, "");
  if (message !== "" && shown.includes(message)) return place === "" ? null : `${step.step}: ${place}`;
  return `${step.step}: ${message} (${code})${place === "" ? "" : ` [${place}]`}`;
}
