/**
 * Policy: what should happen to a group's ticket, and why.
 *
 * A pure function of the replicated state, the majority's verdicts and cluster time. It moves a ticket only
 * on a positive finding (the primary is down and a candidate is up), never on a lack of knowledge, and it
 * answers "why not" with the same care as "why": every stay has a stable code, a sentence and the evidence.
 *
 * The order of the questions: a running plan or an owed rollback; a switch that failed and was not settled; no primary
 * yet; the primary's verdict. A hold is asked last, so that it can say what it holds back.
 *
 * Rules that are decisions of ours:
 * - First grant: to the site that serves already (placement.ts), else to the highest-priority one that is up and
 *   stable. One that is up but not stable yet, or that the majority has no opinion of, is waited for without limit:
 *   nothing is lost by waiting, and a person may switch over to another one at once.
 * - A switch that failed for good does not wait for the hold-down: the service is down, and since `failedSites` only
 *   grows until a person resumes, it cannot go round in circles. It is taken up again at the ticket's holder (a person
 *   resumed, or nothing was taken from it yet): that one serves, so only a positive finding moves the ticket away, to
 *   the next candidate in priority order.
 * - A failover waits until a majority has had a good answer of the new site to a question that was asked after the old
 *   one began to fail: what takes both down is often seen at one of them first.
 * - A site that served before its group had agents is not moved away from until they run: nothing else ends what it
 *   serves.
 * - A primary that is only degraded is left by a planned move, which obeys the hold-down and the budget (degraded.ts).
 * - The first grant starts no hold-down; every other finished plan does, a person's switchover too.
 */
import { POLICY_CODES } from "./codes.js";
import { decide, isAtRest, standing } from "./decide.js";
import { explainMissing } from "./explain.js";
import { judgeApproval, judgeOwnSwitchover, judgeSwitchover } from "./requests.js";
import { ifPrimaryFailed } from "./what-if.js";

export type { Decision, Move } from "./approval.js";
export type { HeardView, PolicyInput } from "./candidates.js";

export {
  decide,
  explainMissing,
  ifPrimaryFailed,
  isAtRest,
  judgeApproval,
  judgeOwnSwitchover,
  judgeSwitchover,
  POLICY_CODES,
  standing,
};
