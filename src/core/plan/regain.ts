/**
 * Calls a failover off if the old site passes every check again before it is fenced. The rollback that follows gives it
 * the ticket under a new epoch, so no write is lost, and no standby needs a rewind.
 *
 * Only a fence that consists of waiting for a lease is given up: a hook may have done anything to the site.
 */
import type { SiteId } from "../base/ids.js";
import { agentsAt, agentTarget } from "../model/agents/lease.js";
import { SILENCE_WAIT_MS, silenceWaitMs } from "../model/agents/service-change.js";
import { targetKey } from "../model/config.js";
import { currentStep } from "../model/group.js";
import { type Move, movesOf } from "../model/move.js";
import { OLD_SITE_BACK } from "../model/plan-text.js";
import type { GroupState, Plan, StepOutcome } from "../model/state.js";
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

/** Whether the plan follows a failover that was called off. Its site has only just failed, so nobody insists on it. */
export function isReturn(state: GroupState, plan: Plan): boolean {
  return plan.kind === "rollback" && isUndone(moveBefore(state, plan));
}

function isUndone(move: Move | undefined): boolean {
  return move?.kind === "failover" && move.status === "rolled_back" && move.by === "policy";
}

function moveBefore(state: GroupState, plan: Plan): Move | undefined {
  return movesOf(state).findLast(({ epoch }) => epoch < plan.epoch);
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
  const agents = agentsAt(group, from).map((agent) => targetKey(group.id, from, agentTarget(agent)));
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
  { group, state }: Mover,
  from: SiteId,
): boolean {
  const { plan, ticket } = state;
  if (plan?.cause !== "silence" || silenceWaitMs(config, group.id) === 0) return false;
  const { waitMs = 0, stopMs = 0 } = ticket.lease ?? {};
  const isEarly = nowMs - plan.startedAtMs < waitMs + stopMs + SILENCE_WAIT_MS;
  return isEarly && agentsAt(group, from).every((agent) => isOverdue?.(agent) === false);
}
