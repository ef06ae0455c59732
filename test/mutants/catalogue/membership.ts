/** Family C: changes of the members. */
import { type Mutant, raft, stateMachine, witness } from "../mutant.js";

export const MEMBERSHIP: readonly Mutant[] = [
  {
    id: "C1",
    what: "a new leader lets a change in before it has applied those in its log",
    from: "raft-dev 2015 (erratum of the dissertation); NuRaft #67; hashicorp, braft, axon",
    breaks: "I13 ConfigSafety",
    edits: [raft("member", "this.pendingConfIndex = this.log.lastIndex;\n", "\n")],
  },
  {
    id: "C2",
    what: "a member campaigns with a change of the members committed and not applied",
    from: "etcd #7625, e6ce296",
    breaks: "I13 ConfigSafety",
    edits: [raft("election", "if (r.log.hasUnappliedConfChange)\n        return;", "")],
  },
  {
    id: "C3",
    what: "a second change of the members is let in before the first is committed",
    from: "etcd bd3c759",
    breaks: "I13 ConfigSafety",
    edits: [
      raft("raft", "const pending = r.pendingConfIndex > r.log.applied;", "const pending = false;"),
      raft("membership", "let pending = r.pendingConfIndex > r.log.applied;", "let pending = false;"),
      witness(
        "replica/replica",
        "return this.#confState.votersOutgoing.length > 0 || this.node.hasPendingChange;",
        "return false;",
      ),
    ],
  },
  {
    id: "C4",
    what: "a snapshot forgets that the configuration was joint",
    from: "etcd e515a67, #12631",
    breaks: "I13 ConfigSafety",
    edits: [
      raft(
        "snapshot",
        "const configuration = fromConfState(snapshot.confState);",
        "const configuration = fromConfState({ ...snapshot.confState, votersOutgoing: [], learnersNext: [], autoLeave: false });",
      ),
    ],
  },
  {
    id: "C5",
    what: "a joint configuration commits by its new half alone",
    from: "openraft 6c0ccaf3",
    breaks: "I8 CommittedOnQuorum",
    edits: [
      raft(
        "quorum",
        "Math.min(majorityCommitted(config.incoming, acked), majorityCommitted(config.outgoing, acked))",
        "majorityCommitted(config.incoming, acked)",
      ),
    ],
  },
  {
    id: "C5b",
    what: "a joint configuration elects by its new half alone",
    from: "etcd a424e5b; openraft 6c0ccaf3",
    breaks: "I13 ConfigSafety",
    edits: [
      raft("quorum", "const outgoing = majorityVote(config.outgoing, votes);", "const outgoing = incoming;"),
    ],
  },
  {
    id: "C6",
    what: "nobody leaves a joint configuration",
    from: "etcd 8fda0c0 (not driven by a new leader)",
    breaks: "I17 Convergence",
    edits: [raft("membership", "if (r.log.applied < r.pendingConfIndex || ", "if (true || ")],
  },
  {
    id: "C10",
    what: "a witness that lost its disk comes back under its old number and votes again",
    from: "RethinkDB #5289, by Jepsen; etcd #20269",
    breaks: "I3 OneVotePerTerm, I6 LeaderCompleteness",
    edits: [
      witness(
        "replica/roster",
        "if (claimed.disk !== null && claimed.disk !== disk && !isOutdated) {",
        "if (false) {",
      ),
      witness(
        "replica/roster",
        "return member !== null && (member.disk === null || member.disk === disk);",
        "return member !== null;",
      ),
    ],
  },
  {
    id: "C12",
    what: "a snapshot leaves the configuration as it was",
    from: "NuRaft #566; openraft 447dc11c, #1808",
    breaks: "I13 ConfigSafety",
    edits: [raft("snapshot", "switchConfiguration(r, configuration);", "void configuration;")],
  },
  {
    id: "C13",
    what: "a learner is a voter after a restart from a snapshot",
    from: "openraft 39690593",
    breaks: "I13 ConfigSafety",
    edits: [
      raft(
        "settings",
        "const restored = fromConfState(confState);",
        "const restored = fromConfState({ ...confState, voters: [...confState.voters, ...confState.learners], learners: [] });",
      ),
    ],
  },
  {
    id: "C14",
    what: "learners get no entries",
    from: "openraft 2896b98e",
    breaks: "I17 Convergence",
    edits: [
      raft(
        "replication",
        "if (progress === undefined || progress.paused)",
        "if (progress === undefined || progress.paused || progress.isLearner)",
      ),
    ],
  },
  {
    id: "C15",
    what: "a learner counts in the quorum that commits",
    from: "openraft d882e743, a10d9906",
    breaks: "I8 CommittedOnQuorum",
    edits: [
      raft(
        "tracker",
        "jointCommitted(this.#config,",
        "jointCommitted({ ...this.#config, incoming: [...this.#config.incoming, ...this.#config.learners] },",
      ),
    ],
  },
  {
    id: "C17",
    what: "a change that the state refused is made all the same",
    from: "openraft 5215bf14; etcd 5eb0a8c (the other way round)",
    breaks: "I13 ConfigSafety",
    edits: [
      witness(
        "replica/replica",
        "if (change !== null && commands[0]?.accepted === true)",
        "if (change !== null)",
      ),
    ],
  },
  {
    id: "C18",
    what: "a message from a member that was removed stops the one that gets it",
    from: "etcd, 'cannot step as peer not found'",
    breaks: "I20 NoThrow",
    edits: [
      raft("step", 'return "peer_not_found";', 'throw new Error("raft: cannot step as peer not found");'),
    ],
  },
  {
    id: "C19",
    what: "two voters may be exchanged without a joint configuration",
    from: "dissertation, section 4.3",
    breaks: "I13 ConfigSafety",
    edits: [
      raft(
        "conf-change",
        'const joint = cc.transition !== "ConfChangeTransitionAuto" || cc.changes.length > 1;',
        'const joint = cc.transition !== "ConfChangeTransitionAuto";',
      ),
      raft("configuration", "if (moved > 1)", "if (false)"),
    ],
  },
  {
    id: "C21",
    what: "a replacement votes before it has caught up",
    from: "dissertation, section 4.2.1",
    breaks: "I17 Convergence",
    edits: [
      stateMachine(
        "validate-members",
        'progress.state === "StateReplicate" &&\n        !progress.recovering &&\n        progress.match > 0 &&\n        lastIndex - progress.match <= CAUGHT_UP_LAG',
        "true",
      ),
    ],
  },
  {
    id: "C22",
    what: "what a replaced witness has not written yet counts as written under its new number",
    from: "own, found by a second reader",
    breaks: "I12 AckDurability",
    edits: [
      witness("witness", "if (raft.renames(message))\n            this.#settle(raft);", ""),
      witness("replica/replica", "assert(!this.node.hasReady(),", "assert(true,"),
    ],
  },
  {
    id: "C23",
    what: "a snapshot carries the first members, whoever came and went since",
    from: "a second reader's",
    breaks: "I13 ConfigOfLog",
    edits: [
      witness(
        "replica/replica",
        "const snapshot = { index, term, confState: this.#confState, data: this.state };",
        "const first = this.#options.document.map((_, i) => i + 1);\n        const snapshot = { index, term, confState: { ...this.#confState, voters: first, learners: [] }, data: this.state };",
      ),
    ],
  },
  {
    id: "C24",
    what: "a node id is given again",
    from: "own",
    breaks: "I13 ConfigSafety",
    edits: [stateMachine("apply-members", "nextNode: nodeId(node + 1) }", "nextNode: node }")],
  },
];
