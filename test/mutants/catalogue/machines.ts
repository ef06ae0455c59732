/** Family T, continued: machines that are removed, restored and cloned (H6, M1 to M5). */
import { agent, type Edit, type Mutant, model, policy, stateMachine, witness } from "../mutant.js";

const ONE = "S1 OnePrimary";
const COPY = "S1 CopyGetsNothing";
const BYPASS = "S1 BypassEnds";
const READY = "S4 ReadyIsTrue";
const CLONE = "S12 CloneTakesNoWrites";
const REMEDY = "S4 RemedyWorks";

const BUGS: readonly (readonly [what: string, breaks: string, scenario: string, ...edits: Edit[]])[] = [
  [
    "an agent that the cluster does not know is not heard",
    ONE,
    "its log lacks",
    witness(
      "leases/agent-processes",
      "return this.#strangers.has(agent);\n    }\n    #forgetSilent",
      "return false;\n    }\n    #forgetSilent",
    ),
  ],
  [
    "removed agents stay in the ticket for ever, and nothing says so",
    READY,
    "is retired, so",
    witness("leases/retirement", "agents.length === 0 || this.#context.isProposed(key)", "true"),
    witness("status/readiness", "return [own, ...partners].flatMap(", "return [].flatMap("),
    policy("failsafe", "return why[0] ?? null;", "return null;"),
  ],
  [
    "an agent's higher epoch goes unnoticed",
    READY,
    "higher epoch",
    witness("leases/agent-faults", "this.#asAhead(process.report, group, state),", "null,"),
  ],
  [
    "`resume` does not skip the epochs that an agent has seen",
    REMEDY,
    "higher epoch",
    stateMachine("apply-group", "= withEpochsSkipped(state, group);", "= group;"),
  ],
  [
    "a fence does not wait for a stray",
    ONE,
    "appears later",
    witness(
      "switching/reconciler",
      "failsafeMembers.hasStray(input.state) ? null : holders.fenced()",
      "holders.fenced()",
    ),
    witness("leases/failsafe-members", "(one.members === null && this.hasStray(state))", "false"),
  ],
  [
    "a stray is forgotten once it is silent",
    ONE,
    "hears no leader",
    witness("leases/agent-faults", "!this.#hasObeyed(one.agent, state, reporting)", "false"),
  ],
  [
    "a removed agent is retired while its failsafe membership runs",
    ONE,
    "by promises",
    witness("leases/retirement", "compareVersions(number, removal.floor) <= 0", "false"),
  ],
  [
    "a removed agent is retired before its lease has expired",
    ONE,
    "last lease has expired",
    witness("leases/retirement", "removal.sinceMonoMs + this.#grantor.waitMs(lease)", "0"),
  ],
  [
    "a planned move stops the primary for a fence that cannot finish",
    READY,
    "planned move is refused",
    policy("failsafe", "(agent) => isMissing(input, agent)", "() => false"),
    policy("failsafe", "unaidedHolders(state).filter(isSilent)", "[]"),
  ],
  [
    "a copy's reports count",
    COPY,
    "names both",
    witness("leases/agents", 'if (hostStatus !== "counts") {', "if (false) {"),
    witness("leases/lease-grantor", 'hostStatusOf(this.#context.state, report) !== "counts"', "false"),
  ],
  [
    "a new leader gives a name to the first host that it hears",
    COPY,
    "during an election",
    witness("leases/agent-processes", "host === undefined || hasWaited", "true"),
  ],
  [
    "a known copy may take the name of its silent original",
    COPY,
    "known clone",
    witness("leases/agent-processes", "[undefined, host, ...copies]", "[undefined, host]"),
    witness(
      "leases/agent-processes",
      "[...copies, ...found]",
      "[...copies, ...found].filter((one) => one !== host)",
    ),
  ],
  [
    "only a leader ends a bypass",
    BYPASS,
    "witness without a leader",
    witness("leases/agents", "replies.length > 0", "false"),
  ],
  [
    "a bypassed gate does not ask the other sites",
    BYPASS,
    "reaches no witness",
    agent("promise-exchange", "isAlone && gate.isBypassed", "false"),
  ],
  [
    "a copy at the primary's site may stay bypassed",
    BYPASS,
    "clone of an observed",
    witness("leases/agent-reply", "{ primary: null, gated: true }", "{}"),
  ],
  [
    "a restored cluster lets the agents of an observed group open their gates",
    "S1 ShutStaysShut",
    "before `enable` opens",
    witness("leases/agent-reply", " && current.observed.isRestored !== true", ""),
  ],
  [
    "any resume lets a restored group's agents open their gates",
    "S1 ShutStaysShut",
    "before `enable` opens",
    stateMachine(
      "apply-group",
      'mode === "observe" ? stillObserved(skipped) : skipped',
      "stillObserved(skipped)",
    ),
  ],
  [
    "a primary is demoted when a resume gives it a new epoch",
    "S4 ReadyIsTrue",
    "is not demoted",
    agent("gate", " && !staysPrimary", ""),
  ],
];

const CLONE_BUGS: typeof BUGS = [
  [
    "a clone with a database takes the name of its silent original",
    CLONE,
    "boots first gets no lease",
    model("agents/agent-faults", "sharedIds(known, report) === 0 &&", "false &&"),
  ],
  [
    "a restore forgets the agents' machines",
    CLONE,
    "restored cluster still tells",
    stateMachine("apply-agents", "{ host: _, ...kept }", "{ host: _, machineIds: __, ...kept }"),
  ],
];

export const MACHINES: readonly Mutant[] = [...BUGS, ...CLONE_BUGS].map(
  ([what, breaks, name, ...edits], at) => ({
    id: `TM${at + 1}`,
    what,
    from: "own",
    breaks,
    edits,
    needs: "year",
    scenario: { file: at < BUGS.length ? "sim/machines" : "sim/clones", name },
  }),
);
