/** Family Q: failures that are confirmed too soon, too late, or with too many probes. */
import { type Edit, health, type Mutant, witness } from "../mutant.js";

const TOO_SOON = "S5 NoFalseAlarm";
const TOO_LATE = "S4 ProbedAgain";

const BUGS: readonly (readonly [what: string, breaks: string, ...edits: Edit[]])[] = [
  [
    "`fall` refusals are enough, however close together",
    TOO_SOON,
    health("target-watch", "this.#definites >= fall && hasLasted", "this.#definites >= fall"),
  ],
  [
    "a refusal that has lasted for `confirm` is enough, however few probes saw it",
    TOO_SOON,
    health("target-watch", "this.#definites >= fall && hasLasted", "hasLasted"),
  ],
  [
    "`confirm` counts from the first refusal ever, although the service has answered since",
    TOO_SOON,
    health("target-watch", "this.#refusedSinceMs = nowMs;", "this.#refusedSinceMs ||= nowMs;"),
  ],
  [
    "`confirm` counts from the latest refusal",
    "S4 FaultIsSeen",
    health("target-watch", "if (this.#definites === 0)", "if (true)"),
  ],
  [
    "a refusal is confirmed only at the regular interval",
    TOO_LATE,
    health("health", "if (confirmAtMs !== null)", "if (false)"),
  ],
  [
    "a service that is down is probed at every tick",
    "S8 Cost",
    health("target-watch", " || this.#isRefusing)", ")"),
  ],
  [
    "the end of a kept connection is ignored",
    TOO_LATE,
    witness("witness", "return this.#observer.detector.askAgain(input.target, context.monoMs);", "return;"),
  ],
  [
    "a target is probed early only once, ever",
    TOO_LATE,
    health("health", "schedule.askedAgainMs = nowMs;", "schedule.askedAgainMs = Infinity;"),
  ],
  [
    "the other witnesses are not told of a refusal",
    TOO_LATE,
    health("health", "this.#refused.push(watch.key);", ""),
  ],
  [
    "the standby is not probed early, so the failover waits for it",
    TOO_LATE,
    health("health", "if (site !== failing)", "if (false)"),
  ],
  [
    "every closed connection triggers a probe",
    "S8 Cost",
    health("health", "schedule.askedAgainMs = nowMs;", ""),
  ],
  [
    "silence does not count after `fall` refusals that have not lasted yet",
    "S4 FaultIsSeen",
    health("target-watch", "if (this.#isRefusing)", "if (this.#definites >= fall)"),
  ],
  [
    "a standby that has begun to refuse counts as heard",
    "S5 OneCauseMovesNothing",
    health("target-watch", "this.config.confirmMs !== undefined && this.#definites > 0", "false"),
  ],
  [
    "silence is counted by probes, however short the time",
    "S5 SilenceLasts",
    health("target-watch", "sentMs - this.#silentSinceMs < quick.leastMs", "false"),
  ],
  [
    "a silent target is probed only at its interval",
    TOO_LATE,
    health("health", "&& !watch.isDueInRun(nowMs)", ""),
  ],
  ["a silent target is probed at every tick", "S8 Cost", health("health", "watch.onSentInRun(nowMs);", ";")],
  [
    "a probe that times out after a later one was answered begins a run of silence",
    "S5 SilenceLasts",
    health("health", "isAnswer ? one.probe > probe", "false ? one.probe > probe"),
  ],
  [
    "bursts of loss teach a path nothing",
    TOO_SOON,
    health(
      "target-watch",
      "this.path.loss.learn(Math.min(run, RUN_MAX))",
      "this.path.loss.learn(quick === null ? run : 0)",
    ),
  ],
  [
    "gaps between an agent's reports teach nothing",
    TOO_SOON,
    health("agent-watch", "GAP_FACTOR * gapMs", "0"),
  ],
];

export const CONFIRMATION: readonly Mutant[] = BUGS.map(([what, breaks, ...edits], at) => ({
  id: `Q${at + 1}`,
  what,
  from: "own",
  breaks,
  edits,
  needs: "confirmMs",
}));
