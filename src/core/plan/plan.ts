/**
 * Plans: what the leader does next for a decision that is in the log.
 *
 * The plan itself is replicated data; this folder only reads it and names the next thing to write or to run. A leader
 * that keeps asking `nextAction` and does as it says ends every plan: done, failed with the next candidate up to
 * policy, rolled back, or on hold with a sentence that tells a person what to do. Whichever leader finishes it, a plan
 * uses one epoch.
 *
 * How failures end, after the last attempt or at once where trying again cannot help, unless the document says
 * otherwise of the step (failure.ts):
 * - somebody else changed the record, or it carries a higher epoch: hold. Nothing is written over a stranger's record,
 *   and no rollback either.
 * - fence, in any plan that is not rolled back: hold. The old primary may still serve; another candidate would not
 *   change that.
 * - switchover and failback: closed as `rolled_back`; that owes a rollback, which policy decides next under the next
 *   epoch. A rollback is never rolled back: hold. A switchover that took the ticket from nobody has no way back: hold.
 * - a switchover from a site that was already down, once the new site has the ticket: hold. A failed fence also
 *   ends in a hold, unless the move includes a drain or the step has `onFailure: rollback`.
 * - failover and first grant: as `onFailure` says, the next candidate, or hold.
 * - what one witness lacks, such as a key, ends nothing before every witness has tried; and a failover does not give up
 *   its route while the names lead to a site that is down and the name server may still take the change.
 * - announce: the plan goes on without it. Verify is not so lenient: if the servers or the listed resolvers do not
 *   agree in the end, clients may still go to the old site, and the plan has failed.
 *
 * A step that another leader (or this one in another leadership) began and did not finish is begun again, as a new
 * attempt, once nothing of the old one runs any more. After `takeoverMs` the other has noticed that it leads no longer,
 * and stopped what it ran. If it was killed or stands still, a hook that it had started may go on without it, and two
 * hooks at once, or an old one beside the way back, are what nobody has tested: a hook's own deadline is waited for,
 * which is why it is counted from the `begin` in the log and not from the start. Name servers compare epochs, and what
 * only reads does no harm: these are not waited for. Takeovers may exceed `retry.limit`, by one a witness: a step that
 * kills its leader ends too. A hold by an operator does not stop a running plan, nor the rollback that it owes.
 */
import { assert } from "../base/assert.js";
import type { SiteId } from "../base/ids.js";
import type { PlanPreview } from "../model/admin.js";
import type { GroupConfig } from "../model/config.js";
import { currentStep, grantEpoch, isGrantDue, runningPlan } from "../model/group.js";
import type {
  AuditRecord,
  GroupState,
  Plan,
  PlanKind,
  StepKey,
  StepName,
  StepOutcome,
  StepRecord,
  Ticket,
} from "../model/state.js";
import { lacksMeans, mayPass } from "../model/step.js";
import { isAgents, nobodyDrains, outcomeWithAgents, overdue } from "./agent-steps.js";
import { failureOf, isForeignChange } from "./failure.js";
import { giveUp } from "./give-up.js";
import { isLookDue, LOOK_MS, precheck } from "./precheck.js";
import { previewSteps } from "./preview.js";
import { attemptsOf, canRetry, deadlineMs, mayOutliveLeader, retryAtMs, retryOf, stepsOf } from "./steps.js";
import { stopAction } from "./stop.js";
import { togetherAction } from "./together.js";
import type { PlanAction, PlanInput } from "./types.js";

export type { AgentsJudge, PlanAction, PlanInput } from "./types.js";
export { outcomeWithAgents };

/** Another witness leads within this time after it was asked to, or will not. Unit: ms. */
const TAKES_OVER_MS = 2_000;

/** The longest that one attempt of the group's route step may take. Unit: ms. */
export function routeDeadlineMs(group: GroupConfig): number {
  return deadlineMs(group, "route");
}

/** How many attempts the document allows the step; infinite if it is tried until it succeeds. */
export function attemptLimit(group: GroupConfig, step: StepName): number {
  return attemptsOf(group, step);
}

/** The steps of a plan for the group, in order; `from` is the site that gives the `ticket` up, or null. */
export function planSteps(
  group: GroupConfig,
  kind: PlanKind,
  from: SiteId | null,
  ticket: Ticket,
): readonly StepName[] {
  return stepsOf(group, kind, from, ticket);
}

/**
 * The steps of the rollback that the group owes. When the failed plan touched nothing, the old primary serves as before
 * and the names point at it: it gets its ticket back, and the names the new epoch.
 */
export function rollbackSteps(
  group: GroupConfig,
  { plan, ticket, routed }: GroupState,
  from: SiteId | null,
): readonly StepName[] {
  const isUntouched = plan?.steps.every(({ step, attempt }) => step === "precheck" || attempt === 0) ?? false;
  // Its own plan had routed to it: what stands there is what that plan left, and not half of another one. Where there
  // are no routes, its promotion was the last step that mattered.
  const isRouted = routed?.site === ticket.site && routed?.epoch === grantEpoch(ticket);
  const isPromoted = group.route.length === 0 && ticket.unpromoted !== true;
  const isInPlace = from === null && (isRouted || isPromoted);
  const steps = stepsOf(group, "rollback", from, ticket);
  return isUntouched && isInPlace ? steps.filter((step) => step === "precheck" || step === "route") : steps;
}

function stopPlan(input: PlanInput, plan: Plan): PlanAction {
  const record = currentStep(plan);
  // The state alone says how a precheck ends, and agents do nothing for a plan that is over.
  const isLeaders = record !== null && record.step !== "precheck" && !isAgents(input, record.step);
  return stopAction(input, plan, {
    isLeaders,
    takeoverAtMs: record === null ? input.nowMs : takeoverAtMs(input, record),
  });
}

