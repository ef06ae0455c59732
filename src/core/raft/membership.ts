/**
 * Changing the members of a running cluster (dissertation, chapter 4), the part that needs a member's state.
 *
 * A configuration takes effect when its entry is applied, not when it is appended, as in etcd. Three rules make that
 * safe (etcd #7625):
 *  1. A leader lets a change into the log only when it has applied every change before it (`admitChanges`), those that
 *     its log held at its election included (`pendingConfIndex`).
 *  2. A member that stores a change therefore knows, from the same append, that the one before is committed, and the
 *     commit index is on disk no later than the change.
 *  3. A member that knows of a committed change that it has not applied does not campaign (election.ts). So a candidate
 *     that can win is one change behind at most. Neighbouring configurations differ by one voter or are joint, so that
 *     their majorities overlap.
 */
import { NO_NODE } from "../base/ids.js";
import { changed, decodeConfChange, isConfChange } from "./conf-change.js";
import { type Configuration, isJoint } from "./configuration.js";
import type { Member } from "./member.js";
import { NO_BYTES } from "./messages.js";
import { answerRead } from "./reads.js";
import { broadcastAppend, maybeCommit, maybeSendAppend } from "./replication.js";
import type { Entry } from "./types.js";

type Proposal = Pick<Entry, "type" | "data">;

/**
 * Filters proposals for the log. A configuration change that is not allowed now is replaced by an empty entry, so that
 * the proposals sent with it are still committed (as in etcd). At most one change is admitted.
 */
export function admitChanges(r: Member, proposals: readonly Proposal[]): readonly Proposal[] {
  let pending = r.pendingConfIndex > r.log.applied;
  return proposals.map((proposal) => {
    if (!isConfChange(proposal.type)) return proposal;
    const refused = changeRefusal(r, proposal, pending) !== null && !r.settings.disableConfChangeValidation;
    if (refused) return { type: "EntryNormal", data: NO_BYTES };
    pending = true;
    return proposal;
  });
}

/** Why a change may not enter the log now, or null. `pending`: another one before it is not applied yet. */
export function changeRefusal(r: Member, proposal: Proposal, pending: boolean): string | null {
  if (pending)
    return `a change of the configuration up to entry ${r.pendingConfIndex} may not be applied yet`;
  const cc = decodeConfChange(proposal);
  if ("error" in cc) return cc.error;
  const { config } = r.tracker;
  const leaves = cc.changes.length === 0;
  if (isJoint(config) && !leaves) return "the joint configuration must be left first";
  if (!isJoint(config) && leaves) return "there is no joint configuration to leave";
  const result = changed(config, cc);
  return "error" in result ? result.error : null;
}

/**
 * The configuration of `entry`, which was just applied, takes effect. A change that cannot be made is recorded as an
 * anomaly and skipped; since the configuration is a function of the log, every member skips it.
 */
export function applyChange(r: Member, entry: Pick<Entry, "type" | "data">): void {
  const cc = decodeConfChange(entry);
  const result = "error" in cc ? cc : changed(r.tracker.config, cc);
  if ("error" in result) {
    r.noteAnomaly(`a committed change of the configuration cannot be made: ${result.error}`);
    return;
  }
  switchConfiguration(r, result);
}

/** `config` is in force from now on. */
export function switchConfiguration(r: Member, config: Configuration): void {
  r.tracker.switchTo(config, r.log.lastIndex);
  if (r.state !== "StateLeader") return;
  if (!r.tracker.isVoter(r.id)) {
    // This leader is no longer a voter. It steps down now if configured to; otherwise it leads until the next election
    // and accepts no proposals.
    if (r.settings.stepDownOnRemoval) r.becomeFollower(r.term, NO_NODE);
    return;
  }
  // Fewer voters may suffice for what is in the log already (etcd 2902537).
  if (maybeCommit(r)) broadcastAppend(r);
  else for (const id of r.tracker.ids) if (id !== r.id) maybeSendAppend(r, id, false);
  // The same goes for pending reads: members that have already answered will not answer that heartbeat again.
  for (const read of r.reads.takeConfirmed(config)) answerRead(r, read);
  if (r.leadTransferee !== NO_NODE && !r.tracker.isVoter(r.leadTransferee)) r.leadTransferee = NO_NODE;
}

/**
 * The leader leaves a joint configuration automatically, once its entry is applied and no change is under way (etcd
 * bd3c759 proposed it again and again). A new leader does so once it has applied its predecessor's entries.
 */
export function leaveJointIfDue(r: Member): void {
  if (r.state !== "StateLeader" || !r.tracker.config.autoLeave) return;
  if (r.log.applied < r.pendingConfIndex || r.leadTransferee !== NO_NODE) return;
  // The entry is empty, so the bound on uncommitted bytes never refuses it.
  if (r.appendEntries([{ type: "EntryConfChangeV2", data: NO_BYTES }])) broadcastAppend(r);
}
