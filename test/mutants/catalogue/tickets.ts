/** Family T: leases, agents, and what a leader may say of them (docs/internals/protocol.md). */
import { agent, type Edit, health, type Mutant, model, stateMachine, witness } from "../mutant.js";

const kernel = (find: string, replace: string): Edit => ({ file: "sim/hosts/kernel.js", find, replace });

export const TICKETS: readonly Mutant[] = [
  {
    id: "T1",
    what: "a lease is counted from when the answer arrives",
    from: "leases that are counted from the receipt: the oldest mistake of all",
    breaks: "S1 OnePrimary",
    edits: [
      agent(
        "gate",
        "const fresh = this.#open === null;",
        'const fresh = this.#open === null;\n        this.#context.emit({ kind: "arm", op: this.#context.nextOp(), group, slot, forMs: granted.forMs });',
      ),
    ],
  },
  {
    id: "T2",
    what: "the holder adds what its clock may be wrong by, instead of taking it off",
    from: "issue 5",
    breaks: "S1 FencedIsShut",
    edits: [
      model(
        "agents/lease",
        "Math.floor(leaseMs * (1 - maxClockDrift))",
        "Math.floor(leaseMs * (1 + maxClockDrift))",
      ),
    ],
  },
  {
    id: "T3",
    what: "a leader that goes on leading forgets the renewals that it answered",
    from: "issue 5",
    breaks: "S1 FencedIsShut",
    edits: [witness("leases/lease-grantor", "monoMs < one.arrivedAtMonoMs + waitMs", "false")],
  },
  {
    id: "T4",
    what: "a new leader does not wait for the leases that the last one gave",
    from: "issue 5",
    breaks: "S1 FencedIsShut",
    edits: [witness("leases/lease-grantor", "sinceMonoMs + waitMs", "sinceMonoMs")],
  },
  {
    id: "T5",
    what: "the ticket is still renewed while the leader waits for it to expire",
    from: "issue 5: revoke not committed before the wait",
    breaks: "S1 FencedIsShut",
    edits: [
      witness("leases/agent-reply", 'ticket.status !== "held" || ticket.unconfirmed', "ticket.unconfirmed"),
    ],
  },
  {
    id: "T6",
    what: "a renewal is answered without asking a quorum, also by a deposed leader",
    from: "issue 5",
    breaks: "S1 FencedIsShut",
    edits: [witness("leases/lease-grantor", "asks, index: null,", "asks, index: 0,")],
  },

  {
    id: "T8",
    what: "an agent asks under an epoch that its disk does not hold yet",
    from: "issue 5",
    breaks: "S1 AgentKeepsItsWord",
    edits: [agent("gate", "this.#held !== null && durable >= this.#held", "this.#held !== null")],
  },
  {
    id: "T9",
    scenario: { file: "sim/failsafe-fence", name: "releases only after" },
    what: "a new incarnation of an agent takes the host for empty, and leaves open what the last one opened",
    from: "Keepalived: addresses that stay after a crash",
    breaks: "S1 AgentKeepsItsWord",
    edits: [
      agent("gate", "mayBeOpen = true;\n    #closing", "mayBeOpen = false;\n    #closing"),
      agent("agent", 'group.gate.close("a new incarnation of the agent begins");', ";"),
      agent("agent", "group.gate.adopt(opening, own, monoMs);", ";"),
    ],
  },
  {
    id: "T10",
    what: "a release is believed that is of an epoch from the past",
    from: "issue 5",
    breaks: "S1 FencedIsShut",
    edits: [witness("leases/lease-grantor", "?.released ?? 0) >= epoch", "?.released ?? 0) > 0")],
  },
  {
    id: "T11",
    what: "the gate opens as soon as the lease is asked for",
    from: "issue 5: gate refreshed before the answer",
    breaks: "S1 OnePrimary",
    edits: [
      agent(
        "gate",
        'asking.stage = "asked";',
        '{\n                asking.stage = "granted";\n                this.#granted = asking;\n                this.#asking = null;\n                this.openGranted(monoMs);\n            }',
      ),
    ],
  },
  {
    id: "T12",
    what: "the gate of a machine that slept lets traffic in when it wakes",
    from: "issue 5: suspend not noticed",
    breaks: "S1 OnePrimary",
    edits: [kernel(" && wallMs < one.endsAtWallMs", "")],
  },

  {
    id: "T14",
    what: "an agent says that it has let go before the kernel has done so",
    from: "Pacemaker: a stop that is reported before it is over",
    breaks: "S1 FencedIsShut",
    edits: [agent("gate", "return this.#mayBeOpen ? NONE : this.#over;", "return this.#over;")],
  },

  {
    id: "T16",
    scenario: { file: "sim/failsafe-fence", name: "a dead service" },
    what: "the begin of a fence does not take the ticket away",
    from: "issue 5",
    breaks: "S6 EveryPlanEnds",
    edits: [stateMachine("apply-plan", "stamp), ticket: revoked(group.ticket) }", "stamp) }")],
  },

  {
    id: "T18",
    what: "a lease is over by the grantor's clock alone, as if nobody's were wrong",
    from: "issue 5: the drift's sign turned round",
    breaks: "S1 FencedIsShut",
    edits: [
      model(
        "agents/lease",
        "Math.ceil(leaseMs * (1 + maxClockDrift))",
        "Math.ceil(leaseMs * (1 - 10 * maxClockDrift))",
      ),
    ],
  },
  {
    id: "T19",
    what: "a new configuration with a shorter lease, or fewer agents, is waited for as if no older lease ran",
    from: "own",
    breaks: "S1 OnePrimary",
    edits: [stateMachine("apply-lease", "lease: widerLease(running, next) };", "lease: next };")],
  },
  {
    id: "T20",
    what: "a site whose gate never opens in time is up, because its agent is heard",
    from: "own, as it was",
    breaks: "S4 FaultIsSeen",
    edits: [health("agent-watch", "if (shutMs > timeoutMs + terms.renewEveryMs)", "if (false)")],
  },
  {
    id: "T21",
    what: "an answer that took half a lease opens nothing, although the other half is left",
    from: "own, as it was",
    breaks: "a site behind a long line serves",
    edits: [
      agent("gate", "if (monoMs < endOf(asking) &&", "if (monoMs < asking.sinceMonoMs + asking.forMs / 2 &&"),
    ],
  },
  {
    id: "T22",
    what: "a quorum round that was lost and asked again takes back what is written down of a later lease",
    from: "own",
    breaks: "S1 FencedIsShut",
    edits: [witness("leases/lease-grantor", "renew.ask < (record.granted.get(group) ?? 0)", "false")],
  },
  {
    id: "T23",
    what: "the default drift stays at 1 %, which a stock chrony exceeds",
    from: "release 0.5.0",
    breaks: "S1 FencedIsShut",
    needs: "clockError",
    scenario: { file: "sim/stock-clocks", name: "as wrong as stock chrony" },
    edits: [model("agents/lease", "const STOCK_CLOCKS_VERSION = 16;", "const STOCK_CLOCKS_VERSION = 1000;")],
  },
  {
    id: "T24",
    what: "the log version raises the drift, but the wait for the leases that are running stays",
    from: "own",
    breaks: "S1 FencedIsShut",
    needs: "clockError",
    scenario: { file: "sim/stock-clocks", name: "misses the upgrade" },
    edits: [
      stateMachine("apply-upgrade", "withLeasesUnder(state, version)", "{ ...state, logVersion: version }"),
    ],
  },
];
