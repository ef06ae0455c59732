/** Validates an operator's request for a switchover, or approval of a proposal. */

import type { SiteId } from "../base/ids.js";
import type { PlanRefusal, PlanRemedy } from "../model/admin.js";
import { agentsAt, agentTarget } from "../model/agents/lease.js";
import { describeLeave } from "../model/agents/leave.js";
import type { RefusalCode } from "../model/code.js";
import { targetKey } from "../model/config.js";
import { DATA_TARGET } from "../model/database/data.js";
import { isLastPlanFailed, rollbackOwed, runningPlan, takenFrom } from "../model/group.js";
import { validateApproval } from "./approval.js";
import {
  type PolicyInput,
  verdictOn,
  whyAhead,
  whyMoveEmpties,
  whyNotUp,
  whyUnable,
  whyUnfit,
} from "./candidates.js";
import { wantedOf } from "./decide.js";
import { allEvidence } from "./decisions.js";
import { names } from "./evidence-text.js";
import { whyFenceWaits, whyPrimaryMayServe } from "./failsafe.js";
import { whyUngated } from "./limits.js";
import { describePlan } from "./plan-status.js";

/** An allowed switchover. `despite`: the failed check that the operator overrides; null if there is none. */
interface Allowed {
  readonly from: SiteId | null;
  readonly evidence: readonly string[];
  readonly despite: string | null;
}

type Refused = { readonly kind: "refused" } & Required<PlanRefusal>;

/** Like `validateOwnSwitchover`, for the group and its partners. `others`: the partners that are not yet at `to`. */
export function validateSwitchover(
  input: PolicyInput,
  to: SiteId,
  despiteChecks = false,
):
  | ({ readonly kind: "ok"; readonly others?: readonly (Allowed & { readonly group: string })[] } & Allowed)
  | Refused {
  const own = validateOwnSwitchover(input, to, despiteChecks);
  if (own.kind === "refused" || input.partners === undefined) return own;
  const others: (Allowed & { readonly group: string })[] = [];
  for (const partner of input.partners) {
    const result = validateOwnSwitchover(partner, to, despiteChecks);
    if (result.kind === "ok") others.push({ ...result, group: partner.group.id });
    else if (result.code !== "already_primary")
      return {
        ...result,
        message: `${input.group.id} moves together with ${partner.group.id}, which cannot move: ${result.message}`,
      };
  }
  return { ...own, others };
}

/**
 * Whether an operator may switch the group over to `to` now. A hold, the hold-down and an earlier failure of that site
 * do not prevent it; a running plan does, and so does a site that is not up and stable. A switchover to the current
 * primary is refused unless its last switch failed or the names point elsewhere, which the switchover then repairs.
 */
