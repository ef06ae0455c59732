/** Family D: snapshots and compaction. */
import { type Mutant, raft, witness } from "../mutant.js";

export const SNAPSHOTS: readonly Mutant[] = [
  {
    id: "D1",
    what: "entries that were dropped are taken for present, so appends go out where a snapshot is needed",
    from: "WRaft #118.2; RedisRaft #47; etcd 76f1249",
    breaks: "I7 StateMachineSafety",
    edits: [
      raft(
        "log",
        "return this.#at(index)?.term ?? null;",
        "return this.#at(index)?.term ?? (index < this.#base.index ? 0 : null);",
      ),
    ],
  },
  {
    id: "D2",
    what: "taking a snapshot sets the term to that of its last entry",
    from: "WRaft #118.4",
    breaks: "I2 TermMonotonic",
    edits: [raft("snapshot", "r.log.restore(snapshot);", "r.log.restore(snapshot);\n        r.term = term;")],
  },
  {
    id: "D3",
    what: "a snapshot throws away what follows it in the log",
    from: "etcd 80615be, ecedf73",
    breaks: "I8 CommittedOnQuorum",
    edits: [raft("snapshot", "const matches = r.log.matches({ index, term });", "const matches = false;")],
  },
  {
    id: "D3b",
    what: "an older snapshot replaces a newer state",
    from: "etcd 80615be; openraft #1892",
    breaks: "I9 Order",
    edits: [raft("snapshot", "if (index <= r.log.committed)\n        return false;", "")],
  },
  {
    id: "D4",
    what: "the end of the log that contradicts a snapshot is kept",
    from: "openraft 674e78aa",
    breaks: "I5 LogMatching",
    edits: [
      raft(
        "unstable",
        "this.#entries = [];\n        this.#offset = logIndex(snapshot.index + 1);",
        "this.#entries = this.#entries.slice(Math.max(0, snapshot.index + 1 - this.#offset));\n        this.#offset = logIndex(snapshot.index + 1);",
      ),
    ],
  },
  {
    id: "D5",
    what: "entries are applied to a state that a snapshot is about to replace",
    from: "openraft eed681d5; canonical/raft #355; etcd 8349efa",
    breaks: "I9 Order",
    edits: [raft("log", "if (this.#unstable.snapshot !== null)\n            return false;", "")],
  },
  {
    id: "D6",
    what: "the end of the write of an earlier snapshot is taken for that of the present one",
    from: "raft-rs #417",
    breaks: "I12 AckDurability",
    edits: [raft("unstable", "if (this.#snapshot?.index !== index)", "if (this.#snapshot === null)")],
  },
  {
    id: "D7",
    what: "a snapshot that was lost on its way is waited for, for ever",
    from: "etcd doc.go (ReportSnapshot not called), 5e2260f",
    breaks: "I17 Convergence",
    edits: [raft("step-leader", 'if (m.type === "MsgSnapStatus")', "if (false)")],
  },
  {
    id: "D8",
    what: "a leader that has dropped the beginning of its log sends no snapshot",
    from: "openraft #1828",
    breaks: "I17 Convergence",
    edits: [raft("replication", "return maybeSendSnapshot(r, to, progress);", "return false;")],
  },
  {
    id: "D9",
    what: "the log is cut past what the snapshot holds",
    from: "redisraft #43; canonical #372; etcd #5664",
    breaks: "I9 Order",
    edits: [
      witness(
        "replica/replica",
        "logIndex(Math.max(1, index + 1 - this.#options.keepEntries))",
        "logIndex(index + 2)",
      ),
    ],
  },
  {
    id: "D12",
    what: "the log is cut once and never again",
    from: "openraft #1829",
    breaks: "I19 Resources",
    edits: [
      witness(
        "replica/replica",
        "onCompacted(base) {\n        this.#compacting = false;",
        "onCompacted(base) {",
      ),
    ],
  },
  {
    id: "D13",
    what: "a follower that installed a snapshot gets no more entries",
    from: "etcd #10308, d87942f; NuRaft #657",
    breaks: "I17 Convergence",
    edits: [raft("step-leader", "else if (progress.match + 1 >= r.log.firstIndex) {", "else if (false) {")],
  },
  {
    id: "D15",
    what: "the log is cut in memory before the snapshot is on disk",
    from: "openraft 1a781e1b",
    breaks: "I16 SnapshotIsReplay",
    edits: [
      witness(
        "replica/replica",
        'progress.effects.push({ kind: "compact", snapshot, keepFrom });',
        'progress.effects.push({ kind: "compact", snapshot, keepFrom });\n        this.node.compact(logIndex(keepFrom - 1));',
      ),
    ],
  },
  {
    id: "D16",
    what: "after a restart the snapshot's last entry is applied once more",
    from: "erratum of the dissertation, figure 3.1; openraft 89bb48f8",
    breaks: "I16 SnapshotIsReplay",
    edits: [
      witness(
        "replica/replica",
        "applied: this.state.appliedIndex,\n            ...(snapshot === null ? {}",
        "applied: logIndex(Math.max(base.index, this.state.appliedIndex - 1)),\n            ...(snapshot === null ? {}",
      ),
    ],
  },
  {
    id: "D17",
    what: "a snapshot carries the members of the beginning",
    from: "openraft dba24036",
    breaks: "I13 ConfigSafety",
    edits: [
      witness(
        "replica/replica",
        "const snapshot = { index, term, confState: this.#confState, data: this.state };",
        "const snapshot = { index, term, confState: { ...this.#confState, voters: this.#options.document.map((_, i) => nodeId(i + 1)), learners: [] }, data: this.state };",
      ),
    ],
  },
  {
    id: "D19",
    what: "a received snapshot replaces the log and not the state",
    from: "redisraft #14",
    breaks: "I16 SnapshotIsReplay",
    edits: [
      witness(
        "replica/replica",
        "this.state = snapshot.data;\n",
        "this.state = { ...before, appliedIndex: snapshot.index, appliedTerm: snapshot.term };\n",
      ),
    ],
  },
];
