/** Family L: holds that end too early, too late, or with side effects. */
import { agent, type Edit, type Mutant, model, plan, stateMachine, witness } from "../mutant.js";

const RULES = "core/state-machine/hold";
const CLUSTER = "sim/hold";

const ROWS: readonly (readonly [what: string, edit: Edit, file: string, name: string])[] = [
  [
    "a timed hold replaces one that waits for a person",
    stateMachine("apply-hold", 'group.mode === "hold" && earlierEndMs === undefined', "false"),
    RULES,
    "the hold of a person",
  ],
  [
    "a hold that waits for a person inherits the end of a timed one",
    stateMachine("apply-hold", "hold: endless", "hold: group.hold"),
    RULES,
    "the hold of a failed plan",
  ],
  [
    "a short hold cuts a longer one short",
    stateMachine("apply-hold", "earlierEndMs > untilMs", "false"),
    RULES,
    "of two timed holds",
  ],
  [
    "an expiry forgives failed sites",
    stateMachine("apply-hold", "holdReason: null", "holdReason: null, failedSites: []"),
    RULES,
    "an expiry comes on time",
  ],
  [
    "the leader never ends a hold",
    witness("switching/hold-timers", "holdDueAtMs(hold) <= moment.nowMs", "false"),
    CLUSTER,
    "when the leader restarts",
  ],
  [
    "a restart of a quiet cluster starts a hold all over again",
    witness("switching/hold-timers", "if (isQuiet &&", "if (false &&"),
    CLUSTER,
    "when every witness restarts",
  ],
  [
    "a timed hold is forwarded to a leader that may ignore the time",
    witness("requests/request-handler", 'request.kind === "hold"', "false"),
    CLUSTER,
    "never reaches a witness",
  ],
  [
    "an aborted failover starts again when a timed hold expires",
    plan("stop", "state.hold?.untilMs === undefined", "true"),
    RULES,
    "an aborted failover",
  ],
  [
    "the reminder of a long hold is repeated without a pause",
    model("hold", "remindedAtMs === undefined ?", "true ?"),
    RULES,
    "a forgotten hold",
  ],
  [
    "a database's restart under a hold pages",
    witness("views/held-restarts", "return !isDamaged &&", "return false &&"),
    "sim/data-restarts",
    "raises no alarm",
  ],
  [
    "a hold hides a damaged database",
    witness("views/held-restarts", "!isDamaged &&", ""),
    "sim/data-restarts",
    "are no restart",
  ],
  [
    "a hold hides a stopped database for ever",
    witness("views/held-restarts", "sinceMs + RESTART_MS", "Infinity"),
    "sim/data-restarts",
    "after five minutes",
  ],
  [
    "a restart outlasts its hold",
    witness("views/held-restarts", "heldMs + REPORT_MS", "Infinity"),
    "sim/data-restarts",
    "still down",
  ],
  [
    "a restore under a hold pages",
    witness("views/held-restarts", " && !isHeld)", ")"),
    "sim/data-restarts",
    "a restore under a hold",
  ],
  [
    "a start that fails on a lowered setting is left to the operator",
    agent("database/database", "facts.isStartRefused &&", "false &&"),
    "sim/data-restarts",
    "a lowered setting",
  ],
  [
    "a resume overtakes a hold that is being decided",
    witness("requests/request-handler", "this.#objections.length > 0", "false"),
    CLUSTER,
    "cannot have seen",
  ],
  [
    "a resume lifts a hold that came after its sender looked",
    witness("requests/unseen-changes", "record.index > seenIndex", "false"),
    CLUSTER,
    "cannot have seen",
  ],
  [
    "a server's own recovery leaves no record",
    agent("database/restarts", "isByAgent || stopped.why !== undefined", "isByAgent"),
    "sim/data-restarts",
    "that its host restarts",
  ],
];

export const HOLDS: readonly Mutant[] = ROWS.map(([what, edit, file, name], at) => ({
  id: `L${at + 1}`,
  what,
  from: "own",
  breaks: "S5 HoldEndsOnTime",
  edits: [edit],
  scenario: { file, name },
}));
