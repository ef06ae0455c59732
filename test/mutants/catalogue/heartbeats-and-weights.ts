/** Family V: heartbeats, degraded sites and watched processes that move a group wrongly, or not at all. */
import { agent, type Edit, health, type Mutant, policy, witness } from "../mutant.js";

type Needs = NonNullable<Mutant["needs"]>;

const FALSE_ALARM = "S5 NoFalseAlarm";

const BUGS: readonly (readonly [what: string, breaks: string, needs: Needs, ...edits: Edit[]])[] = [
  [
    "one lost beat takes the target down",
    FALSE_ALARM,
    "heartbeats",
    health("heartbeat-watch", 'return "overdue";', 'return "down";'),
  ],
  [
    "a witness that has just started takes the missing beat for a failure",
    FALSE_ALARM,
    "heartbeats",
    health("heartbeat-watch", "listensUntilMs: nowMs + limitMs,", "listensUntilMs: nowMs,"),
  ],
  [
    "the beats that a witness missed in its own stall count against their sender",
    FALSE_ALARM,
    "heartbeats",
    health("health", "this.#heartbeats.onStall(gapMs, nowMs);", ""),
  ],
  [
    "a repeated beat counts as a new one",
    "S4 BeatsAge",
    "heartbeats",
    health("heartbeat-watch", "Math.max(nowMs - ageMs, this.#last(name))", "nowMs"),
  ],
  [
    "an old beat of another witness replaces a newer one",
    FALSE_ALARM,
    "heartbeats",
    health("heartbeat-watch", "Math.max(nowMs - ageMs, this.#last(name))", "nowMs - ageMs"),
  ],
  [
    "witnesses pass on beats that they were only told of",
    "S4 BeatsAge",
    "heartbeats",
    health("heartbeat-watch", "nowMs - (this.#ownMs.get(name) ?? nowMs)", "nowMs - this.#last(name)"),
  ],
  [
    "beats are not passed on",
    "S5 LostBeatsMoveNothing",
    "heartbeats",
    witness("views/observer", "this.#beatRelay.onTick();", ""),
  ],
  [
    "a standby whose beat is overdue counts as heard",
    "S5 OneCauseMovesNothing",
    "heartbeats",
    health("heartbeat-watch", 'if (one.status === "beating")', 'if (one.status !== "down")'),
  ],
  [
    "the standby whose beats come back first gets the group",
    "S5 OneCauseMovesNothing",
    "heartbeats",
    health("heartbeat-watch", "one.backMs = nowMs;", ";"),
  ],
  [
    "a degraded primary is left before that has lasted",
    "S5 DecidedOnRecord",
    "weights",
    policy("degraded", ".filter((target) => hasLasted(input, target))", ""),
  ],
  [
    "a group fails back to a degraded site",
    "S5 DecidedOnRecord",
    "weights",
    policy("degraded", "gain >= 0", "true"),
  ],
  [
    "a degraded primary is left for a site that is worse",
    "S5 DecidedOnRecord",
    "weights",
    policy("degraded", "gain > 0", "true"),
  ],
  [
    "a degraded primary is left during the hold-down",
    "S5 HoldDown",
    "weights",
    policy("planned-moves", "to !== undefined && limits.length === 0", "to !== undefined"),
  ],
  [
    "a leader stops looking at a group whose primary has just become degraded",
    "S4 FaultIsActedUpon",
    "weights",
    policy("decide", "degrading(input, site).length > 0", "false"),
  ],
  [
    "the end of a process is reported before `confirm` is over",
    FALSE_ALARM,
    "process_ends",
    agent("watches", "monoMs - sinceMonoMs < rule.confirmMs", "false"),
  ],
  [
    "a process that is back is still reported as ended",
    FALSE_ALARM,
    "process_ends",
    agent("watches", "this.#absent.delete(watch);", ";"),
  ],
  [
    "the end of a process waits for the next regular report",
    "S4 EndIsReported",
    "process_ends",
    agent("watches", "return this.trouble !== trouble ||", "return"),
  ],
];

export const HEARTBEATS_AND_WEIGHTS: readonly Mutant[] = BUGS.map(([what, breaks, needs, ...edits], at) => ({
  id: `V${at + 1}`,
  what,
  from: "own",
  breaks,
  edits,
  needs,
}));
