/**
 * Detects messages that no correct member could have sent, so that they are rejected before any processing.
 *
 * Raft never throws on network input. So everything the other files assume is checked here, once: integers are in
 * range, entries are in sequence, and terms never decrease.
 */
import { isCount, NO_NODE } from "../base/ids.js";
import { errorIn, fromConfState } from "./configuration.js";
import type { Message, MessageType } from "./types.js";

/** Message types that belong to a term, and so may not carry term 0 when they come from another member. */
const TYPES_WITH_TERM: ReadonlySet<MessageType> = new Set([
  "MsgApp",
  "MsgAppResp",
  "MsgVote",
  "MsgVoteResp",
  "MsgPreVote",
  "MsgPreVoteResp",
  "MsgHeartbeat",
  "MsgHeartbeatResp",
  "MsgSnap",
  "MsgTimeoutNow",
]);

/**
 * With an election each millisecond it takes 8,900 years to get here. A larger term comes from a broken or foreign
 * sender; once adopted, no member could ever leave it.
 */
const MAX_TERM = 2 ** 48;

/**
 * Says why no correct member could have sent this message, or null. Proposals carry entries without term
 * and index; everything else that carries entries carries a run of the log.
 */
export function malformed(m: Message): string | null {
  const counts = [m.from, m.to, m.term, m.logTerm, m.index, m.commit, m.vote, m.rejectHint];
  if (!counts.every(isCount))
    return `${m.type} from ${m.from}: a number is not a count (${counts.join(", ")})`;
  if (m.from === NO_NODE) return `${m.type} has no sender`;
  if (m.term > MAX_TERM || m.index > MAX_TERM)
    return `${m.type} from ${m.from}: term ${m.term} or index ${m.index} is implausibly large`;
  if (TYPES_WITH_TERM.has(m.type) && m.term === 0) return `${m.type} from ${m.from} has no term`;
  if (m.type === "MsgProp") return m.entries.length === 0 ? `MsgProp from ${m.from} proposes nothing` : null;
  if (m.type === "MsgApp") return malformedRun(m);
  if (m.type === "MsgSnap") return malformedSnapshot(m);
  return null;
}

function malformedRun(m: Message): string | null {
  let index: number = m.index;
  let last: number = m.logTerm;
  for (const entry of m.entries) {
    if (entry.index !== index + 1 || !isCount(entry.index))
      return `MsgApp from ${m.from}: entry ${entry.index} after ${index}`;
    if (!isCount(entry.term) || entry.term === 0 || entry.term < last || entry.term > m.term)
      return `MsgApp from ${m.from}: entry ${entry.index} has term ${entry.term}, not in [${last}, ${m.term}]`;
    index = entry.index;
    last = entry.term;
  }
  return null;
}

function malformedSnapshot(m: Message): string | null {
  const { snapshot } = m;
  if (snapshot === null) return `MsgSnap from ${m.from} carries no snapshot`;
  const { index, term: at } = snapshot;
  if (!isCount(index) || !isCount(at) || index === 0 || index > MAX_TERM || at === 0 || at > m.term)
    return `MsgSnap from ${m.from}: index ${index}, term ${at} of a leader of term ${m.term}`;
  const configuration = fromConfState(snapshot.confState);
  const error = errorIn(configuration);
  if (error !== null) return `MsgSnap from ${m.from}: ${error}`;
  return configuration.incoming.length === 0 ? `MsgSnap from ${m.from} names no voters` : null;
}
