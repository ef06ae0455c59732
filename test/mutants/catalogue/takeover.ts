/** Family O: takeovers, and the return of the lost machines. Those without a scenario are found by random seeds. */
import { agent, type Edit, health, type Mutant, plan, policy, stateMachine, witness } from "../mutant.js";

const NEEDLESS = "S1 NoNeedlessTakeover";
const STOPS = "S1 SupersededStops";
const ENDS = "S4 TakeoverEnds";
const REJOIN = "S4 WitnessesRejoin";
const DATA = "S5 NoUnfitPrimary";

type Bug = readonly [what: string, breaks: string, scenario: string | null, edit: Edit, file?: string];

const BUGS: readonly Bug[] = [
  [
    "the reachability check's result is ignored",
    NEEDLESS,
    null,
    witness("takeover/takeover", "this.#parts.reachability.objection()", "null"),
  ],
  [
    "the new generation reuses the old one's epochs",
    "S1 OneSiteAnEpoch",
    null,
    stateMachine("takeover", "skipped * SKIPPED_EPOCHS", "0"),
  ],
  [
    "the new generation reuses the old one's log indexes",
    "I7 StateMachineSafety",
    null,
    stateMachine("takeover", "skipped * SKIPPED_INDICES", "1"),
  ],
  [
    "two witnesses choose the same generation",
    REJOIN,
    "abandoned rival",
    stateMachine("takeover", "names[(last + known) % names.length] !== options.self", "false"),
  ],
  [
    "a lost witness may return only on its old disk",
    REJOIN,
    null,
    stateMachine("takeover", "options.disk : null", "options.disk : member.disk"),
  ],
  [
    "an agent obeys the old leader after it has heard the new one",
    "S4 RejoinIsHarmless",
    null,
    agent("agent", " || reply.index < this.#heardIndex", ""),
  ],
  [
    "a restarted agent takes a lease of the old generation",
    STOPS,
    null,
    agent("agent", "reply.over === NONE ? NONE : reply.over + 1", "NONE"),
  ],
  [
    "only the new leader tells the old one",
    STOPS,
    "second survivor",
    witness("witness", "this.#generations.onTick();", ""),
  ],
  [
    "a superseded witness does not store its new node id",
    STOPS,
    "second survivor",
    witness("takeover/generations", "this.#bootstrap.adopt(raft.rename(node))", "raft.rename(node)"),
  ],
  [
    "a survivor with an older log takes over",
    DATA,
    "later log",
    witness("takeover/reachability-check", "own.lastIndex) > 0", "own.lastIndex) > Infinity"),
  ],
  [
    "a primary that is up is left",
    DATA,
    "on a guess",
    policy("takeover", "one === input.state.ticket.site", "false"),
  ],
  [
    "the confirmation covers agents that fall silent later",
    "S1 OnePrimary",
    "falls silent",
    witness("takeover/takeover", "missing.length === 0", "true"),
  ],
  [
    "a failed fence is excused in every failover",
    "S1 OnePrimary",
    "failed step",
    plan("agent-steps", " || !isTakeoverPlan(state, plan.kind)", ""),
  ],
  [
    "one returning witness gets its vote alone",
    REJOIN,
    "in pairs",
    stateMachine("validate-members", "back.length > 1", "true"),
  ],
  [
    "the epochs that agents have seen are ignored",
    ENDS,
    "only an agent",
    stateMachine("takeover", "byNode, byEpoch)", "byNode)"),
  ],
  [
    "a ticket is trusted although agents have seen a later epoch",
    DATA,
    "missed a switch",
    witness("takeover/takeover-evidence", "ahead > 0", "false"),
  ],
  [
    "a learner follows a dead leader for ever",
    ENDS,
    "learner takes over",
    witness("replica/replica", "this.node.hasLostLeader", "false"),
  ],
  [
    "a returning witness keeps the old generation's time",
    "S5 HoldLasts",
    "timed hold",
    witness("takeover/generations", "clock.restart(after.clusterTimeMs, monoMs);", ""),
  ],
  [
    "an agent is down for a gate that is shut only because there is no leader",
    ENDS,
    "a learner takes over in turn",
    health("agent-watch", " && heard.atMonoMs - shut.allowedAtMonoMs <= timeoutMs", ""),
  ],
  [
    "a takeover reuses the generation of an abandoned one",
    "I13 ConfigOfLog",
    "abandoned rival",
    stateMachine("takeover", "last === 0 ? 0 : names.length", "0"),
  ],
  [
    "a takeover whose plan has no fence does not wait for a stray",
    "S1 OnePrimary",
    "waits for a stray",
    witness("takeover/takeover", " || failsafeMembers.hasStray(one.state)", ""),
    "sim/machines",
  ],
  [
    "the confirmation still covers a stray that was heard after it",
    "S1 OnePrimary",
    "stray that was declared off",
    witness("takeover/takeover", "alive !== undefined", "false"),
    "sim/machines",
  ],
  [
    "a held group whose last switch failed is not told how to end the hold",
    "S4 RemedyWorks",
    "hold on top of a restore",
    witness("status/readiness", ", ...hold]", "]"),
    "sim/machines",
  ],
];

export const TAKEOVER: readonly Mutant[] = BUGS.map(
  ([what, breaks, name, edit, file = "sim/takeover"], at) => ({
    id: `O${at + 1}`,
    what,
    from: "own",
    breaks,
    edits: [edit],
    needs: "takeover",
    ...(name === null ? {} : { scenario: { file, name } }),
  }),
);
