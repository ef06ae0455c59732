/**
 * Plans: what the leader does next for a decision that is in the log.
 *
 * The plan itself is replicated data; this folder only reads it and returns the next thing to write or run. A leader
 * that keeps calling `nextAction` and following it ends every plan: done, failed with the next candidate left to
 * policy, rolled back, or on hold with instructions for the operator. A plan uses one epoch, whichever leader finishes
 * it.
 *
 * After the last attempt, or at once if a retry cannot help, a failure ends as follows (give-up.ts), unless the step's
 * configuration says otherwise (failure.ts):
 * - somebody else changed the record, or it carries a higher epoch: hold. A foreign record is never overwritten, not
 *   even by a rollback.
 * - fence, in any plan that is not rolled back: hold. The old primary may still serve; another candidate would not
 *   change that.
 * - switchover and failback: closed as `rolled_back`. Policy then decides the rollback under the next epoch. A failed
 *   rollback is never rolled back: hold. A switchover without a previous holder has no site to return to: hold.
 * - a rollback to a site that never lost the ticket, and is now lost itself: no hold, so that a failover can follow.
 * - a switchover from a site that was already down, once the new site has the ticket: hold. A failed fence also ends in
 *   a hold, unless the move includes a drain or the step has `onFailure: rollback`.
 * - a failover whose old site is back before it is fenced: rolled back (regain.ts).
 * - a shutdown move: never rolled back, since its old site is going away. Policy continues with a failover.
 * - failover and first grant: the next candidate or a hold, according to `onFailure`.
 * - a prerequisite that one witness lacks, such as a key, ends nothing until every witness has tried. A failover keeps
 *   retrying its route step while the names point to a site that is down and the name server may still accept the
 *   change.
 * - announce: the plan continues without it. Verify is stricter: if the servers or the listed resolvers never agree,
 *   clients may still reach the old site, and the plan has failed.
 *
 * A step left unfinished by another leader (or by this one in an earlier term) is restarted as a new attempt once the
 * old attempt can no longer be running. After `takeoverMs` the former leader has noticed that it was deposed and has
 * stopped its work. But if it was killed or is paused, a hook that it started may keep running, and nobody tests their
 * hooks running twice at once or alongside a rollback. So the new leader waits for the hook's deadline, which is
 * therefore counted from the `begin` in the log and not from the hook's start. It does not wait for name servers, which
 * compare epochs, or for read-only steps. Takeovers may exceed `retry.limit` by one attempt per witness, so even a step
 * that kills its leader ends. An operator's hold stops neither a running plan nor its rollback.
 */

import { assert } from "../base/assert.js";
import type { SiteId } from "../base/ids.js";
import { hasUnknownFailsafe } from "../model/agents/failsafe.js";
import type { GroupConfig } from "../model/config.js";
import { describeLoss } from "../model/database/text.js";
import { currentStep, grantEpoch, isGrantDue, runningPlan } from "../model/group.js";
import { isCalledOff, planName } from "../model/plan-text.js";
import { leavesFailedSite, primaryChecks } from "../model/primary-checks.js";
import type { GroupState, Plan, StepKey, StepName, StepOutcome, StepRecord } from "../model/state.js";
import { lacksMeans, mayPass } from "../model/step.js";
import { isPlanned } from "../model/together.js";
import { isAgentsOnly, nobodyDrains, outcomeWithAgents, overdue } from "./agent-steps.js";
import { failureOf, isForeignChange } from "./failure.js";
import { giveUp } from "./give-up.js";
import { AWAIT_NEW_SITE, beforeGrant, freshReport, unlessSiteDown } from "./new-site.js";
import { isPreflightDue, PREFLIGHT_MS, precheck } from "./precheck.js";
import { previewSteps } from "./preview.js";
import { regain } from "./regain.js";
import {
  attemptsOf,
  canRetry,
  deadlineMs,
  drainsOnlyRequests,
  mayOutliveLeader,
  retryAtMs,
  retryOf,
  stepsOf,
} from "./steps.js";
import { stopAction } from "./stop.js";
import { togetherAction } from "./together.js";
import type { PlanAction, PlanInput } from "./types.js";
import { outcomeWithService } from "./verify-service.js";

export type { AgentProgress, NewSiteCheck, PlanAction, PlanInput } from "./types.js";
export {
  attemptsOf,
  drainsOnlyRequests,
  outcomeWithAgents,
  outcomeWithService,
  previewSteps,
  stepsOf,
  unlessSiteDown,
};

/** If a leadership transfer succeeds at all, it does so within this time. Unit: ms. */
const TRANSFER_MS = 2_000;

