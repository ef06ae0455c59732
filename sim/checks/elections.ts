/**
 * One leader per term (I1), elected by a majority, and one vote per member and term (I3), across all crashes: a member
 * that forgot its vote is held to what it sent earlier. A campaign counts as a vote for oneself. No member votes for a
 * candidate whose log is behind its own (I6).
 */
import type { RawNode } from "../../src/core/raft/raft.js";
import type { ConfState, Message } from "../../src/core/raft/types.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";
import { isSentByLeader, watchRaftMessages } from "./raft-messages.js";

export function watchElections(world: World): void {
  const leaders = new Map<number, number>();
  /** By term and member: the candidate voted for. */
  const votes = new Map<string, number>();
  /** By term and candidate: the end of the log that it claimed. */
  const campaigns = new Map<string, Pick<Message, "index" | "logTerm">>();
  /** Where a witness's log ended before it processed the last vote request. */
  const ends = new Map<Process, End>();

  const vote = (term: number, by: number, to: number): void => {
    const key = `${term} ${by}`;
    const before = votes.get(key) ?? to;
    if (before !== to)
      throw new Violation("I3 OneVotePerTerm", `node ${by} votes for ${before} and ${to} in term ${term}`);
    votes.set(key, to);
  };

  const elected = ({ witness }: Process, term: number, leader: number): void => {
    if (witness === null) return;
    const { voters, votersOutgoing }: ConfState = witness.context.raft.configuration;
    for (const half of [voters, votersOutgoing]) {
      const by = half.filter((node) => votes.get(`${term} ${node}`) === leader);
      if (half.length > 0 && by.length * 2 <= half.length)
        throw new Violation(
          "I1 ElectedByMajority",
          `node ${leader} leads in term ${term} by the votes of [${by}] of [${half}]`,
        );
    }
  };

  watchRaftMessages(world, (process, message) => {
    const { type, term, from, to, reject, index, logTerm } = message;
    if (type === "MsgVote") {
      vote(term, from, from);
      campaigns.set(`${term} ${from}`, { index, logTerm });
    }
    if (type === "MsgVoteResp" && !reject) vote(term, from, to);
    if (!isSentByLeader(message)) return;
    const leader = leaders.get(term);
    if (leader !== undefined && leader !== from)
      throw new Violation("I1 ElectionSafety", `nodes ${leader} and ${from} both lead in term ${term}`);
    if (leader !== undefined) return;
    leaders.set(term, from);
    elected(process, term, from);
  });

  world.watch({
    onInput: (process, input) => {
      if (
        input.kind !== "message" ||
        input.message.kind !== "raft" ||
        input.message.message.type !== "MsgVote"
      )
        return;
      const end = endOf(process);
      if (end !== null) ends.set(process, end);
    },
    onEffect: (process, effect) => {
      if (effect.kind !== "persist") return;
      const { id } = process;
      for (const { message } of effect.release) {
        if (message.kind !== "raft" || message.message.type !== "MsgVoteResp" || message.message.reject)
          continue;
        const { term, to } = message.message;
        const candidate = campaigns.get(`${term} ${to}`);
        // In one step it may have voted and then accepted entries from that candidate.
        const mine = [ends.get(process) ?? null, endOf(process)];
        const isBehind = (end: End | null): boolean =>
          end !== null &&
          candidate !== undefined &&
          (candidate.logTerm < end.term || (candidate.logTerm === end.term && candidate.index < end.index));
        if (!mine.every(isBehind)) continue;
        throw new Violation(
          "I6 NoVoteForTheBehind",
          `${id}, whose log ends at ${mine[0]?.term}/${mine[0]?.index}, votes for node ${to}, whose log ends at ${candidate?.logTerm}/${candidate?.index}`,
        );
      }
    },
  });
}

interface End {
  readonly term: number;
  readonly index: number;
}

function endOf({ witness }: Process): End | null {
  // Before it has read its disk it has no log.
  const replica = witness?.context.replica ?? null;
  if (replica === null) return null;
  const { node }: { readonly node: RawNode } = replica;
  const { lastIndex: index } = node.status();
  return { term: node.termAt(index), index };
}
