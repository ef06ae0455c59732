/**
 * With `promptElections`, a round that cannot succeed does not cost another election timeout, which a lease has no room
 * for. When one of three members is lost, the other two need each other's votes, and a round fails if
 *
 * - both ask at the same moment and split the vote: the one with the higher id withdraws during the pre-vote, and if
 *   the vote splits nevertheless, the one with the lower id repeats it first;
 * - the voter heard the old leader a little later and still ignores requests: the pre-vote is repeated once;
 * - the voter has the longer log: it campaigns itself.
 *
 * These rules only choose when a pre-vote begins or is given up, so safety does not depend on them. None makes a member
 * campaign before it has gone a whole `electionTick` without a leader.
 */
import { tryCampaign } from "./election.js";
import type { Member } from "./member.js";
import type { Message } from "./types.js";

/** A rival with a higher id waits this many more delays: time for the other's pre-vote and vote to arrive. */
const DELAYS_PER_RIVAL = 2;

function isPrompt({ settings }: Member): boolean {
  return settings.promptElections && settings.preVote;
}

/** The election timer has run out. */
export function campaignOnTimeout(r: Member): void {
  const wasFollower = r.state === "StateFollower";
  r.electionElapsed = 0;
  r.retryTicks = 0;
  tryCampaign(r, r.settings.preVote ? "pre-election" : "election");
  // A voter may have heard one heartbeat more, and ticks at other moments.
  if (isPrompt(r) && wasFollower && r.state === "StatePreCandidate")
    r.retryTicks = r.settings.heartbeatTick + 1;
}

/** One tick in which the election timer has not run out. */
export function tickRetry(r: Member): void {
  if (r.retryTicks > 0 && --r.retryTicks === 0) tryCampaign(r, "pre-election");
}

/** This member has answered another's pre-vote. */
export function onRivalPreVote(r: Member, m: Message): void {
  if (!isPrompt(r) || m.term <= r.term) return;
  if (r.log.isUpToDate({ index: m.index, term: m.logTerm })) {
    if (r.state === "StatePreCandidate" && m.from < r.id) r.becomeFollower(r.term, r.lead);
  } else if (r.state === "StateFollower" && r.promotable && r.electionElapsed >= r.settings.electionTick)
    campaignOnTimeout(r);
}

/**
 * A voter has refused, and the result depends on members that may be gone. They get as long again as the refusal took,
 * so that a slow link is not mistaken for a lost member.
 */
export function onVoteRefused(r: Member): void {
  if (!isPrompt(r) || r.state !== "StateCandidate") return;
  const ahead = r.tracker.voters.filter((id) => id < r.id && r.tracker.hasRefused(id)).length;
  r.retryTicks = Math.max(r.settings.heartbeatTick, r.electionElapsed) * (1 + DELAYS_PER_RIVAL * ahead);
}
