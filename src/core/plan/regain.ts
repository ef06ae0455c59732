/**
 * Calls a failover off if the old site passes every check again before it is fenced. The rollback that follows gives it
 * the ticket under a new epoch, so no write is lost, and no standby needs a rewind.
 *
 * Only a fence that consists of waiting for a lease is given up: a hook may have done anything to the site.
 */
import type { SiteId } from "../base/ids.js";
import { agentsAt, agentTarget } from "../model/agents/lease.js";
import { SILENCE_WAIT_MS, silenceWaitMs } from "../model/agents/service-change.js";
import { type GroupConfig, type TargetKey, targetKey } from "../model/config.js";
import { currentStep } from "../model/group.js";
import { isUndone, type Move, moveBefore, movesOf } from "../model/move.js";
import { OLD_SITE_BACK } from "../model/plan-text.js";
import type { Plan, StepOutcome } from "../model/state.js";
import type { Mover, PlanInput } from "./types.js";

/** For a fence that has begun. "wait": it must not end just yet. Null: it takes its course. */
export function regain(input: PlanInput, plan: Plan): StepOutcome | "wait" | null {
  const { from } = plan;
  const movers = [input, ...(input.partners ?? []).filter(({ state }) => state.plan?.index === plan.index)];
  if (plan.kind !== "failover" || plan.by !== "policy" || from === null) return null;
  const isBack =
    movers.every((one) => isUp(one, from)) && movers.some((one) => hasRecovered(one, from, plan));
  if (!isBack && !movers.some((one) => isReturning(input, one, from))) return null;
  if (!movers.every((one) => mayRegain(one, from, input.nowMs))) return null;
  // A partner's pending command may be the end of its fence.
  if (!isBack || input.isPartnerPending) return "wait";
  const message = `site ${from} passes its checks again`;
  return { kind: "failed", code: OLD_SITE_BACK, message, retriable: false, detail: "" };
}

function mayRegain({ group, state }: Mover, from: SiteId, nowMs: number): boolean {
  const { plan } = state;
  const step = plan === null ? undefined : currentStep(plan)?.step;
  const isRecent = (move: Move): boolean => isUndone(move) && nowMs - move.endedAtMs < group.holdDownMs;
  return (
    plan?.from === from &&
    (step === "precheck" || step === "fence") &&
    group.fence.kind === "agent" &&
    group.powerOff === undefined &&
    // After a failed switch, the old site may never have served.
    moveBefore(state, plan)?.status === "done" &&
    !movesOf(state).some(isRecent)
  );
}

function isUp({ verdicts }: Mover, from: SiteId): boolean {
  return verdicts.some(({ site, verdict }) => site === from && verdict === "up");
}

/** A site also turns up when the fence stops what had failed there, so only an end of silence or a check counts. */
function hasRecovered({ group, state, verdicts }: Mover, from: SiteId, { startedAtMs }: Plan): boolean {
  const agents = agentKeys(group, from);
  const { targets = [] } = verdicts.find(({ site }) => site === from) ?? {};
  return (
    state.plan?.cause === "silence" ||
    targets.some(
      ({ target, required, atPrimary, sinceMs }) =>
        required && !atPrimary && !agents.includes(target) && (sinceMs ?? 0) > startedAtMs,
    )
  );
}

/** An agent that is heard again confirms the fence at once, but the site's checks need a moment to pass. */
function isReturning(
  { config, nowMs, isOverdue }: PlanInput,
  { group, state, verdicts }: Mover,
  from: SiteId,
): boolean {
  const { plan, ticket } = state;
  if (plan?.cause !== "silence" || silenceWaitMs(config, group.id) === 0) return false;
  const { waitMs = 0, stopMs = 0 } = ticket.lease ?? {};
  const { targets = [] } = verdicts.find(({ site }) => site === from) ?? {};
  const agents = targets.filter(({ target }) => agentKeys(group, from).includes(target));
  // An agent that reports a trouble is back too.
  const backAtMs = agents.every(({ verdict, answer }) => verdict === "up" || answer !== undefined)
    ? Math.max(plan.startedAtMs, ...agents.map(({ sinceMs }) => sinceMs ?? 0))
    : Number.POSITIVE_INFINITY;
  const isEarly = nowMs < Math.min(backAtMs, plan.startedAtMs + waitMs + stopMs) + SILENCE_WAIT_MS;
  return isEarly && agentsAt(group, from).every((agent) => isOverdue?.(agent) === false);
}

function agentKeys(group: GroupConfig, site: SiteId): readonly TargetKey[] {
  return agentsAt(group, site).map((agent) => targetKey(group.id, site, agentTarget(agent)));
}
