/**
 * Votes and acknowledgements are durable before they are sent (I12): a power cut must not undo them. Term and vote on
 * a disk never go back (I2).
 */
import type { HardState, Message } from "../../src/core/raft/types.js";
import { Violation } from "../violation.js";
import type { Disk } from "../world/disk.js";
import type { World } from "../world.js";
import { watchRaftMessages } from "./raft-messages.js";

export function watchDurability(world: World): void {
  /** The terms in a leader's log as it sent them, by the leader's term and the index. */
  const told = new Map<string, number>();
  watchRaftMessages(world, ({ id, disk }, message) => {
    const { type, term, index, logTerm, entries, reject } = message;
    if (type === "MsgApp") {
      told.set(`${term} ${index}`, logTerm);
      for (const entry of entries) told.set(`${term} ${entry.index}`, entry.term);
    }
    const there = disk.entries[index - disk.base.index - 1]?.term;
    const wanted = told.get(`${term} ${index}`) ?? there;
    if (
      type === "MsgAppResp" &&
      !reject &&
      disk.hardState.term === term &&
      there !== undefined &&
      there !== wanted
    )
      throw new Violation(
        "I12 AckDurability",
        `${id}: acknowledges ${wanted}/${index}, and has ${there}/${index}`,
      );
    const broken = brokenPromise(message, disk);
    if (broken !== null) throw new Violation("I12 AckDurability", `${id}: ${broken}`);
  });
  const stored = new Map<string, HardState>();
  const look = ({ id, hardState, isSound }: Disk): void => {
    const before = stored.get(id) ?? hardState;
    const { term, vote, commit } = hardState;
    const isSecondVote = term === before.term && before.vote !== 0 && vote !== before.vote;
    // After disk damage, the commit index has to be learnt again.
    const hasForgotten = isSound && commit < before.commit;
    if (term < before.term || isSecondVote || hasForgotten)
      throw new Violation(
        "I2 TermMonotonic",
        `${id} goes back from ${JSON.stringify(before)} to ${JSON.stringify(hardState)}`,
      );
    stored.set(id, hardState);
  };
  world.watch({ onDurable: ({ disk }) => look(disk), onStart: ({ disk }) => look(disk) });
}

function brokenPromise(m: Message, { hardState: { term, vote }, entries, base }: Disk): string | null {
  if (m.reject) return null;
  if (m.type === "MsgVoteResp" && !(term > m.term || (term === m.term && vote === m.to)))
    return `a vote for ${m.to} in term ${m.term} leaves with term ${term} and vote ${vote} on disk`;
  if (m.type !== "MsgAppResp" || m.index === 0) return null;
  if (term < m.term) return `an acknowledgement in term ${m.term} leaves with term ${term} on disk`;
  // In a later term, the acknowledged entries may legitimately have been replaced.
  const last = entries.at(-1)?.index ?? base.index;
  if (term === m.term && last < m.index)
    return `an acknowledgement of entry ${m.index} leaves with entries up to ${last} on disk`;
  return null;
}
