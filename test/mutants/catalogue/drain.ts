/** Family DR: the drain of requests in a planned move. Each names the scenario that catches it. */
import { agent, type Edit, type Mutant, plan, witness } from "../mutant.js";

const FINISH = "S6 RequestsFinish";
const ENDS = "S6 HoldingBackEnds";
const RESET = "S6 NobodyHangs";
const PROMOTED = "S6 PromotionComesFirst";

const BUGS: readonly (readonly [what: string, breaks: string, scenario: string, edit: Edit])[] = [
  [
    "the drain hook does not wait for the requests",
    FINISH,
    "until the fence (with_hooks)",
    agent("drain", "return this.#wait?.outcome != null;", "return true;"),
  ],
  [
    "the kernel's timer is started only once",
    FINISH,
    "longer than the kernel's timer",
    agent("drain", " || monoMs - heldAtMonoMs >= RENEW_MS", ""),
  ],
  [
    "a wait still counts after clients have got in again",
    FINISH,
    "without any witness",
    agent("drain", "monoMs - this.#heldAtMonoMs >= HOLD_BACK_MS", "false"),
  ],
  [
    "clients stay held back until the timer expires, although the move is over",
    ENDS,
    "called off",
    agent("drain", "this.#holdBack(0);", ";"),
  ],
  [
    "clients are let in while the rollback has yet to restart the service",
    FINISH,
    "called off",
    witness("leases/agent-reply", "(isDraining || isResuming)", "isDraining"),
  ],
  [
    "a rollback cuts the requests of the site that it leaves",
    FINISH,
    "begun to serve",
    plan("plan", "hasWrites || hasRequests", "hasWrites"),
  ],
  [
    "a switchover waits for the requests of a site that is down",
    ENDS,
    "from a down site",
    witness("policy-input", "(maySkipDrain || drainsOnlyRequests(group))", "maySkipDrain"),
  ],
  [
    "requests that are not reported as finished fail the move",
    "S6 GivenUpTooSoon",
    "does not answer",
    plan("agent-steps", 'step === "drain" && agentHookMs(group, step) === null', "false"),
  ],
  [
    "the connections that are left are not reset",
    RESET,
    "until the fence (only)",
    agent("gate", "isFinal && { isFinal }", "{}"),
  ],
  [
    "a lapse of the lease resets the connections",
    RESET,
    "only lapses",
    agent("gate", "close(reason, isFinal = false)", "close(reason, isFinal = true)"),
  ],
  [
    "a promoted database lets clients in while the agent's hook runs",
    PROMOTED,
    "the agent's promote hook",
    agent("agent", 'database.outcomesOf(order.key, orders.outcomes)[0]?.outcome.kind === "done"', "true"),
  ],
  [
    "a promoted database lets clients in while the leader's hook runs",
    PROMOTED,
    "the leader's promote hook",
    witness("leases/agent-reply", "config.promote === null &&", ""),
  ],
];

export const DRAIN: readonly Mutant[] = BUGS.map(([what, breaks, name, edit], at) => ({
  id: `DR${at + 1}`,
  what,
  from: "own",
  breaks,
  needs: "requests",
  edits: [edit],
  scenario: { file: "sim/drain", name },
}));
