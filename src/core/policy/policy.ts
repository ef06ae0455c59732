/**
 * Policy: what should happen to a group's ticket, and why. Other folders import policy through this file.
 *
 * Policy is a pure function of the replicated state, the majority's verdicts and cluster time. It moves a ticket only
 * on positive evidence (the primary is down and a candidate is up), never for lack of information. It explains "why
 * not" as carefully as "why": every decision to stay has a stable code, a message and the evidence.
 *
 * It checks, in this order: a running plan or a pending rollback; an unresolved failed switch; a missing primary; the
 * primary's verdict. A hold is checked last, so that its message can say what it prevents (decide.ts).
 *
 * Design decisions:
 * - The first grant goes to the site that already serves (placement.ts), otherwise to the highest-priority site that is
 *   up and stable. Policy waits indefinitely for a site that is up but not yet stable, or has no majority verdict:
 *   waiting costs nothing, and an operator can switch over to another site at any time.
 * - Recovery from a failed switch ignores the hold-down: the service is down, and it cannot loop because `failedSites`
 *   only grows until an operator resumes. Recovery starts with the ticket's holder (an operator resumed, or its ticket
 *   was never revoked). That site is serving, so only positive evidence moves the ticket on to the next candidate in
 *   priority order (failover.ts).
 * - A failover waits until a majority has probed the new site successfully since the old one began to fail: a cause
 *   that takes both sites down often shows at one of them first.
 * - Nothing moves while the primary restarts, or at first while it is silent and a move could lose writes
 *   (witness/views/failover-waits.ts).
 * - A site that served before its group had agents keeps the ticket until they run: nothing else can stop it serving.
 * - A primary that is only degraded is replaced by a planned move, which obeys the hold-down and the budget
 *   (planned-moves.ts).
 * - A primary that is shutting down is left by a planned move, in place of the failover (before-shutdown.ts).
 * - Every finished plan except the first grant and a shutdown move starts a hold-down, but a failover waits only for
 *   that of a failover.
 */
// biome-ignore-all lint/performance/noBarrelFile: the entry point of this module

export type { Decision, Move } from "./approval.js";
export type { HeardView, PolicyInput } from "./candidates.js";
export { whyUnfit } from "./candidates.js";
export { POLICY_CODES } from "./codes.js";
export { decide, isAtRest, policyStatus } from "./decide.js";
export { noteOf } from "./decisions.js";
export { siteBecause } from "./evidence-text.js";
export { explainMissing, whenHoldEnds } from "./explain.js";
export { whyFenceWaits, whyPromisesRun } from "./failsafe.js";
export { asIfEnabled, newServingSite, whyServingUnclear } from "./observing.js";
export { validateJointApproval, validateOwnSwitchover, validateSwitchover } from "./requests.js";
export { describeTakeover, isUpForAll, validateTakeover } from "./takeover.js";
export { hasOtherCandidate, ifPrimaryFailed } from "./what-if.js";
