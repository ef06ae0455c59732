/** The decision for a group: its running plan and rollback first, then what policy wants, then the group's mode. */

import type { SiteId } from "../base/ids.js";
import type { PolicyStatus } from "../model/admin.js";
import { hasUnknownFailsafe } from "../model/agents/failsafe.js";
import { describeLeave } from "../model/agents/leave.js";
import { lookup, rollbackOwed, runningPlan } from "../model/group.js";
import { howItEnded, planName } from "../model/plan-text.js";
import { sharesOf } from "../model/together.js";
import { type Decision, type Move, requireApproval, type Wanted } from "./approval.js";
import { type PolicyInput, verdictOn, whyExcluded } from "./candidates.js";
import { allEvidence, stay, switchTo } from "./decisions.js";
import { degrading } from "./degraded.js";
import { names } from "./evidence-text.js";
import { decideAlone } from "./failover.js";
import { whyPrimaryMayServe, whyPromisesRun } from "./failsafe.js";
import { asIfEnabled, observing } from "./observing.js";
import { runningPlanStatus } from "./plan-status.js";
import { betterSites } from "./site-order.js";
import { decideTogether, isPrimaryDown, membersOf } from "./together.js";

/** What should be done with the group now. */
export function decide(input: PolicyInput): Decision {
  const { state } = input;
  if (state.leave !== undefined) return stay(input, "leaving", describeLeave(state, state.leave));
  const plan = runningPlan(state);
  if (plan !== null) return { kind: "stay", standing: runningPlanStatus(input, plan) };
  const owed = rollbackOwed(state);
  if (owed !== null) return rollBack(input, owed);
  // A hold on an observed group has nothing to stop.
  const mode = input.group.mode === "observe" ? "observe" : state.mode;
  const wanted = wantedOf(mode === "observe" ? asIfEnabled(input) : input);
  switch (mode) {
    case "observe":
      return observing(input, wanted);
    case "automatic":
      return unlessPartnerNeedsApproval(input, wanted);
    case "approve":
      return requireApproval(input, wanted);
    case "hold":
      return held(input, wanted);
  }
}

/** What status shows: why the group moves or stays at this moment. */
export function policyStatus(input: PolicyInput): PolicyStatus {
  const decision = decide(input);
  if (decision.kind === "stay" && decision.withheld !== undefined) {
    const withheld = { to: decision.withheld.to, needsFitData: input.group.data !== undefined };
    return { ...decision.standing, withheld };
  }
  if (decision.kind !== "switch") return decision.standing;
  return {
    action: "switch",
    code: decision.plan,
    message: `${planName(decision.plan)} to ${decision.to}: ${decision.reason}`,
    evidence: decision.evidence,
    noteworthy: decision.plan === "failover" || decision.plan === "rollback",
  };
}

/** Whether `decide` returns the same result until the group, a verdict or a shutdown changes, whatever the time. */
export function isAtRest(input: PolicyInput): boolean {
  const { group, state } = input;
  const { status, site } = state.ticket;
  if (status !== "held" || site === null || state.plan?.status !== "done" || state.proposal !== null)
    return false;
  const isUp = (one: SiteId): boolean => verdictOn(input, one).verdict === "up";
  const mayReturn = (one: SiteId): boolean => isUp(one) && whyExcluded(input, one) === null;
  if (input.partners?.every(isAtRest) === false) return false;
  if (degrading(input, site).length > 0) return false;
  return isUp(site) && (group.failback.kind === "manual" || !betterSites(input, site).some(mayReturn));
}

/** What policy wants, whether or not it may act automatically. */
export function wantedOf(input: PolicyInput): Wanted {
  const [wait] = [input, ...(input.partners ?? [])].flatMap(
    ({ group }) => lookup(input.waits ?? {}, group.id) ?? [],
  );
  if (wait !== undefined) return stay(input, "failover_waits", wait);
  const wanted = wantedMove(input);
  if (wanted.kind === "stay") return wanted;
  const others =
    input.partners?.filter(({ group }) => wanted.others?.some((move) => move.group === group.id)) ?? [];
  for (const mover of [input, ...others]) {
    const { state, group } = mover;
    if (state.ticket.site === null && hasUnknownFailsafe(state))
      return stay(input, "initial_waits", `there is no primary yet; ${whyPromisesRun(mover, wanted.to)}`);
    // An approval also allows the hook to run.
    const why =
      state.mode === "approve" && group.powerOff !== undefined ? null : whyPrimaryMayServe(mover, wanted.to);
    if (why !== null)
      return stay(input, "primary_silent", `no ${planName(wanted.plan)} to ${wanted.to}: ${why}`);
  }
  return wanted;
}