/** The longest that one attempt of the group's route step may take. Unit: ms. */
export function routeDeadlineMs(group: GroupConfig): number {
  return deadlineMs(group, "route");
}

/**
 * The steps of the group's pending rollback. If the failed plan changed nothing, the old primary still serves and the
 * names point to it: it only gets its ticket back, and the names get the new epoch.
 */
export function rollbackSteps(
  group: GroupConfig,
  { plan, ticket, routed, source }: GroupState,
  from: SiteId | null,
): readonly StepName[] {
  const isUntouched = plan?.steps.every(({ step, attempt }) => step === "precheck" || attempt === 0) ?? false;
  // The holder's own plan completed its route step, so the routes are that plan's result and not part of another's.
  // Without routes, the promotion was the last step that mattered.
  const isRouted = routed?.site === ticket.site && routed?.epoch === grantEpoch(ticket);
  const isPromoted = group.route.length === 0 && ticket.unpromoted !== true;
  const isInPlace = from === null && (isRouted || isPromoted);
  // A site that has acknowledged writes, or may be running requests, is left as in a planned move, with a drain.
  const hasWrites = source?.site === from;
  const hasRequests =
    drainsOnlyRequests(group) &&
    ticket.status === "held" &&
    ticket.site === from &&
    ticket.unpromoted !== true;
  const steps = stepsOf(group, hasWrites || hasRequests ? "switchover" : "rollback", from, ticket);
  // Checks with `required: primary` start afresh under the new epoch.
  const kept = ["precheck", "route", ...(primaryChecks(group).length > 0 ? ["verify"] : [])];
  return isUntouched && isInPlace ? steps.filter((step) => kept.includes(step)) : steps;
}

function stopPlan(input: PlanInput, plan: Plan): PlanAction {
  const record = currentStep(plan);
  // A precheck's outcome follows from the state alone, and agents do nothing for a plan that has ended.
  const isLeaders = record !== null && record.step !== "precheck" && !isAgentsOnly(input, record.step);
  return stopAction(input, plan, {
    isLeaders,
    takeoverAtMs: record === null ? input.nowMs : takeoverAtMs(input, record),
  });
}

/** What the leader should do next for the group's running plan. */
export function nextAction(input: PlanInput): PlanAction {
  const { group, state } = input;
  const plan = runningPlan(state);
  if (plan === null) return { kind: "wait", untilMs: null, why: `no plan of ${group.id} runs` };
  if (plan.aborted !== null) return stopPlan(input, plan);
  const own = ownAction(input, plan);
  const hasFailed = own.kind === "close" && own.status !== "done";
  if (hasFailed || currentStep(plan)?.status === "begun") return withoutRollback(plan, own);
  return togetherAction(input, plan) ?? withoutRollback(plan, beforeGrant(input, plan, own) ?? own);
}

/** A shutdown move has no site to go back to. */
function withoutRollback({ isForShutdown }: Plan, action: PlanAction): PlanAction {
  const isRollback = action.kind === "close" && action.status === "rolled_back";
  return isForShutdown && isRollback ? { ...action, status: "failed" } : action;
}

function ownAction(input: PlanInput, plan: Plan): PlanAction {
  const { state } = input;
  if (isGrantDue(state, plan))
    return hasUnknownFailsafe(state)
      ? {
          kind: "wait",
          untilMs: null,
          why: "another site may be serving on the failsafe of an earlier cluster",
        }
      : grantAction(input, plan);
  const record = currentStep(plan);
  if (record === null) {
    return {
      kind: "close",
      status: "done",
      reason: `${plan.to} is primary${plan.loss === undefined ? "" : `; ${describeLoss(plan.loss)}`}`,
      hold: null,
    };
  }
  switch (record.status) {
    case "pending":
      return { kind: "begin", key: keyOf(plan, record.step, record.attempt + 1) };
    case "begun":
      return begunAction(input, plan, record);
    case "failed":
    case "unknown":
      return failedAction(input, plan, record);
    case "done":
    case "skipped":
      assert(false, () => `${plan.group} epoch ${plan.epoch}: cursor stands at finished step ${record.step}`);
  }
}

/** The old primary may have gone on writing until its fence, so the lag is checked once more. */
function grantAction(input: PlanInput, plan: Plan): PlanAction {
  const { loss, excess = null } = input.evaluateLoss?.() ?? {};
  if (excess === null) return { kind: "grant", epoch: plan.epoch, site: plan.to, ...(loss && { loss }) };
  const reason = `called off [target_unfit]: site ${plan.to} is not fit to take over (${excess})`;
  const goesBack = isPlanned(plan) && plan.from !== null && plan.leavesDownSite !== true;
  return { kind: "close", status: goesBack ? "rolled_back" : "failed", reason, hold: null };
}

