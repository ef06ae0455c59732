/**
 * Family E: reads without a write. The catalogue's leases for reads are not here: no witness uses them, so a bug in
 * them breaks nothing; the leases that matter are those of tickets (family T).
 */
import { type Mutant, raft, witness } from "../mutant.js";

export const READS: readonly Mutant[] = [
  {
    id: "E1",
    what: "a new leader answers reads before it has committed an entry of its own term",
    from: "etcd #7331, #12680; raft-rs #1634; TiKV #9208",
    breaks: "I15 ReadIsFresh",
    edits: [raft("reads", "if (!r.committedInTerm) {", "if (false) {")],
  },
  {
    id: "E2",
    what: "a read is confirmed by the answer to an earlier heartbeat",
    from: "etcd-io/raft #397",
    breaks: "I15 ReadIsFresh",
    edits: [raft("read-index-queue", "p.sequence <= confirmed", "confirmed > 0")],
  },
  {
    id: "E3",
    what: "a read that its leader forgot is never asked again and never answered",
    from: "raft-rs #169",
    breaks: "I19 Resources",
    edits: [
      witness(
        "requests/pending-requests",
        "if (monoMs < read.deadlineMonoMs) {",
        "if (monoMs < Number.POSITIVE_INFINITY) {\n                if (monoMs > 0)\n                    continue;",
      ),
    ],
  },
  {
    id: "E6",
    what: "a leader alone confirms its reads",
    from: "openraft d60f1e85 (a quorum of reads one too small)",
    breaks: "I15 ReadIsFresh",
    edits: [
      raft("reads", "const alone = r.tracker.isSingleton && r.tracker.isVoter(r.id);", "const alone = true;"),
    ],
  },
  {
    id: "E7",
    what: "a read is answered before its index is applied",
    from: "Xraft-KV #1",
    breaks: "I15 ReadIsFresh",
    edits: [
      witness(
        "requests/pending-requests",
        "if (read.index === null || read.index > this.#context.state.appliedIndex)",
        "if (read.index === null)",
      ),
    ],
  },
];