/** What a switchover to `to` would do; `history`: the retained records, oldest first. */
export function previewSwitchover(
  group: GroupConfig,
  state: GroupState,
  to: SiteId,
  history: readonly AuditRecord[],
): Pick<PlanPreview, "from" | "steps"> {
  return previewSteps(group, state, to, history);
}

/** What the leader should do next for the group's running plan. */
export function nextAction(input: PlanInput): PlanAction {
  const { group, state } = input;
  const plan = runningPlan(state);
  if (plan === null) return { kind: "wait", untilMs: null, why: `no plan of ${group.id} runs` };
  if (plan.aborted !== null) return stopPlan(input, plan);
  const own = ownAction(input, plan);
  const hasFailed = own.kind === "close" && own.status !== "done";
  return hasFailed || currentStep(plan)?.status === "begun" ? own : (togetherAction(input, plan) ?? own);
}

function ownAction(input: PlanInput, plan: Plan): PlanAction {
  const { state } = input;
  if (isGrantDue(state, plan)) return { kind: "grant", epoch: plan.epoch, site: plan.to };
  const record = currentStep(plan);
  if (record === null) {
    return {
      kind: "close",
      status: "done",
      reason: `all steps are finished; ${plan.to} is primary`,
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

/**
 * Whether an outcome lets the plan go on to the next step: `next` of the `finish` command. `turns`: see
 * `turnsOf`.
 */
export function judgeOutcome(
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
 * The note on a step that has had its usual attempts and is still tried again; null: it is no such step.
 * Only for a plan that goes on. `turns`: see `turnsOf`.
 */
export function retryNote(group: GroupConfig, plan: Plan, turns: number): string | null {
  const record = currentStep(plan);
  if (record?.outcome == null || record.outcome.kind === "done") return null;
  const { step, attempt, outcome } = record;
  if (attempt < Math.max(retryOf(group, step).limit, turns)) return null;
  return `the ${plan.kind} to ${plan.to} is stuck: ${step} has failed ${attempt} times, and is tried until it succeeds [${outcome.code}]: ${outcome.message}`;
}

function begunAction(input: PlanInput, plan: Plan, record: StepRecord): PlanAction {
  const { group, nowMs } = input;
  const key = keyOf(plan, record.step, record.attempt);
  // Judged from the state, so any leader may say how it ended, and needs no takeover.
  if (record.step === "precheck") {
    const outcome = precheck(input, plan);
    if (outcome === null)
      return { kind: "wait", untilMs: null, why: "this leader has not yet heard what every witness sees" };
    return outcome.kind === "done" && isLookDue(input, plan, record, key)
      ? { kind: "run", key, deadlineMs: LOOK_MS }
      : finishAction(input, plan, key, outcome);
  }
  if (isAgents(input, record.step)) return agentsAction(input, plan, record, key);
  if (input.mine(key)) {
    const allowedMs = deadlineMs(group, record.step);
    const overdueAtMs = (record.begunAtMs ?? 0) + allowedMs + input.takeoverMs;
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
  const outcome = step === "fence" ? agents.fenced() : (agents.done(key) ?? nobodyDrains(input, step));
  if (outcome !== null) return finishAction(input, plan, key, outcome);
  // A lease ends by itself, and nothing goes on before it has: there is no deadline for that.
  if (step === "fence")
    return { kind: "wait", untilMs: null, why: "the lease of the old primary has not expired yet" };
  const allowedMs = deadlineMs(group, step);
  const overdueAtMs = (record.begunAtMs ?? 0) + allowedMs;
  if (nowMs < overdueAtMs)
    return { kind: "wait", untilMs: overdueAtMs, why: `the agents are not done with ${step}` };
  return finishAction(input, plan, key, overdue(step, allowedMs));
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
 * The cluster time from which this leader tries again. What another witness lacked says nothing of this one, which
 * tries at once, until all have tried; and whoever lacks something leaves the next attempt to another one.
 */
function tryAgainAtMs(input: PlanInput, record: StepRecord, outcome: StepOutcome) {
  const { group, me, nowMs } = input;
  const atMs = retryAtMs(group, record);
  if (!lacksMeans(outcome) || record.attempt >= turnsIn(input)) return atMs;
  return record.by === me ? Math.max(atMs, (record.finishedAtMs ?? 0) + TAKES_OVER_MS) : nowMs;
}

/**
 * The traffic still goes to a site that is down, and what keeps it there may pass: whoever gave up now would leave it
 * there until a person comes. Not so when the new site is lost too, when the document says what follows, or when a
 * person has put the group on hold: such a plan cannot be aborted.
 */
function isWaitedFor(
  { group, state, verdicts }: PlanInput,
  plan: Plan,
  step: StepName,
  outcome: StepOutcome,
): boolean {
  const word = group.steps?.[step]?.onFailure ?? null;
  if (step !== "route" || word !== null || state.mode === "hold" || !mayPass(outcome)) return false;
  const verdictOf = (site: SiteId) => verdicts.find((one) => one.site === site)?.verdict ?? "unknown";
  const { routed } = state;
  const leadsAstray = routed !== null && routed.site !== plan.to && verdictOf(routed.site) !== "up";
  return leadsAstray && verdictOf(plan.to) !== "down";
}

function finishAction(input: PlanInput, plan: Plan, key: StepKey, outcome: StepOutcome): PlanAction {
  const { next } = judgeOutcome(input.group, turnsIn(input), plan, key, outcome);
  return { kind: "finish", key, outcome, next };
}

function keyOf(plan: Plan, step: StepName, attempt: number): StepKey {
  return { group: plan.group, epoch: plan.epoch, step, attempt };
}