/**
 * Whether an outcome lets the plan go on to the next step: `next` of the `finish` command. `turns`: see
 * `turnsOf`.
 */
export function evaluateOutcome(
  group: GroupConfig,
  turns: number,
  plan: Plan,
  key: StepKey,
  outcome: StepOutcome,
): { readonly next: boolean } {
  if (outcome.kind === "done") return { next: true };
  const last = !canRetry(group, turns, key, outcome);
  return { next: last && !isForeignChange(outcome) && failureOf(group, plan, key.step) === "skip" };
}

/**
 * The note for a step that has used up its normal attempts and is still being retried; null for any other step. Only
 * for a plan that continues. `turns`: see `turnsOf`.
 */
export function retryNote(group: GroupConfig, plan: Plan, turns: number): string | null {
  const record = currentStep(plan);
  if (record?.outcome == null || record.outcome.kind === "done") return null;
  const { step, attempt, outcome } = record;
  if (attempt < Math.max(retryOf(group, step).limit, turns)) return null;
  return `the ${planName(plan.kind)} to ${plan.to} is stuck: ${step} has failed ${attempt} times, and is tried until it succeeds [${outcome.code}]: ${outcome.message}`;
}

function begunAction(input: PlanInput, plan: Plan, record: StepRecord): PlanAction {
  const { group, nowMs } = input;
  const key = keyOf(plan, record.step, record.attempt);
  // Evaluated from the state, so any leader can report the outcome without a takeover.
  if (record.step === "precheck") {
    const outcome = precheck(input, plan);
    if (outcome === null)
      return { kind: "wait", untilMs: null, why: "this leader has not yet heard what every witness sees" };
    if (outcome.kind === "done" && isPreflightDue(input, plan, record, key))
      return { kind: "run", key, deadlineMs: PREFLIGHT_MS };
    const report = outcome.kind === "done" ? freshReport(input, plan) : outcome;
    if (report === "awaited") return AWAIT_NEW_SITE;
    return finishAction(input, plan, key, report === "fresh" ? outcome : report);
  }
  // The fence needs a fresh answer from the new site. Asking only once the database has stopped would lengthen the gap.
  if (record.step === "drain" && group.data !== undefined) freshReport(input, plan);
  if (isAgentsOnly(input, record.step)) return agentsAction(input, plan, record, key);
  if (input.mine(key)) {
    const allowedMs = deadlineMs(group, record.step);
    // A slow commit must not use up the attempt, but a successor counts a hook's time from the log.
    const sinceMs = mayOutliveLeader(group, record.step) ? undefined : input.committedAtMs;
    const overdueAtMs = (sinceMs ?? record.begunAtMs ?? 0) + allowedMs + input.takeoverMs;
    if (nowMs < overdueAtMs && unlessSiteDown(input, plan, record.step, null) !== null)
      return { kind: "stop", key };
    if (nowMs < overdueAtMs)
      return { kind: "run", key, deadlineMs: Math.min(allowedMs, overdueAtMs - nowMs) };
    return finishAction(input, plan, key, {
      kind: "unknown",
      code: "deadline",
      message: `no outcome within ${allowedMs} ms; it may have happened`,
      retriable: true,
      detail: "",
    });
  }
  const untilMs = takeoverAtMs(input, record);
  const by = record.by ?? "a former leader";
  if (nowMs < untilMs) {
    return {
      kind: "wait",
      untilMs,
      why: `${by} began ${record.step}, and it may still run`,
    };
  }
  if (record.attempt < attemptsOf(group, record.step) + turnsIn(input)) {
    return { kind: "begin", key: keyOf(plan, record.step, record.attempt + 1) };
  }
  return finishAction(input, plan, key, {
    kind: "unknown",
    code: "leader_lost",
    message: `${record.attempt} attempts, and the leader was lost in the last one (${by}); it may have happened`,
    retriable: false,
    detail: "",
  });
}

