/**
 * The passing of time, in ticks: election timeouts, heartbeats, and the leader's check that a quorum still
 * answers.
 */
import { NO_NODE } from "../base/ids.js";
import type { Member } from "./member.js";
import { leaveJointIfDue } from "./membership.js";
import { campaignOnTimeout, tickRetry } from "./prompt-election.js";
import { broadcastHeartbeat } from "./replication.js";
import { repeatTransfer, transferToMostComplete } from "./transfer.js";

/** One tick. */
export function tick(r: Member): void {
  if (r.noVoteTicks > 0) r.noVoteTicks--;
  if (r.state === "StateLeader") tickLeader(r);
  else tickOthers(r);
}

function tickOthers(r: Member): void {
  r.electionElapsed++;
  if (!r.promotable || r.electionElapsed < r.randomizedElectionTimeout) return tickRetry(r);
  campaignOnTimeout(r);
}

function tickLeader(r: Member): void {
  r.lease?.tick();
  r.heartbeatElapsed++;
  r.electionElapsed++;
  if (r.electionElapsed >= r.settings.electionTick) {
    r.electionElapsed = 0;
    if (r.settings.checkQuorum) checkQuorum(r);
    // A transfer that did not succeed within an election timeout is aborted, and proposals are accepted again.
    r.leadTransferee = NO_NODE;
    // A transfer or a full log may have blocked this proposal when it was due.
    leaveJointIfDue(r);
  }
  if (r.state === "StateLeader" && r.storageStalled) transferToMostComplete(r);
  if (r.state !== "StateLeader" || r.heartbeatElapsed < r.settings.heartbeatTick) return;
  r.heartbeatElapsed = 0;
  broadcastHeartbeat(r);
  if (r.settings.repeatTransfer) repeatTransfer(r);
}

/**
 * A leader that no quorum answers steps down: it could commit nothing, and others may have elected a better
 * one.
 */
function checkQuorum(r: Member): void {
  const active = r.tracker.quorumActive();
  if (!active) r.becomeFollower(r.term, NO_NODE);
  r.tracker.resetActive(r.id);
}