function wantedMove(input: PolicyInput): Wanted {
  if (input.partners === undefined) return decideAlone(input);
  const decision = decideTogether(input, decideAlone);
  if (decision.kind === "wait") return stay(input, decision.code, decision.message);
  if (decision.kind !== "move") return decision;
  const { plan, to, movers, isForShutdown } = decision;
  const together = `${names(movers.map(({ group }) => group.id))} move together`;
  const reason = movers.length > 1 ? `${decision.reason}; ${together}` : decision.reason;
  const cause = membersOf(input).find(isPrimaryDown);
  const moveOf = (mover: PolicyInput) => {
    const move = { ...switchTo(mover, plan, to, reason), ...(isForShutdown && { isForShutdown }) };
    return cause === undefined || cause === mover
      ? move
      : { ...move, evidence: [...allEvidence(cause), ...move.evidence] };
  };
  const others = movers
    .filter((one) => one !== input)
    .map((one) => ({ ...moveOf(one), group: one.group.id }));
  return { ...moveOf(input), ...(others.length === 0 ? {} : { others }) };
}

/** The groups of one move are rolled back together, once all of their plans have ended. */
function rollBack(input: PolicyInput, to: SiteId): Wanted {
  const { state, partners = [] } = input;
  const back = (member: PolicyInput, site: SiteId): Move => {
    const { plan: failed } = member.state;
    const reason = `the ${failed?.kind ?? "switch"} to ${failed?.to ?? "?"} ${failed === null ? "failed" : howItEnded(failed)}: ${failed?.endReason ?? ""}`;
    return switchTo(member, "rollback", site, reason);
  };
  const shares = state.plan === null ? [] : sharesOf(state.plan, partners);
  const running = shares.find(({ plan }) => plan.status === "running");
  if (running !== undefined)
    return stay(
      input,
      "partner_moves",
      `it is rolled back together with ${running.plan.group}, whose switch has to end first`,
    );
  const others = partners.flatMap((one) => {
    const site = rollbackOwed(one.state);
    return site === null ? [] : [{ ...back(one, site), group: one.group.id }];
  });
  return { ...back(input, to), kind: "switch", ...(others.length === 0 ? {} : { others }) };
}

/** A move does not start automatically if another of its groups needs an operator's approval. */
function unlessPartnerNeedsApproval(input: PolicyInput, wanted: Wanted): Wanted {
  if (wanted.kind === "stay") return wanted;
  const asking = input.partners?.find(
    ({ group, state }) => state.mode === "approve" && wanted.others?.some((move) => move.group === group.id),
  );
  if (asking === undefined) return wanted;
  const message = `${planName(wanted.plan)} to ${wanted.to} waits for approval (\`pointsman approve ${asking.group.id}\`): ${wanted.reason}`;
  return stay(input, "partner_blocks", message);
}

/** Applies a hold to a decision. */
function held(input: PolicyInput, wanted: Wanted): Wanted {
  if (wanted.kind === "switch") {
    const { plan, to, reason } = wanted;
    const { standing } = stay(
      input,
      "hold_blocks",
      `the hold prevents a ${planName(plan)} to ${to}: ${reason}`,
    );
    if (plan !== "failover" || wanted.from === null || input.group.mode === "approve")
      return { kind: "stay", standing };
    // A copy would evaluate the lazy evidence.
    return { kind: "stay", standing: Object.assign(standing, { withheld: { to, needsFitData: false } }) };
  }
  const { message, noteworthy } = wanted.standing;
  return stay(input, noteworthy ? "hold_blocks" : "hold", `on hold; ${message}`);
}
