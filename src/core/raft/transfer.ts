/**
 * Leadership transfer (dissertation, section 3.10).
 *
 * The leader stops accepting proposals, brings the transferee up to date, and asks it to campaign at once; that
 * campaign overrides stickiness, since the leader requested it. The attempt ends with the leadership, or after an
 * election timeout, after which proposals are accepted again (tick.ts).
 */
import { NO_NODE, type NodeId } from "../base/ids.js";
import type { Member } from "./member.js";
import type { Progress } from "./progress.js";
import { sendAppend } from "./replication.js";

/** Begins to hand over to `to`; ignored for learners, and for members that lost durable log. */
export function startTransfer(r: Member, to: NodeId, progress: Progress): void {
  if (progress.isLearner || progress.recovering || r.leadTransferee === to) return;
  r.leadTransferee = NO_NODE;
  if (to === r.id) return;
  r.electionElapsed = 0;
  r.leadTransferee = to;
  if (progress.match === r.log.lastIndex) sendTimeoutNow(r);
  else sendAppend(r, to);
}

/** The request may have been lost: with `repeatTransfer` it is sent again with each heartbeat of the attempt. */
export function repeatTransfer(r: Member): void {
  const progress = r.leadTransferee === NO_NODE ? undefined : r.tracker.progress(r.leadTransferee);
  if (progress?.match === r.log.lastIndex) sendTimeoutNow(r);
}

/**
 * For a leader whose storage does not answer: hands over to the most complete of the voters that do answer, since they
 * have written what this leader sent. When none answers it keeps leading: nobody else would do better.
 */
export function transferToMostComplete(r: Member): void {
  if (r.leadTransferee !== NO_NODE) return;
  const candidates = r.tracker.voters.flatMap((id) => {
    const progress = r.tracker.progress(id);
    const fit = progress !== undefined && (progress.recentActive || progress.formerlyActive);
    return fit && id !== r.id && !progress.recovering ? [{ id, progress }] : [];
  });
  const best = candidates.sort((a, b) => b.progress.match - a.progress.match || a.id - b.id)[0];
  if (best !== undefined) startTransfer(r, best.id, best.progress);
}

/** Asks the transferee to campaign. */
export function sendTimeoutNow(r: Member): void {
  r.lease?.handOver();
  r.send({ type: "MsgTimeoutNow", to: r.leadTransferee });
}
