/** Family H: what services, name servers, unauthenticated connections and clients must not be able to decide. */
import { health, type Mutant, witness } from "../mutant.js";

const OWN = "own";

export const OUTSIDERS: readonly Mutant[] = [
  {
    id: "H1",
    what: "an answer that cannot be classified counts as a refusal",
    from: OWN,
    breaks: "S5 NoFalseAlarm",
    edits: [
      health(
        "target-watch",
        'if (result.kind === "failed")\n            this.#onFailed();',
        'if (result.kind === "failed")\n            this.#onAnswer({ ...result, kind: "definite", rttMs: 0 });',
      ),
    ],
  },
  {
    id: "H2",
    what: "an answer that cannot be classified counts as a good one",
    from: OWN,
    breaks: "S8 UnjudgedIsUnknown",
    edits: [
      health(
        "target-watch",
        'if (result.kind === "failed")\n            this.#onFailed();',
        'if (result.kind === "failed")\n            this.#onAnswer({ ...result, kind: "ok", rttMs: 0 });',
      ),
    ],
  },
  {
    id: "H3",
    what: "one answer that cannot be classified makes a witness forget the refusals before it",
    from: OWN,
    breaks: "S8 RefusalsCount",
    edits: [
      health(
        "target-watch",
        "this.#failures++;",
        "const before = this.#failures; this.#forget(); this.#failures = before + 1;",
      ),
    ],
  },
  {
    id: "H4",
    what: "the texts of all answers are kept, one after the other",
    from: OWN,
    breaks: "S8 Bounds",
    edits: [health("target-watch", "this.lastText = result.text;", "this.lastText += result.text;")],
  },
  {
    id: "H5",
    what: "what a service says is written into the log each time that it says something else",
    from: "Consul, before it deferred such updates by minutes (hashicorp/consul #9113)",
    breaks: "S8 Bounds",
    edits: [
      witness(
        "views/views",
        "(whole || !isSameOpinion(record.observations[seen.target], seen))",
        "(whole || record.observations[seen.target]?.evidence.text !== seen.evidence.text)",
      ),
      witness("views/views", "if (old !== undefined && isSameContent(old, view))", "if (false)"),
    ],
  },
  {
    id: "H6",
    what: "no request is refused, however many wait",
    from: OWN,
    breaks: "S8 Bounds",
    edits: [
      witness("requests/pending-requests", "return this.size + elsewhere >= WAITING_MAX;", "return false;"),
    ],
  },
  {
    id: "H7",
    what: "while the name server of one group does not answer, the plans of the others wait",
    from: OWN,
    breaks: "S8 NoGroupWaits",
    edits: [
      witness(
        "switching/reconciler",
        "if (current === undefined || this.#context.isProposed(",
        "if (current === undefined || [...this.#running.values()].some((key) => key.group !== group.id) || this.#context.isProposed(",
      ),
    ],
  },
  {
    id: "H8",
    what: "a witness that was kept busy for a moment takes that for a stall, and has its leadership confirmed",
    from: OWN,
    breaks: "S8",
    edits: [
      witness(
        "views/observer",
        "stallMs: Math.max(4 * timings.tickMs, timings.electionMinMs),",
        "stallMs: timings.tickMs,",
      ),
    ],
  },
];
