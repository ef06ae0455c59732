/**
 * What a running plan does about the health of the site that it moves to.
 *
 * A planned move stops nothing at the old site until the new one has just answered, because a verdict lags a failure by
 * seconds. Later, a step that needs the new site ends when a majority sees that site down, provided that the group has
 * somewhere else to go. Otherwise waiting for the site is the best that the plan can do.
 */
import { type TargetKey, targetKey } from "../model/config.js";
import { currentStep, isGranted } from "../model/group.js";
import { agentsAt, agentTarget } from "../model/lease.js";
import type { Plan, StepName, StepOutcome } from "../model/state.js";
import { isPlanned, sharesOf } from "../model/together.js";
import { isForeignChange } from "./failure.js";
import { attemptsOf } from "./steps.js";
import type { PlanAction, PlanInput } from "./types.js";

export type NewSiteInput = Pick<PlanInput, "group" | "state" | "verdicts" | "partners" | "newSite">;

export const AWAIT_NEW_SITE: PlanAction = {
  kind: "wait",
  untilMs: null,
  why: "the new site has to answer once more first",
};

/** Whether the old site works, so that the move can be postponed or called off. */
function isOptional(plan: Plan): boolean {
  return isPlanned(plan) && plan.from !== null && plan.leavesDownSite !== true;
}

/** Whether the new site of a planned move has just answered; an outcome if it has not in time. */
export function freshReport({ newSite }: NewSiteInput, plan: Plan): "fresh" | "awaited" | StepOutcome {
  if (newSite === undefined || !isOptional(plan)) return "fresh";
  const { missing, isOverdue } = newSite.ask();
  if (missing.length === 0) return "fresh";
  if (!isOverdue) return "awaited";
  return failure("target_unknown", `site ${plan.to} gave no fresh, healthy answer: ${missing.join(", ")}`);
}

/**
 * Between the precheck and the grant: the action to take instead of `next`, or null. A fence that has
 * begun is never interrupted, since the old site must be in a known state for the rollback.
 */
export function beforeGrant(input: PlanInput, plan: Plan, next: PlanAction): PlanAction | null {
  if (plan.kind === "failover" && plan.from !== null && next.kind === "grant") {
    const down = hasAlternative(input, plan, "promote") ? siteDown(input, plan, false) : null;
    return down === null ? null : callOff("failed", down);
  }
  if (!isOptional(plan) || isGranted(input.state, plan)) return null;
  const isFirstAttempt = next.kind === "begin" && currentStep(plan)?.status === "pending";
  if (next.kind !== "grant" && !(isFirstAttempt && next.key.step !== "precheck")) return null;
  const isFenced = plan.steps.some(({ step, status }) => step === "fence" && status === "done");
  const found = siteDown(input, plan, false) ?? (isFenced ? "fresh" : freshReport(input, plan));
  if (found === "fresh") return null;
  return found === "awaited" ? AWAIT_NEW_SITE : callOff("rolled_back", found);
}

function callOff(status: "failed" | "rolled_back", { code, message }: StepOutcome): PlanAction {
  return { kind: "close", status, reason: `called off [${code}]: ${message}`, hold: null };
}

/**
 * The outcome of the current attempt, given the verdict on the new site. `outcome`: what it would be otherwise; null
 * while it runs.
 */
export function unlessSiteDown(
  input: NewSiteInput,
  plan: Plan,
  step: StepName,
  outcome: StepOutcome | null,
): StepOutcome | null {
  if (
    outcome !== null &&
    (outcome.kind === "done" || outcome.code === "target_down" || isForeignChange(outcome))
  )
    return outcome;
  if (!needsNewSite(input, plan, step) || !hasAlternative(input, plan, step)) return outcome;
  const hasTimedOut = outcome !== null && (outcome.kind === "unknown" || step === "verify");
  const down = siteDown(input, plan, hasTimedOut);
  if (down === null) return outcome;
  // What was under way may have taken effect.
  return { ...down, kind: outcome?.kind ?? "unknown", detail: outcome?.message ?? "" };
}

function needsNewSite({ group }: NewSiteInput, plan: Plan, step: StepName): boolean {
  if (step === "drain") return isOptional(plan);
  // Name servers can be verified without it. A failover then follows, which heeds the checks for promotion.
  if (step === "verify") return group.verify.probe !== undefined || group.route.some((one) => "drain" in one);
  return step === "promote" || step === "route";
}

function hasAlternative({ group, state, verdicts }: NewSiteInput, plan: Plan, step: StepName): boolean {
  if (plan.kind === "rollback" || attemptsOf(group, step) === Number.POSITIVE_INFINITY) return false;
  // The old site of a planned move may look down only because it was stopped.
  if (isOptional(plan)) return true;
  return verdicts.some(
    ({ site, verdict, targets }) =>
      verdict === "up" &&
      !state.failedSites.includes(site) &&
      targets.every((one) => one.forPromotion !== true || one.verdict === "up"),
  );
}

/** Null unless a majority sees the new site down. `hasTimedOut`: the site has had a whole attempt to come up. */
function siteDown(input: NewSiteInput, plan: Plan, hasTimedOut: boolean): StepOutcome | null {
  const { group, verdicts, partners = [], newSite } = input;
  const site = verdicts.find((one) => one.site === plan.to);
  if (site?.verdict !== "down") return null;
  const required = site.targets.filter((one) => one.required && one.isNew !== true);
  // A promote hook may restart the service, so from then on only a host that falls silent counts.
  const mayBeRestarting = [plan, ...sharesOf(plan, partners).map((share) => share.plan)].some(({ steps }) =>
    steps.some(({ step, attempt }) => step === "promote" && attempt > 0),
  );
  const agents = agentsAt(group, plan.to).map((agent) => targetKey(group.id, plan.to, agentTarget(agent)));
  const isSilent = ({ target }: { readonly target: TargetKey }): boolean =>
    newSite?.isSilent(target) === true;
  const isHostLost =
    required.every(isSilent) || required.some((one) => agents.includes(one.target) && isSilent(one));
  if (mayBeRestarting && !isHostLost && !hasTimedOut) return null;
  return failure("target_down", describeDown(site));
}

/** Names what is down, with one witness's evidence. */
export function describeDown({ site, targets }: PlanInput["verdicts"][number]): string {
  const down = targets.find(({ required, verdict }) => required && verdict === "down");
  const why = down?.reasons[0] === undefined ? "" : ` (${down.target}: ${down.reasons[0].text})`;
  return `site ${site} is down for a majority of the witnesses${why}`;
}

function failure(code: string, message: string): StepOutcome {
  return { kind: "failed", code, message, retriable: false, detail: "" };
}