export function validateOwnSwitchover(
  input: PolicyInput,
  to: SiteId,
  despiteChecks = false,
): ({ readonly kind: "ok" } & Allowed) | Refused {
  const { group, state } = input;
  const refuse = (code: RefusalCode, remedy: PlanRemedy, message: string) =>
    ({ kind: "refused", code, remedy, message }) as const;
  if (!group.sites.some(({ site }) => site === to)) {
    return refuse(
      "unknown_site",
      "repair",
      `group ${group.id} has no site ${to}; it has ${names(group.sites.map(({ site }) => site))}`,
    );
  }
  if (state.leave !== undefined)
    return refuse("not_eligible", "repair", `${group.id} cannot move: ${describeLeave(state, state.leave)}`);
  if (group.mode === "observe") {
    const message = `${group.id} only observes, so nothing moves it: first run \`pointsman enable ${group.id} --approve\``;
    return refuse("not_eligible", "repair", message);
  }
  const plan = runningPlan(state);
  if (plan !== null) return refuse("plan_running", "wait", `${describePlan(plan)}; wait until it has ended`);
  const owed = rollbackOwed(state);
  if (owed !== null)
    return refuse(
      "plan_running",
      "wait",
      `a rollback of ${group.id} to ${owed} is about to begin; wait until it has ended`,
    );
  const { ticket, routed } = state;
  const settled = !isLastPlanFailed(state) && (routed === null || routed.site === to);
  const needsPromotion = despiteChecks && isLeftReadOnly(input, to);
  if (ticket.status === "held" && ticket.site === to && settled && !needsPromotion) {
    return refuse("already_primary", "repair", `site ${to} is primary of ${group.id} already`);
  }
  const ungated = ticket.site === to ? null : whyUngated(input);
  if (ungated !== null) return refuse("not_eligible", "repair", ungated);
  const from = takenFrom(ticket, to);
  const isServing = from !== null && verdictOn(input, from).verdict !== "down";
  const mayServe = (isServing ? whyFenceWaits(input) : null) ?? whyPrimaryMayServe(input, to);
  if (mayServe !== null) return refuse("not_eligible", "repair", mayServe);
  const ahead = whyAhead(input, to);
  if (ahead !== null) return refuse("not_eligible", "repair", `site ${to} ${ahead}`);
  const why = whyNotUp(input, to, group.stabilityMs);
  if (why !== null) {
    return verdictOn(input, to).verdict === "up" || lacksOnlyAgents(input, to)
      ? refuse("not_eligible", "wait", `site ${to} ${why}; wait until it is up and stable`)
      : refuse("not_eligible", "repair", `site ${to} ${why}; try again when it is up`);
  }
  const served = state.observed?.site ?? to;
  if (served !== to && group.fence.kind !== "none" && !despiteChecks)
    return refuse(
      "not_eligible",
      "despite_checks",
      `site ${served} served last, and is not fenced because it has never been primary; make sure that it has stopped, and add --despite-checks`,
    );
  const unfit = whyUnfit(input, to);
  if (unfit !== null && !despiteChecks)
    return refuse(
      "not_eligible",
      "despite_checks",
      `site ${to} ${unfit}; repair that, or add --despite-checks if you take responsibility for its data`,
    );
  const unable = ticket.site === to ? null : whyUnable(input, to);
  if (unable !== null && !despiteChecks)
    return refuse(
      "not_eligible",
      "despite_checks",
      `site ${to} ${unable}; repair that, or add --despite-checks to try anyway`,
    );
  const emptied = isServing && !despiteChecks ? whyMoveEmpties(input) : null;
  if (emptied !== null)
    return refuse("not_eligible", "despite_checks", `${emptied}; or add --despite-checks to empty them now`);
  // The ticket exempts its site from the witnesses' checks, but not from that of its own agent.
  const isUnpromoted = ticket.site === to && (state.source?.site ?? to) !== to;
  const forced = despiteChecks && isUnpromoted ? "has failed its promotion" : null;
  const named = needsPromotion ? "is not known to have the newest data" : null;
  return { kind: "ok", from, evidence: allEvidence(input), despite: unfit ?? unable ?? forced ?? named };
}

/** While the log names no source, only a plan promotes a database, even at the ticket's site. */
function isLeftReadOnly(input: PolicyInput, site: SiteId): boolean {
  if (input.group.data === undefined || input.state.source !== undefined) return false;
  const key = targetKey(input.group.id, site, DATA_TARGET);
  return verdictOn(input, site).targets.some(
    ({ target, verdict }) => target.includes(key) && verdict !== "up",
  );
}

/** An agent that is starting cannot be told from one that is gone, so `--wait` gives it time. */
function lacksOnlyAgents(input: PolicyInput, site: SiteId): boolean {
  const { group } = input;
  const agents = agentsAt(group, site).map((agent) => targetKey(group.id, site, agentTarget(agent)));
  const lacking = verdictOn(input, site).targets.filter(
    ({ required, verdict }) => required && verdict !== "up",
  );
  return lacking.length > 0 && lacking.every(({ target }) => agents.includes(target));
}

/** The result of approving the proposal now: the switch as proposed, or the reason for refusing. */
export function validateJointApproval(
  input: PolicyInput,
  to: SiteId | null,
): ReturnType<typeof validateApproval> {
  const { state } = input;
  const plan = runningPlan(state);
  if (plan !== null)
    return {
      kind: "refused",
      code: "plan_running",
      message: `${describePlan(plan)}; wait until it has ended`,
    };
  return validateApproval(input, to, wantedOf(input));
}
