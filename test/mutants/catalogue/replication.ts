/** Family B: replication and commit, and what clients are told of it. */
import { type Mutant, raft, stateMachine, witness } from "../mutant.js";

export const REPLICATION: readonly Mutant[] = [
  {
    id: "B1",
    what: "an entry of an earlier term is committed by counting copies",
    from: "LogCabin #44; PySyncObj #169; liferaft",
    breaks: "I10 CommitsOwnTerm, I6 LeaderCompleteness",
    edits: [raft("replication", " || r.log.term(index) !== r.term", "")],
  },
  {
    id: "B2",
    what: "the commit rule stops at the first entry of an earlier term and never moves again",
    from: "RaftOS #30",
    breaks: "I17 Convergence",
    edits: [
      raft("replication", "r.log.term(index) !== r.term", "r.log.term(r.log.committed + 1) !== r.term"),
    ],
  },
  {
    id: "B3",
    what: "a follower takes the leader's commit index past what the append verified",
    from: "etcd b927fa8; NuRaft #57; skiff",
    breaks: "I7 StateMachineSafety",
    edits: [raft("log", "Math.min(commit, lastIndex)", "Math.min(commit, this.lastIndex)")],
  },
  {
    id: "B4",
    what: "a heartbeat carries the commit index past what the peer acknowledged",
    from: "etcd, comment of sendHeartbeat",
    breaks: "I7 StateMachineSafety",
    edits: [raft("replication", "Math.min(progress.match, r.log.committed)", "r.log.committed")],
  },
  {
    id: "B5",
    what: "a late message takes the commit index back",
    from: "PySyncObj #166; etcd 8ecce32",
    breaks: "I9 Order",
    edits: [raft("log", "if (index <= this.#committed)\n            return;", "")],
  },
  {
    id: "B6",
    what: "a late acknowledgement takes the match index back",
    from: "RaftOS #25; PySyncObj #167",
    breaks: "I11 MatchMonotonic",
    edits: [raft("progress", "if (index <= this.match)", "if (index === this.match)")],
  },
  {
    id: "B7",
    what: "the next index is not kept past the match index after a success",
    from: "PySyncObj #167; WRaft #7; etcd raft #149",
    breaks: "I11 MatchMonotonic",
    edits: [raft("progress", "Math.max(this.next, index + 1)", "Math.max(this.next, index)")],
  },
  {
    id: "B8",
    what: "a late append cuts off what was acknowledged after it",
    from: "willemt/raft #37; RaftOS #26; openraft 9540c904",
    breaks: "I8 CommittedOnQuorum",
    edits: [raft("log", "entries.findIndex((entry) => !this.matches(entry))", "entries.length > 0 ? 0 : -1")],
  },
  {
    id: "B11",
    what: "a leader counts its own copy before its disk has it",
    from: "etcd #14370",
    breaks: "I8 CommittedOnQuorum",
    edits: [
      raft(
        "member",
        "this.sendAppResp({ to: this.id, index: this.log.lastIndex });",
        "this.tracker.progress(this.id)?.maybeUpdate(this.log.lastIndex);",
      ),
    ],
  },
  {
    id: "B12",
    what: "the end of a write marks entries durable that were overwritten since",
    from: "etcd ee0757a, the ABA race",
    breaks: "I12 AckDurability",
    edits: [
      raft("unstable", "if (this.at(index)?.term !== term)", "if (this.at(index) === undefined)"),
      raft(
        "step",
        "m.term !== 0 && m.term < r.term",
        'm.term !== 0 && m.term < r.term && m.type !== "MsgStorageAppendResp"',
      ),
    ],
  },
  {
    id: "B13",
    what: "the end of one write is taken for the end of all that were handed over",
    from: "openraft #1960 (completions out of order)",
    breaks: "I8 CommittedOnQuorum",
    edits: [
      witness(
        "replica/replica",
        "for (const response of waiting.responses)",
        "for (const response of [waiting, ...this.#waiting.values()].flatMap(({ responses }) => responses))",
      ),
    ],
  },
  {
    id: "B15",
    what: "the quorum that commits is one too small",
    from: "hashicorp 163a55f; openraft d60f1e85; NuRaft #564",
    breaks: "I8 CommittedOnQuorum",
    edits: [raft("quorum", "(Math.floor(indexes.length / 2) + 1)", "Math.floor(indexes.length / 2)")],
  },
  {
    id: "B16",
    what: "the quorum's index is picked from an unsorted list",
    from: "openraft #1802",
    breaks: "I8 CommittedOnQuorum",
    edits: [raft("quorum", "acked(id) ?? 0).sort((a, b) => a - b)", "acked(id) ?? 0)")],
  },
  {
    id: "B20",
    what: "a refused append does not take the leader back to where the logs agree",
    from: "openraft 6d53aa12 (live lock while probing)",
    breaks: "I17 Convergence",
    edits: [raft("progress", "Math.max(Math.min(rejected, hint + 1), this.match + 1)", "rejected + 1")],
  },
  {
    id: "B21",
    what: "a probe that was lost is never repeated: the follower gets nothing any more",
    from: "etcd e419ba5 (flow control that is not reset)",
    breaks: "I17 Convergence",
    edits: [
      raft("step-leader", "progress.flowPaused = false;\n    if (progress.match", "if (progress.match"),
    ],
  },
  {
    id: "B22",
    what: "what was applied still counts against the bound on what is not: proposals are refused for ever",
    from: "etcd a370b6f",
    breaks: "I17 Convergence",
    edits: [
      raft("step", "r.uncommittedBytes - payloadsSize(m.entries)", "r.uncommittedBytes"),
      witness(
        "replica/replica",
        "const MAX_UNCOMMITTED = 4 * 1024 * 1024;",
        "const MAX_UNCOMMITTED = 16 * 1024;",
      ),
    ],
  },
  {
    id: "B25",
    what: "heartbeats carry no news of commits: an idle follower stays behind",
    from: "etcd d7cb333, lagging_commit.txt",
    breaks: "I17 Convergence",
    edits: [raft("replication", "Math.min(progress.match, r.log.committed)", "0")],
  },
  {
    id: "B26",
    what: "clients that wait are never answered when their leader steps down",
    from: "openraft 43dd8b6f, #1761",
    breaks: "I19 Resources",
    edits: [
      witness(
        "requests/pending-requests",
        'this.answer(id, origin, refuse("unknown_outcome", message, leader));',
        "void [id, origin, message];",
      ),
    ],
  },
  {
    id: "B27",
    what: "a client is told that nothing was done when nobody knows",
    from: "redisraft #23",
    breaks: "I14 ClientHistory",
    edits: [
      witness(
        "requests/pending-requests",
        'this.answer(id, origin, refuse("unknown_outcome", message, leader));',
        'this.answer(id, origin, refuse("not_leader", message, leader));',
      ),
    ],
  },
  {
    id: "B28",
    what: "a write that is asked again is applied again",
    from: "redisraft #52",
    breaks: "I14 ClientHistory",
    edits: [
      stateMachine(
        "sessions",
        "if (key.sequence === known.sequence)\n        return known.outcome;",
        "if (key.sequence === known.sequence)\n        return null;",
      ),
    ],
  },
  {
    id: "B29",
    what: "the array of entries that was handed out is changed afterwards",
    from: "etcd 98887d7",
    breaks: "I5 LogMatching",
    edits: [
      raft(
        "unstable",
        "return this.#entries.slice(this.#offsetInProgress - this.#offset);",
        "return this.#offsetInProgress === this.#offset ? this.#entries : this.#entries.slice(this.#offsetInProgress - this.#offset);",
      ),
      raft(
        "unstable",
        "this.#entries = [...this.#entries.slice(0, from - this.#offset), ...entries];",
        "this.#entries.splice(from - this.#offset, Number.POSITIVE_INFINITY, ...entries);",
      ),
    ],
  },
  {
    id: "B31",
    what: "the part of the log that is kept in memory is not cut when the log is",
    from: "openraft 8cd24ba0; hashicorp #460",
    breaks: "I5 LogMatching",
    edits: [raft("log", "if (kept < this.#stable.length)", "if (kept < 0)")],
  },
  {
    id: "B33",
    what: "an append from before the commit index is dropped in silence instead of acknowledged",
    from: "etcd 8e6b989",
    breaks: "I17 Convergence",
    edits: [raft("step-follower", "r.sendAppResp({ to: m.from, index: committed });", "void committed;")],
  },
  {
    id: "B35",
    what: "a leader takes over a later term and goes on leading",
    from: "NuRaft #294",
    breaks: "I1 ElectionSafety",
    edits: [
      raft(
        "step",
        "r.becomeFollower(m.term, fromLeader ? m.from : NO_NODE);",
        'if (r.state === "StateLeader") { r.term = m.term; r.vote = NO_NODE; } else r.becomeFollower(m.term, fromLeader ? m.from : NO_NODE);',
      ),
    ],
  },
  {
    id: "B36",
    what: "an acknowledgement of an earlier leadership counts in this one",
    from: "MongoDB SERVER-22136; openraft cecb5de8",
    breaks: "I8 CommittedOnQuorum",
    edits: [
      raft(
        "step",
        "m.term !== 0 && m.term < r.term",
        'm.term !== 0 && m.term < r.term && m.type !== "MsgAppResp"',
      ),
    ],
  },
  {
    id: "B37",
    what: "a leader does not begin its term with an entry of its own, so older ones are never committed",
    from: "Raft, section 8",
    breaks: "I17 Convergence",
    edits: [
      raft(
        "step-candidate",
        'const accepted = r.appendEntries([{ type: "EntryNormal", data: NO_BYTES }]);',
        "const accepted = true;",
      ),
    ],
  },
  {
    id: "B38",
    what: "an append is taken although the preceding entry differs",
    from: "Raft, figure 2 (the consistency check, left out)",
    breaks: "I5 LogMatching",
    edits: [raft("log", "if (!this.matches(previous))", "if (previous.index > this.lastIndex)")],
  },
  {
    id: "B39",
    what: "an entry is applied before it is committed",
    from: "Raft, figure 3",
    breaks: "I7 StateMachineSafety",
    edits: [
      raft(
        "log",
        "logIndex(Math.min(this.#committed, this.#unstable.offset - 1))",
        "logIndex(this.#unstable.offset - 1)",
      ),
    ],
  },
];
