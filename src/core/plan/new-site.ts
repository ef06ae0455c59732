/**
 * What a running plan does about the health of the site that it moves to.
 *
 * A planned move stops nothing at the old site until the new one has just answered, because a verdict lags a failure by
 * seconds. Later, a step that needs the new site ends when a majority sees that site down, provided that the group has
 * somewhere else to go. Otherwise waiting for the site is the best that the plan can do.
 */

import type { SiteId } from "../base/ids.js";
import { PRIMARY_SILENT } from "../model/agents/failsafe.js";
import { agentsAt, agentTarget } from "../model/agents/lease.js";
import { targetKey } from "../model/config.js";
import { currentStep, isGranted } from "../model/group.js";
import { isReturn } from "../model/move.js";
import type { SiteVerdict } from "../model/observation.js";
import { primaryChecks } from "../model/primary-checks.js";
import type { Plan, StepName, StepOutcome, StepRecord } from "../model/state.js";
import { isPlanned, sharesOf } from "../model/together.js";
import { failureOf, isForeignChange } from "./failure.js";
import { attemptsOf } from "./steps.js";
import type { PlanAction, PlanInput } from "./types.js";

type Input = Pick<PlanInput, "group" | "state" | "verdicts" | "partners" | "newSite">;

export const AWAIT_NEW_SITE: PlanAction = {
  kind: "wait",
  untilMs: null,
  why: "the new site has to answer once more first",
};

/** Whether the new site of a planned move has just answered; an outcome if it has not, or the fence could not end. */
export function freshReport(input: Input, plan: Plan): "fresh" | "awaited" | StepOutcome {
  if (input.newSite === undefined || !canGoBack(input, plan)) return "fresh";
  const waits = input.newSite.whyFenceWaits();
  if (waits !== null) return failure(PRIMARY_SILENT, waits);
  const { missing, isOverdue } = input.newSite.ask();
  if (missing.length === 0) return "fresh";
  if (!isOverdue) return "awaited";
  return failure("target_unknown", `site ${plan.to} gave no fresh, healthy answer: ${missing.join(", ")}`);
}

/**
 * Between the precheck and the grant: the action to take instead of `next`, or null. A fence that has begun is never
 * interrupted, since the old site must be in a known state for the rollback.
 */
export function beforeGrant(input: Input, plan: Plan, next: PlanAction): PlanAction | null {
  if (plan.kind === "failover" && plan.from !== null && next.kind === "grant") {
    const down = siteDown(input, plan, false);
    return down !== null && input.newSite?.hasOtherCandidate() === true ? callOff("failed", down) : null;
  }
  const isFirstAttempt = next.kind === "begin" && currentStep(plan)?.status === "pending";
  if (next.kind !== "grant" && !(isFirstAttempt && next.key.step !== "precheck")) return null;
  if (isGranted(input.state, plan) || !canGoBack(input, plan)) return null;
  const found =
    siteDown(input, plan, false) ?? (isPastFence(input, plan) ? "fresh" : freshReport(input, plan));
  if (found === "fresh") return null;
  return found === "awaited" ? AWAIT_NEW_SITE : callOff("rolled_back", found);
}

/**
 * The outcome of the current attempt, given the verdict on the new site. `outcome`: what it would be otherwise; null
 * while it runs.
 */
export function unlessSiteDown(
  input: Input,
  plan: Plan,
  step: StepName,
  outcome: StepOutcome | null,
): StepOutcome | null {
  const isFinal =
    outcome !== null &&
    (outcome.kind === "done" ||
      (outcome.code === "target_down" && !outcome.retriable) ||
      isForeignChange(outcome));
  if (isFinal || !needsNewSite(input, step)) return outcome;
  const hasTimedOut = outcome !== null && (outcome.kind === "unknown" || step === "verify");
  const down = siteDown(input, plan, hasTimedOut);
  if (down === null || !hasAlternative(input, plan, step)) return outcome;
  // What was under way may have taken effect.
  return { ...down, kind: outcome?.kind ?? "unknown", detail: outcome?.message ?? "" };
}

