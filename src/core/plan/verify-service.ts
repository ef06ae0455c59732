/** The part of `verify` that waits for the new primary's checks with `required: primary`. */
import type { Plan, StepOutcome, StepRecord } from "../model/state.js";
import { asClause } from "../model/step.js";
import { deadlineMs } from "./steps.js";
import type { PlanInput } from "./types.js";

/** The step's outcome, given that of its other parts; null while a majority may still see the checks pass. */
export function outcomeWithService(
  { group, verdicts, nowMs }: Pick<PlanInput, "group" | "verdicts" | "nowMs">,
  plan: Plan,
  { step, begunAtMs }: StepRecord,
  outcome: StepOutcome | null,
): StepOutcome | null {
  if (step !== "verify" || outcome?.kind !== "done") return outcome;
  const { targets = [] } = verdicts.find(({ site }) => site === plan.to) ?? {};
  // A check that did not count while the site served must not fail the way back to it.
  const checks = targets.filter(({ atPrimary, isNew }) => atPrimary && !(isNew && plan.kind === "rollback"));
  if (checks.length === 0) return outcome;
  const open = checks.find(({ verdict }) => verdict !== "up");
  if (open === undefined)
    return {
      ...outcome,
      message: `the service passes its checks at ${plan.to}; ${asClause(outcome)}`,
    };
  const allowedMs = deadlineMs(group, step);
  if (nowMs < (begunAtMs ?? 0) + allowedMs) return null;
  const [first] = open.reasons;
  const why = first === undefined ? "no majority has a result" : `latest failure: ${first.text}`;
  return {
    kind: "failed",
    code: open.verdict === "down" ? "target_down" : "target_unknown",
    message: `check ${open.target} did not pass within ${allowedMs} ms (${why}). If the service needs longer to start, raise verify.timeout`,
    retriable: true,
    detail: outcome.message,
  };
}
