/** Family F: storage and process, as far as the core has a part in it. */
import { type Mutant, raft, witness } from "../mutant.js";

export const STORAGE: readonly Mutant[] = [
  {
    id: "F1",
    what: "an append is acknowledged before it is on disk",
    from: "NATS 2.12.1, by Jepsen; LevelDB's default",
    breaks: "I12 AckDurability",
    edits: [
      raft(
        "member",
        "if (promises) {",
        'if (promises && (queued.type !== "MsgAppResp" || queued.to === this.id)) {',
      ),
    ],
  },
  {
    id: "F6",
    what: "the disk of a leader stalls, its heartbeats go on, and nobody takes over",
    from: "hashicorp #503, #612, #666; consul #22064; tarantool #9399",
    breaks: "I17 Convergence",
    edits: [
      witness("replica/replica", "return age > this.#options.electionTick ? age : null;", "return null;"),
    ],
  },
  {
    id: "F9",
    what: "a vote alone is not written",
    from: "etcd 0675f3d; raft-rs #372 (MustSync)",
    breaks: "I3 OneVotePerTerm",
    edits: [
      raft(
        "ready",
        "a.term === b.term && a.vote === b.vote && a.commit === b.commit",
        "a.term === b.term && a.commit === b.commit",
      ),
    ],
  },
  {
    id: "F10",
    what: "entries that contradict older ones are not written over them",
    from: "qdrant #1108",
    breaks: "I5 LogMatching",
    edits: [
      raft("unstable", "this.#offsetInProgress = logIndex(Math.min(this.#offsetInProgress, from));", ";"),
    ],
  },
  {
    id: "F12",
    what: "a witness whose disk has stalled stands for election",
    from: "tarantool #9399",
    breaks: "I17 Convergence",
    edits: [
      raft("member", "return whole && !this.storageStalled &&", "return whole &&"),
      raft("tick", 'if (r.state === "StateLeader" && r.storageStalled)', "if (false)"),
    ],
  },
  {
    id: "F15",
    what: "two indices are compared as text",
    from: "NuRaft #660, etcd 8746360b (the kind that JavaScript has)",
    breaks: "I9 Order",
    edits: [
      raft(
        "log",
        "commitTo(index) {\n        if (index <= this.#committed)",
        "commitTo(index) {\n        if (String(index) <= String(this.#committed))",
      ),
    ],
  },
  {
    id: "F16",
    what: "the ticks of a pause are made up for at once",
    from: "openraft 5e15946d",
    breaks: "I18 Stability",
    edits: [
      witness(
        "witness",
        "this.#tickDebtMs = stalled ? tickMs : this.#tickDebtMs + gapMs;",
        "this.#tickDebtMs += gapMs;",
      ),
    ],
  },
  {
    id: "F17",
    what: "a witness does not learn that it is no longer the leader",
    from: "hashicorp #384",
    breaks: "S3 NoStaleOrder",
    edits: [
      witness("leader", "this.cancelSteps();", "this.#recordUpdates.end();"),
      witness("leases/agents", "this.grantor.end();", ""),
    ],
  },
];