function agentsAction(input: PlanInput, plan: Plan, record: StepRecord, key: StepKey): PlanAction {
  const { group, agents, nowMs } = input;
  const { step } = record;
  const back = step === "fence" ? regain(input, plan) : null;
  if (back === "wait") return { kind: "wait", untilMs: null, why: "the old primary may be about to return" };
  if (back !== null) return { kind: "finish", key, outcome: back, next: false };
  const outcome = step === "fence" ? agents.fenced() : (agents.done(key) ?? nobodyDrains(input, step));
  if (outcome !== null) return finishAction(input, plan, key, outcome);
  const siteDown = unlessSiteDown(input, plan, step, null);
  if (siteDown !== null) return finishAction(input, plan, key, siteDown);
  // A lease expires by itself, and the plan cannot continue before that, so there is no deadline.
  if (step === "fence")
    return { kind: "wait", untilMs: null, why: "the lease of the old primary has not expired yet" };
  const allowedMs = deadlineMs(group, step);
  const overdueAtMs = (record.begunAtMs ?? 0) + allowedMs;
  if (nowMs < overdueAtMs)
    return { kind: "wait", untilMs: overdueAtMs, why: `the agents are not done with ${step}` };
  return finishAction(input, plan, key, overdue(group, step, allowedMs));
}

/** Cluster time from which nothing that a former leader began still runs. */
function takeoverAtMs(input: PlanInput, { step, begunAtMs }: StepRecord): number {
  const { group, leaderSinceMs, takeoverMs } = input;
  const noticedAtMs = leaderSinceMs + takeoverMs;
  if (!mayOutliveLeader(group, step)) return noticedAtMs;
  return Math.max(noticedAtMs, (begunAtMs ?? 0) + deadlineMs(group, step) + takeoverMs);
}

function turnsIn({ turns, config }: PlanInput): number {
  return turns ?? config.witnesses.length;
}

function failedAction(input: PlanInput, plan: Plan, record: StepRecord): PlanAction {
  const { group, nowMs } = input;
  const { outcome } = record;
  assert(
    outcome !== null,
    () => `${plan.group} epoch ${plan.epoch}: ${record.step} ended without an outcome`,
  );
  if (isCalledOff(plan)) return { kind: "close", status: "rolled_back", reason: outcome.message, hold: null };
  if (!canRetry(group, turnsIn(input), record, outcome) && !isWaitedFor(input, plan, record.step, outcome))
    return giveUp(input, plan, record);
  const atMs = tryAgainAtMs(input, record, outcome);
  if (nowMs < atMs) {
    return {
      kind: "wait",
      untilMs: atMs,
      why: `${record.step} ended ${record.status}; attempt ${record.attempt + 1} after the backoff`,
    };
  }
  return { kind: "begin", key: keyOf(plan, record.step, record.attempt + 1) };
}

/**
 * The cluster time at which this leader retries. A prerequisite that another witness lacked may be present here, so it
 * retries at once until all have tried. A witness that lacks one leaves the next attempt to another.
 */
function tryAgainAtMs(input: PlanInput, record: StepRecord, outcome: StepOutcome) {
  const { group, me, nowMs } = input;
  const atMs = retryAtMs(group, record);
  if (!lacksMeans(outcome) || record.attempt >= turnsIn(input)) return atMs;
  return record.by === me ? Math.max(atMs, (record.finishedAtMs ?? 0) + TRANSFER_MS) : nowMs;
}

/**
 * Whether to keep retrying: traffic still goes to a site that is down, and the error may be temporary. Giving up would
 * leave it there until an operator acts. This does not apply if the new site is down too, if `onFailure` is configured,
 * or if an operator has put the group on hold, as such a plan cannot be aborted.
 */
function isWaitedFor(
  { group, state, verdicts }: PlanInput,
  plan: Plan,
  step: StepName,
  outcome: StepOutcome,
): boolean {
  const configured = group.steps?.[step]?.onFailure ?? null;
  if (step !== "route" || configured !== null || state.mode === "hold" || !mayPass(outcome)) return false;
  const verdictOf = (site: SiteId) => verdicts.find((one) => one.site === site)?.verdict ?? "unknown";
  const { routed } = state;
  // A cold standby is up without serving.
  const isDown = (site: SiteId): boolean =>
    verdictOf(site) !== "up" || (leavesFailedSite(plan) && primaryChecks(group, site).length > 0);
  const pointsToDownSite = routed !== null && routed.site !== plan.to && isDown(routed.site);
  return pointsToDownSite && verdictOf(plan.to) !== "down";
}

function finishAction(input: PlanInput, plan: Plan, key: StepKey, ended: StepOutcome): PlanAction {
  const outcome = unlessSiteDown(input, plan, key.step, ended) ?? ended;
  const { next } = evaluateOutcome(input.group, turnsIn(input), plan, key, outcome);
  return { kind: "finish", key, outcome, next };
}

function keyOf(plan: Plan, step: StepName, attempt: number): StepKey {
  return { group: plan.group, epoch: plan.epoch, step, attempt };
}
