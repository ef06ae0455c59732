/**
 * Merges the Raft messages produced by one batch of inputs, so that fewer messages carry the same information.
 *
 * Raft answers each proposal with an append to each peer, and each append with an acknowledgement. Consecutive appends
 * become one append, and the highest acknowledgement covers those before it. The order per receiver is preserved, and
 * nothing is merged across a message of another kind.
 */
import { logIndex } from "../../base/ids.js";
import type { Message } from "../../raft/types.js";

/** Merges each run of appends to one peer into one append with at most `maxBytes` of data. */
export function mergeAppends(messages: readonly Message[], maxBytes: number): readonly Message[] {
  return merged(messages, (before, after) => {
    if (before.type !== "MsgApp" || after.type !== "MsgApp" || before.term !== after.term) return null;
    const last = before.entries.at(-1) ?? { index: before.index, term: before.logTerm };
    if (last.index !== after.index || last.term !== after.logTerm) return null;
    if (dataBytes(before) + dataBytes(after) > maxBytes) return null;
    const commit = logIndex(Math.max(before.commit, after.commit));
    return { ...before, commit, entries: [...before.entries, ...after.entries] };
  });
}

/** Replaces each run of acknowledgements to one member with the highest of them. */
export function mergeAcknowledgements(messages: readonly Message[]): readonly Message[] {
  return merged(messages, (before, after) => {
    if (before.type !== "MsgAppResp" || after.type !== "MsgAppResp") return null;
    if (before.reject || after.reject || before.term !== after.term) return null;
    return before.recovering === after.recovering && before.index <= after.index ? after : null;
  });
}

/** Tries to merge each message with the previous one to the same receiver. `merge` returns null to keep both. */
function merged(
  messages: readonly Message[],
  merge: (before: Message, after: Message) => Message | null,
): readonly Message[] {
  if (messages.length < 2) return messages;
  const out: Message[] = [];
  const lastTo = new Map<number, number>();
  for (const message of messages) {
    const at = lastTo.get(message.to);
    const before = at === undefined ? undefined : out[at];
    const one = before === undefined ? null : merge(before, message);
    if (at !== undefined && one !== null) out[at] = one;
    else lastTo.set(message.to, out.push(message) - 1);
  }
  return out;
}

function dataBytes(message: Message): number {
  let bytes = 0;
  for (const entry of message.entries) bytes += entry.data.length;
  return bytes;
}
