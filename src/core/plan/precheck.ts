/** The precheck step: whether the new site can take over, and whether the leader has to run a preflight check first. */

import type { Plan, StepKey, StepOutcome, StepRecord } from "../model/state.js";
import { isTakeoverPlan } from "../model/takeover.js";
import { describeDown } from "./new-site.js";
import type { PlanInput } from "./types.js";

/** The deadline for checking hooks and keys; only a hung file system takes longer. Unit: ms. */
export const PREFLIGHT_MS = 2_000;

/** Whether the target can take over now. Null if views that this leader still awaits may show that it can. */
export function precheck(input: PlanInput, plan: Plan): StepOutcome | null {
  const site = input.verdicts.find((candidate) => candidate.site === plan.to);
  const verdict = site?.verdict ?? "unknown";
  const detail = (site?.targets ?? []).map((target) => `${target.target}: ${target.verdict}`).join("\n");
  const unfit = needsPromotionChecks(input, plan)
    ? (site?.targets ?? []).filter(
        ({ forPromotion, verdict: seen }) => forPromotion === true && seen !== "up",
      )
    : [];
  if (verdict === "up" && unfit.length > 0) {
    if (!input.isComplete && unfit.every((target) => target.verdict === "unknown")) return null;
    const names = unfit.map(({ target }) => target).join(", ");
    const message = `site ${plan.to} no longer passes its checks for promotion: ${names}`;
    return { kind: "failed", code: "target_unfit", message, retriable: true, detail };
  }
  // The plan may just have fenced or drained a rollback's target, so its verdict is reported but does not count.
  if (verdict === "up" || plan.kind === "rollback") {
    return {
      kind: "done",
      code: "ok",
      message: `site ${plan.to} is ${verdict} for a majority of the witnesses`,
      retriable: true,
      detail,
    };
  }
  if (verdict === "unknown" && !input.isComplete) return null;
  return {
    kind: "failed",
    code: verdict === "down" ? "target_down" : "target_unknown",
    message:
      site?.verdict === "down"
        ? describeDown(site)
        : `site ${plan.to} is unknown for a majority of the witnesses`,
    // Silence may end soon; a site that is down is abandoned for another candidate.
    retriable: verdict === "unknown",
    detail,
  };
}

/** Whether the checks for promotion apply. An operator was warned of them, and the holder already has the data. */
function needsPromotionChecks({ state }: PlanInput, { kind, to, by }: Plan): boolean {
  if (isTakeoverPlan(state, kind)) return false;
  return (kind !== "switchover" || by === "policy") && kind !== "rollback" && state.ticket.site !== to;
}

/**
 * A planned move is not urgent, and its rollback has the same prerequisites. So while the old site still serves, the
 * leader that began the move first checks that it could carry out every step.
 */
export function isPreflightDue(
  input: PlanInput,
  { kind }: Plan,
  { begunAtMs }: StepRecord,
  key: StepKey,
): boolean {
  const isPlanned = kind === "switchover" || kind === "failback";
  const isInTime = input.nowMs < (begunAtMs ?? 0) + PREFLIGHT_MS + input.takeoverMs;
  return isPlanned && input.hasDiscovered !== true && input.mine(key) && isInTime;
}
