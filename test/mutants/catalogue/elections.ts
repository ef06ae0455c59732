/** Family A: elections, votes, terms. */
import { type Mutant, raft, witness } from "../mutant.js";

export const ELECTIONS: readonly Mutant[] = [
  {
    id: "A1",
    what: "a vote leaves before it is on disk",
    from: "liferaft; forbidden by etcd's doc.go",
    breaks: "I12 AckDurability, I3 OneVotePerTerm",
    edits: [
      raft(
        "member",
        "if (promises) {",
        'if (promises && (queued.type !== "MsgVoteResp" || queued.to === this.id)) {',
      ),
    ],
  },
  {
    id: "A2",
    what: "a new term alone is not written, so a restart goes back to an older one",
    from: "liferaft",
    breaks: "I2 TermMonotonic",
    edits: [raft("ready", "a.term === b.term && a.vote === b.vote", "a.vote === b.vote")],
  },
  {
    id: "A3",
    what: "a candidate counts answers to an earlier campaign",
    from: "Xraft #33, SandTable",
    breaks: "I1 ElectionSafety",
    edits: [
      raft(
        "step",
        "m.term !== 0 && m.term < r.term",
        'm.term !== 0 && m.term < r.term && m.type !== "MsgVoteResp"',
      ),
    ],
  },
  {
    id: "A4",
    what: "a doubled vote counts twice",
    from: "liferaft, votes.granted++",
    breaks: "I1 ElectionSafety",
    edits: [
      raft(
        "tracker",
        "if (!this.#votes.has(id))\n            this.#votes.set(id, granted);",
        "this.#votes.set(this.#votes.has(id) ? this.voters.find((other) => !this.#votes.has(other)) ?? id : id, granted);",
      ),
    ],
  },
  {
    id: "A5",
    what: "the comparison of two logs joins term and index wrongly",
    from: "liferaft; openraft a48a3282",
    breaks: "I6 LeaderCompleteness",
    edits: [
      raft(
        "log",
        "id.term > last.term || (id.term === last.term && id.index >= last.index)",
        "id.term >= last.term || id.index >= last.index",
      ),
    ],
  },
  {
    id: "A6",
    what: "the comparison of two logs looks at the length only",
    from: "skiff, _perhapsGrantVote",
    breaks: "I6 LeaderCompleteness",
    edits: [
      raft(
        "log",
        "id.term > last.term || (id.term === last.term && id.index >= last.index)",
        "id.index >= last.index",
      ),
    ],
  },
  {
    id: "A7",
    what: "a member that voted votes again when it follows nobody",
    from: "DaosRaft #70 (the guard of a vote, left out)",
    breaks: "I3 OneVotePerTerm",
    edits: [raft("election", "(r.vote === NO_NODE && r.lead === NO_NODE)", "r.lead === NO_NODE")],
  },
  {
    id: "A8",
    what: "the answer to a pre-vote carries the answerer's term and is ignored, so nobody ever stands",
    from: "etcd d4471b2, 3c7359d; raft-rs 3012d3c",
    breaks: "I17 Convergence",
    edits: [
      raft(
        "election",
        "r.send({ type, to: m.from, term: m.term });",
        "r.send({ type, to: m.from, term: asking ? r.term : m.term });",
      ),
    ],
  },
  {
    id: "A9",
    what: "the later term in a refused pre-vote is not taken over: a member that is behind retries forever",
    from: "openraft #1796",
    breaks: "I17 Convergence",
    edits: [raft("step", '(m.type === "MsgPreVoteResp" && !m.reject)', 'm.type === "MsgPreVoteResp"')],
  },
  {
    id: "A10",
    what: "an answer to a pre-vote counts in the election itself",
    from: "openraft 511f33c7 (overlapping rounds)",
    breaks: "I1 ElectionSafety",
    edits: [
      raft(
        "step-candidate",
        'if (r.state === "StatePreCandidate" && (m.reject || m.term === r.term + 1))',
        "if (m.reject || m.term >= r.term)",
      ),
    ],
  },
  {
    id: "A12",
    what: "the votes of the pre-election are kept for the election",
    from: "raft-rs #83, #84",
    breaks: "I1 ElectionSafety",
    edits: [
      raft(
        "member",
        "this.tracker.resetVotes();\n        this.tracker.resetProgress(",
        'if (this.state !== "StatePreCandidate")\n            this.tracker.resetVotes();\n        this.tracker.resetProgress(',
      ),
    ],
  },
  {
    id: "A14",
    what: "no pre-vote: a member with half a connection deposes leader after leader",
    from: "Cloudflare, 2020-11-02 (Howard and Abraham)",
    breaks: "I18 Stability",
    edits: [witness("replica/replica", "preVote: true", "preVote: false")],
  },
  {
    id: "A15",
    what: "a leader that can send and not receive keeps leading and decides nothing",
    from: "Cloudflare, 2020-11-02; TigerBeetle's liveness post",
    breaks: "I17 Convergence",
    edits: [raft("tick", "if (r.settings.checkQuorum)", "if (false)")],
  },
  {
    id: "A16",
    what: "a heartbeat of an old term is dropped silently: a member that is ahead stays stuck",
    from: "etcd, comment in raft.go and checkquorum.txt",
    breaks: "I17 Convergence",
    edits: [raft("step", "if ((checkQuorum || preVote) && (", "if (false && (")],
  },
  {
    id: "A17",
    what: "a learner, or one that was removed, stands for election",
    from: "etcd db54973; NuRaft #436",
    breaks: "I13 ConfigSafety",
    edits: [raft("member", "!this.storageStalled && this.tracker.isVoter(this.id)", "!this.storageStalled")],
  },
  {
    id: "A18",
    what: "a promoted learner that does not know it yet refuses to vote",
    from: "etcd #10998",
    breaks: "I17 Convergence",
    edits: [
      raft(
        "election",
        "r.recovering === null && free",
        "r.recovering === null && r.tracker.isVoter(r.id) && free",
      ),
    ],
  },
  {
    id: "A19",
    what: "a candidate's own vote does not count: one member down, and nobody is elected",
    from: "openraft 86e2ccd0 (a single voter could not elect itself)",
    breaks: "I17 Convergence",
    edits: [
      raft(
        "step-candidate",
        "r.tracker.recordVote(m.from, !m.reject);",
        "if (m.from !== r.id)\n        r.tracker.recordVote(m.from, !m.reject);",
      ),
    ],
  },
  {
    id: "A21",
    what: "all members draw the same election timeout, so votes split",
    from: "hashicorp #50; openraft 5e15946d",
    breaks: "I17 Convergence",
    edits: [
      raft("member", "return electionTick + nextBelow(this.#random, electionTick);", "return electionTick;"),
      raft("member", "electionTick + nextBelow(this.#random, half)", "electionTick"),
    ],
  },
  {
    id: "A22",
    what: "reads reset the timer by which a leader checks its quorum",
    from: "hashicorp bfc1fc9 (VerifyLeader reset it)",
    breaks: "I17 NoDeafLeader",
    edits: [
      raft("reads", "r.reads.add(read, r.id);", "r.electionElapsed = 0;\n    r.reads.add(read, r.id);"),
    ],
  },
  {
    id: "A24",
    what: "a leader that hands over takes proposals for ever after when its successor does not",
    from: "hashicorp #581; etcd 8b0d0e9 (the other way round)",
    breaks: "I17 Convergence",
    edits: [raft("tick", "r.leadTransferee = NO_NODE;\n", ";\n")],
  },
  {
    id: "A27",
    what: "a member that has no vote left in this term refuses the leader of that term",
    from: "Raft, figure 2 (a vote is no bond)",
    breaks: "I17 Convergence",
    edits: [
      raft(
        "step-follower",
        "if (r.lead !== NO_NODE && r.lead !== m.from) {",
        "if ((r.lead !== NO_NODE && r.lead !== m.from) || (r.vote !== NO_NODE && r.vote !== m.from)) {",
      ),
    ],
  },
];
