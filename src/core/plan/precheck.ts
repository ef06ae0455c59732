/** The precheck step: whether the new site can take over, and whether the leader has to run a preflight check first. */
import type { Plan, StepKey, StepOutcome, StepRecord } from "../model/state.js";
import type { PlanInput } from "./types.js";

/** A look at hooks and keys takes no longer, unless a file system does not answer. Unit: ms. */
export const LOOK_MS = 2_000;

/** Is the target fit to take over at this moment? Null: what this leader has not heard yet may say so. */
export function precheck(input: PlanInput, plan: Plan): StepOutcome | null {
  const site = input.verdicts.find((candidate) => candidate.site === plan.to);
  const verdict = site?.verdict ?? "unknown";
  const detail = (site?.targets ?? []).map((target) => `${target.target}: ${target.verdict}`).join("\n");
  const unfit = isJudgedAlone(input, plan)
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
  // The way back may have been fenced or drained by us a moment ago: what is seen of it is told and does not decide.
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
    message: `site ${plan.to} is ${verdict} for a majority of the witnesses`,
    // Silence may pass in a moment; a site that is down is left for another candidate.
    retriable: verdict === "unknown",
    detail,
  };
}

/** Whether nobody answers for the data of the new site: a person who asks for it was told, and the holder has them. */
function isJudgedAlone({ state }: PlanInput, { kind, to, by }: Plan): boolean {
  return (kind !== "switchover" || by === "policy") && kind !== "rollback" && state.ticket.site !== to;
}

/**
 * A planned move is not urgent, and its way back needs what the way there needs: the leader that began it first looks
 * whether it could carry out every step, as long as the old site serves.
 */
export function isLookDue(
  input: PlanInput,
  { kind }: Plan,
  { begunAtMs }: StepRecord,
  key: StepKey,
): boolean {
  const isPlanned = kind === "switchover" || kind === "failback";
  const isInTime = input.nowMs < (begunAtMs ?? 0) + LOOK_MS + input.takeoverMs;
  return isPlanned && input.hasLooked !== true && input.mine(key) && isInTime;
}
