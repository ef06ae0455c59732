/** Describes a running plan, for status and for refusals. */

import type { PolicyStatus } from "../model/admin.js";
import { hasUnknownFailsafe, PRIMARY_SILENT } from "../model/agents/failsafe.js";
import { currentStep } from "../model/group.js";
import { planName } from "../model/plan-text.js";
import type { GroupState, Plan, StepRecord } from "../model/state.js";
import { awaitedBy } from "../model/together.js";
import type { PolicyInput } from "./candidates.js";
import type { PolicyCode } from "./codes.js";
import { duration } from "./evidence-text.js";
import { whyPromisesRun } from "./failsafe.js";

/** Why a fence takes longer in a group with services; null at any other time. */
function awaitedStop({ plan, ticket: { site, lease } }: GroupState): string | null {
  if (plan === null || lease?.stopMs === undefined || currentStep(plan)?.step !== "fence") return null;
  return `the services of site ${site} have to stop first; if the site does not confirm that, the switch goes on ${duration(lease.stopMs)} after its lease ends`;
}

export function runningPlanStatus(input: PolicyInput, plan: Plan): PolicyStatus {
  const awaited = awaitedBy(input.config, { state: input.state, plan }, input.partners ?? []);
  const isBlocked = input.state.notedCode === PRIMARY_SILENT || hasUnknownFailsafe(input.state);
  const why = (isBlocked ? whyPromisesRun(input, plan.to) : null) ?? awaitedStop(input.state);
  return {
    action: "plan",
    code: "plan_running" satisfies PolicyCode,
    message: `${describePlan(plan)}${awaited === null ? "" : `, when ${awaited}`}; begun ${duration(input.nowMs - plan.startedAtMs)} ago, because ${plan.reason}${why === null ? "" : `. It is waiting: ${why}`}`,
    evidence: plan.evidence,
    noteworthy: false,
    ...(awaited !== null && { awaited }),
    ...(why !== null && { blockedBy: why }),
  };
}

/** A step's status, as a phrase to follow its name. */
const STEP_STATUS: { readonly [Status in StepRecord["status"]]: string } = {
  pending: "is next",
  begun: "is running",
  done: "is done",
  failed: "has failed",
  unknown: "ended with an unknown outcome",
  skipped: "was skipped",
};

export function describePlan(plan: Plan): string {
  const step = currentStep(plan);
  const at =
    step === null
      ? "all steps are finished"
      : `step ${step.step} ${STEP_STATUS[step.status]}${step.attempt === 0 ? "" : `, attempt ${step.attempt}`}${step.by === null ? "" : `, by ${step.by}`}`;
  return `${planName(plan.kind)} of ${plan.group} to ${plan.to} is under way: ${at}`;
}
