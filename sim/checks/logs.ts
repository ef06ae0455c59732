/**
 * The replicated log, as seen by an observer of every disk that forgets nothing: entries with the same term and index
 * are identical and have the same predecessor (I5); every applied entry was on the disks of a majority (I8), of both
 * halves in a joint configuration; and every later leader has it (I6).
 *
 * Majorities are counted here rather than with the core's own code, which is under test.
 */
import { logIndex } from "../../src/core/base/ids.js";
import type { Entry } from "../../src/core/raft/types.js";
import { Violation } from "../violation.js";
import type { Disk } from "../world/disk.js";
import { leads, type Process, type World } from "../world.js";
import { isSentByLeader, watchRaftMessages } from "./raft-messages.js";

interface Known {
  readonly entry: Entry;
  readonly termBefore: number | undefined;
  /** The nodes that had it on disk. */
  readonly holders: Set<number>;
}

interface Voters {
  readonly voters: readonly number[];
  readonly votersOutgoing: readonly number[];
}

function isSameVote(one: Voters, other: Voters): boolean {
  return (
    one.voters.join() === other.voters.join() && one.votersOutgoing.join() === other.votersOutgoing.join()
  );
}

export function watchLogs(world: World): void {
  const known = new Map<string, Known>();
  /** The same, by index. */
  const places: Known[][] = [];
  /** By node: the index up to which its snapshot covers the log. */
  const covered = new Map<number, number>();
  /** The furthest entry that is applied anywhere, and the latest term of a leader at that moment. */
  let decided = { index: 0, term: 0, ledBy: 0 };
  let voters: Voters | null = null;
  let latestLead = 0;
  /** Who led, by term. */
  const ledIn = new Map<number, Process>();
  /** The voters that each witness used after its last step. */
  const counted = new Map<Process, Voters>();
  /** A leader's earlier voters, and the index it committed with them: that commit may still be in flight. */
  const former = new Map<Process, readonly { readonly by: Voters; readonly upTo: number }[]>();

  /**
   * By disk: the node IDs it has had. A witness replaced under its own name keeps its entries, and may have
   * acknowledged them under its previous node ID.
   */
  const nodesOf = new Map<string, Set<number>>();

  const store = ({ disk }: Process, entries: readonly Entry[]): void => {
    const nodes = nodesOf.get(disk.id) ?? new Set();
    nodesOf.set(disk.id, nodes.add(disk.adopted?.node ?? 0));
    for (const node of nodes) covered.set(node, Math.max(covered.get(node) ?? 0, disk.snapshotIndex));
    // Two writes may finish together; if the second overwrote the first, the first one's predecessor is unknown.
    const [first] = entries;
    const isThere = first !== undefined && termAt(disk, first.index) === first.term;
    let termBefore = isThere ? termAt(disk, first.index - 1) : undefined;
    // A node that has overwritten an entry no longer holds it.
    if (first !== undefined && disk.isSound)
      for (const one of places.slice(first.index).flat())
        if (termAt(disk, one.entry.index) !== one.entry.term)
          for (const node of nodes) one.holders.delete(node);
    for (const entry of entries) {
      const place = `${entry.term}/${entry.index}`;
      const one = known.get(place) ?? { entry, termBefore, holders: new Set() };
      if (!known.has(place)) places[entry.index] = [...(places[entry.index] ?? []), one];
      known.set(place, one);
      for (const node of nodes) one.holders.add(node);
      if (!isSame(one.entry, entry) || (one.termBefore ?? termBefore) !== (termBefore ?? one.termBefore))
        throw new Violation(
          "I5 LogMatching",
          `two entries ${place}: after terms ${one.termBefore} and ${termBefore}`,
        );
      termBefore = entry.term;
    }
  };

  const isOnMajority = (half: readonly number[], { holders }: Known, index: number): boolean => {
    const count = half.filter((node) => holders.has(node) || (covered.get(node) ?? 0) >= index).length;
    return half.length === 0 || count * 2 > half.length;
  };

  world.watch({
    onDurable: (process, { entries }) => store(process, entries),
    onStart: (process) => store(process, process.disk.entries),
    onState: (process) => {
      const { id, witness } = process;
      if (witness === null) return;
      const now: Voters = witness.context.raft.configuration;
      const before = counted.get(process) ?? now;
      counted.set(process, now);
      if (!isSameVote(before, now) && leads(process)) {
        const open = (former.get(process) ?? []).filter(({ upTo }) => upTo > decided.index);
        former.set(process, [...open, { by: before, upTo: witness.context.raft.status().commit }]);
      }
      if (witness.state.appliedIndex <= decided.index) return;
      const { appliedIndex: index, appliedTerm: term } = witness.state;
      const entry = known.get(`${term}/${index}`);
      const leaders = [...ledIn].flatMap(([at, by]) => {
        const late = (former.get(by) ?? []).filter(({ upTo }) => upTo >= index).map((one) => one.by);
        return at >= term ? [counted.get(by) ?? now, ...late] : [];
      });
      // The entry may itself change the voters, or was committed before such a change was applied: everywhere, or by a
      // leader elected with it in its log. It is at most one change behind, and majorities of adjacent configurations
      // overlap.
      const isDecided = [voters ?? now, now, before, ...leaders].some(
        (by) =>
          entry !== undefined &&
          isOnMajority(by.voters, entry, index) &&
          isOnMajority(by.votersOutgoing, entry, index),
      );
      if (!isDecided)
        throw new Violation(
          "I8 CommittedOnQuorum",
          `${id} applied ${term}/${index}, which is on the disks of ${[...(entry?.holders ?? [])]} of ${JSON.stringify(now)}`,
        );
      decided = { index, term, ledBy: latestLead };
      voters = now;
    },
  });

  watchRaftMessages(world, (process, message) => {
    if (!isSentByLeader(message) || message.term <= latestLead) return;
    latestLead = message.term;
    ledIn.set(message.term, process);
    const { index, term } = decided;
    if (message.term > decided.ledBy && index > 0 && !holds(process, index, term))
      throw new Violation(
        "I6 LeaderCompleteness",
        `${process.id} leads in term ${message.term} without ${term}/${index}, which is applied elsewhere`,
      );
  });
}

/** Whether a witness's log has the entry, including pending writes; for a dead witness, only what it wrote. */
function holds({ writer, disk }: Process, index: number, term: number): boolean {
  if (writer === null) return disk.snapshotIndex >= index || termAt(disk, index) === term;
  return writer.holdsFrom > index || writer.termAt(logIndex(index)) === term;
}

function termAt({ base, entries }: Disk, index: number): number | undefined {
  return index === base.index ? base.term : entries[index - base.index - 1]?.term;
}

function isSame(a: Entry, b: Entry): boolean {
  if (a === b || a.data === b.data) return a.type === b.type;
  return (
    a.type === b.type && a.data.length === b.data.length && a.data.every((byte, i) => byte === b.data[i])
  );
}
