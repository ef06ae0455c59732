/** Family Y: readiness that says "ready" of a failover that fails, or names an obstacle that does not hold. */
import { agent, type Edit, health, type Mutant, model, policy, stateMachine, witness } from "../mutant.js";

const READY = "S4 ReadyIsTrue";
const HOLDS = "S7 ObstaclesHold";

const BUGS: readonly (readonly [
  what: string,
  breaks: string,
  edit: Edit,
  scenario?: string,
  file?: string,
])[] = [
  [
    "the witness at the primary's site is counted on, although it would go with the site",
    READY,
    witness("status/readiness", "heard.filter(({ site }) => site !== primary).map", "heard.map"),
  ],
  [
    "a witness that is down is counted on",
    READY,
    witness("status/readiness", "lookup(state.witnesses, id)?.stale === false", "true"),
  ],
  [
    "a standby counts that a majority sees up only with the primary's witness",
    READY,
    witness(
      "status/readiness",
      "withoutSite(state, input, primary, unseen, left)",
      "withoutSite(state, input, primary, undefined, left)",
    ),
    "its majority needs the witness",
    "core/witness/status/readiness",
  ],
  ["a hold is no obstacle", READY, witness("status/readiness", 'current.mode === "hold"', "false")],
  [
    "a hold-down is no obstacle",
    READY,
    witness("status/readiness", "isShown ? []", "isShown || obstacle.passes ? []"),
  ],
  [
    "a fault that stops every witness is only a warning",
    READY,
    witness("status/readiness", 'fault.stops === "any_witness" || unhindered', "unhindered"),
  ],
  [
    "a fault of one witness makes the group not ready, although another one could lead",
    HOLDS,
    witness("status/readiness", "unhindered.length === 0", "unhindered.length < mayLead.length"),
  ],
  [
    "a witness at the primary's site is trusted to lead the failover",
    READY,
    witness("status/readiness", "reports.filter(({ id }) => able.includes(id))", "reports"),
  ],
  [
    "what a witness found before it went down still counts",
    HOLDS,
    witness("status/readiness", "record === undefined || record.stale", "record === undefined"),
  ],
  [
    "a fault of the drain, which a failover does not have, makes the group not ready",
    HOLDS,
    model("status/readiness", 'stops === "nobody" || step === "drain")', 'stops === "nobody")'),
  ],
  [
    "a group that was sound is never checked again",
    READY,
    witness("views/preflights", "schedule.dueMs = monoMs + preflightMs;", "schedule.dueMs = Infinity;"),
  ],
  [
    "a fault that is repaired is reported for ever",
    HOLDS,
    witness(
      "views/preflights",
      "const { found } = schedule;",
      "const { found } = schedule; if (found !== null && faults.length === 0) return;",
    ),
  ],
  [
    "a new preflight report is not sent unless an opinion changes with it",
    READY,
    witness("views/view-parts", "isSamePreflight(a.preflights?.[0], b.preflights?.[0])", "true"),
  ],
  [
    "an agent keeps its faults to itself",
    READY,
    agent("agent", "faults.length === 0 ? {} : { faults }", "{}"),
  ],
  [
    "a site that could not hold the address takes over, although another one could",
    HOLDS,
    policy("candidates", "why ?? unable ?? whyDoubtful", "why ?? whyDoubtful"),
  ],
  [
    "a fault of one site's host is held against every site",
    HOLDS,
    health("verdict", "one.site === site &&", "one.site !== null &&"),
  ],
  [
    "the log never hears that a group is ready again",
    HOLDS,
    witness("status/readiness-monitor", "code === seen &&", "code !== null && code === seen &&"),
  ],
  [
    "a sound witness is trusted to lead, although the others would use up the step's attempts first",
    READY,
    witness("status/readiness", "isForAll || usesUpAttempts(group, fault, stopping)", "isForAll"),
  ],
  [
    "a full disk is not reported",
    READY,
    witness("members/storage-watch", "this.#setFault(fault);", "this.#setFault(null);"),
    "disk is full",
  ],
  [
    "a test of the disk may hang unnoticed",
    READY,
    witness("members/storage-watch", "this.#checkTicks++", "this.#checkTicks"),
    "tie-breaker's disk stalls",
  ],
  [
    "a witness that cannot write counts towards the majority",
    READY,
    witness("status/readiness", "left.length - faults.length", "left.length"),
    "disk is full",
  ],
  [
    "a stalled disk counts only once the log says so",
    READY,
    witness("status/readiness", "?.diskFault ??", "?.nothing ??"),
    "cannot be written to the log",
  ],
  [
    "the witness at the primary's site is counted on to notice the loss of that site",
    READY,
    witness("status/detectability", "left.length - best.unable.length >= needed", "true"),
    "cannot check the primary",
  ],
  [
    "a check that passes, but could never fail, is trusted",
    READY,
    witness("status/detectability", "faultAt(id, one) === undefined", "true"),
    "could never fail",
  ],
  [
    "a check that gives verdicts again is still reported",
    HOLDS,
    health("target-watch", "this.whyNoVerdict = null;", ";"),
    "stays unknown",
  ],
  [
    "a primary that stays unknown pages nobody",
    "S7 PeopleAreTold",
    stateMachine("notices", "return mayBeDown ?", "return false ?"),
    "stays unknown",
  ],
  [
    "a restart of the witnesses makes them forget an alert",
    READY,
    health("verdict", " || last?.wasDown === true", ""),
    "outlasts",
    "sim/probe-answers",
  ],
  [
    "a renewed certificate is still reported",
    HOLDS,
    witness("views/preflights", "this.#expiring.delete(target);", ";"),
    "steady warning",
    "sim/probe-answers",
  ],
  [
    "a route that points elsewhere is only a warning",
    READY,
    witness("status/readiness", "isObstacle || isFinding(fault)", "isObstacle"),
  ],
  [
    "a standby that would refuse clients leaves the group ready",
    READY,
    witness("status/readiness", "...refusalsAt(to)", "...[]"),
    "would refuse clients",
    "sim/readiness",
  ],
  [
    "a group is ready again once the site that refuses clients is primary",
    READY,
    witness("status/readiness", "...refusalsAt(primary)", "...[]"),
    "would refuse clients",
    "sim/readiness",
  ],
  [
    "a site that would refuse clients is an obstacle, although another one would take over",
    HOLDS,
    witness("status/readiness", "({ site }) => site === at", "() => true"),
    "would refuse clients",
    "sim/readiness",
  ],
  [
    "a site that would refuse clients is passed over",
    READY,
    witness("views/preflights", "stops: blocks &&", 'stops: (blocks || code === "not_listening") &&'),
    "would refuse clients",
    "sim/readiness",
  ],
  [
    "a port outside the fence leaves the group ready",
    READY,
    witness("status/readiness", "preflight.warnings.filter(isUnfenced)", "preflight.warnings.slice(0, 0)"),
    "outside the fence",
    "sim/readiness",
  ],
];

export const READINESS: readonly Mutant[] = BUGS.map(
  ([what, breaks, edit, name, file = "sim/unknown"], at) => ({
    id: `Y${at + 1}`,
    what,
    from: "own",
    breaks,
    edits: [edit],
    ...(name === undefined ? {} : { scenario: { file, name } }),
  }),
);