/** Names what is down, with one witness's evidence. */
export function describeDown({ site, targets }: SiteVerdict): string {
  const down = targets.find(({ required, verdict }) => required && verdict === "down");
  const why = down?.reasons[0] === undefined ? "" : ` (${down.target}: ${down.reasons[0].text})`;
  return `site ${site} is down for a majority of the witnesses${why}`;
}

function needsNewSite({ group }: Input, step: StepName): boolean {
  if (step === "verify" && primaryChecks(group).length > 0) return true;
  // Name servers can be verified without it, unlike balancers.
  if (step === "verify") return group.verify.probe !== undefined || group.route.some((one) => "drain" in one);
  return step === "drain" || step === "promote" || step === "route";
}

/** Whether policy would take the group elsewhere if the step failed now. */
function hasAlternative(input: Input, plan: Plan, step: StepName): boolean {
  const follows = failureOf(input.group, plan, step);
  if (attemptsOf(input.group, step) === Number.POSITIVE_INFINITY) return false;
  // The ticket never left that site, so its loss calls for an ordinary failover (give-up.ts).
  if (plan.kind === "rollback" && plan.from === null) {
    const mayLeave = isReturn(input.state, plan) && input.newSite?.hasOtherCandidate() === true;
    return input.state.mode !== "hold" && (mayLeave || isHostLost(input, plan.to));
  }
  if (follows === "wait") return false;
  // Until the grant, a shutdown move that ends costs nothing: its old site may go on serving.
  const isLikeFailover = !isPlanned(plan) || (plan.isForShutdown && isGranted(input.state, plan));
  return isLikeFailover ? input.newSite?.hasOtherCandidate() === true : canGoBack(input, plan);
}

/** Whether a planned move could return to its old site. That site's service may be down only because it was stopped. */
function canGoBack(input: Input, plan: Plan): boolean {
  const { from, leavesDownSite } = plan;
  if (!isPlanned(plan) || from === null || leavesDownSite === true || isHostLost(input, from)) return false;
  // Clients may have written to the new site, and a rollback does not look at the data.
  const hasServed = stepsOfMove(input, plan).some(
    ({ step, status }) => step === "route" && status === "done",
  );
  return !hasServed || input.newSite?.isOldSiteFit() === true;
}

/** Null unless a majority sees the new site down. `hasTimedOut`: the site has had a whole attempt to come up. */
function siteDown(input: Input, plan: Plan, hasTimedOut: boolean): StepOutcome | null {
  const site = input.verdicts.find((one) => one.site === plan.to);
  if (site?.verdict !== "down") return null;
  // The service may need the old site until a promote hook has run, and the hook may restart it.
  const mayBeRestarting =
    isPastFence(input, plan) && stepsOfMove(input, plan).some(({ step }) => step === "promote");
  if (mayBeRestarting && !isHostLost(input, plan.to) && !hasTimedOut) return null;
  return failure("target_down", describeDown(site));
}

/** Whether a majority hears nothing from a required agent of the site, or from any of its required checks. */
function isHostLost({ group, verdicts, newSite }: Input, site: SiteId): boolean {
  const { targets = [] } = verdicts.find((one) => one.site === site) ?? {};
  const required = targets.filter((one) => one.required && one.isNew !== true).map(({ target }) => target);
  const silent = required.filter((target) => newSite?.isSilent(target));
  const isAgentLost = agentsAt(group, site).some((agent) =>
    silent.includes(targetKey(group.id, site, agentTarget(agent))),
  );
  return isAgentLost || (silent.length > 0 && silent.length === required.length);
}

/** Whether any group of the move has begun its fence, or a later step. */
function isPastFence(input: Input, plan: Plan): boolean {
  return stepsOfMove(input, plan).some(
    ({ step, attempt }) => attempt > 0 && step !== "precheck" && step !== "drain",
  );
}

function stepsOfMove({ partners = [] }: Input, plan: Plan): readonly StepRecord[] {
  return [...plan.steps, ...sharesOf(plan, partners).flatMap((share) => share.plan.steps)];
}

function callOff(status: "failed" | "rolled_back", { code, message }: StepOutcome): PlanAction {
  return { kind: "close", status, reason: `called off [${code}]: ${message}`, hold: null };
}

function failure(code: string, message: string): StepOutcome {
  return { kind: "failed", code, message, retriable: false, detail: "" };
}
