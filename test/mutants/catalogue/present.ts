/** Family N, from 70: old state or old news is passed off as current. */
import { type Mutant, stateMachine, witness } from "../mutant.js";

/** What is wrong, words from the name of the test that notices, and the edit. */
const BUGS: readonly (readonly [string, string, Mutant["edits"][number]])[] = [
  [
    "a heartbeat hides that the follower is behind",
    "missed a move",
    witness("status/freshness", "commit >= appliedIndex", "true"),
  ],
  [
    "a superseded witness does not say so",
    "superseded witness",
    witness("witness", "this.#generations.whyNotVoting ?? this.#freshness", "this.#freshness"),
  ],
  [
    "a removed witness ignores the others' word",
    "in its absence",
    witness("status/freshness", "this.#refusal !== null", "false"),
  ],
  [
    "people get outdated good news",
    "is one message",
    witness("alerts/present", "!isMisleading(state, one)", "true"),
  ],
  [
    "messages to people do not wait for a takeover's result",
    "is one message",
    witness("alerts/notifier", "TAKEOVER_MS = 60_000", "TAKEOVER_MS = 0"),
  ],
  [
    "a stuck takeover silences mail for ever",
    "gets stuck",
    witness("alerts/notifier", "TAKEOVER_MS = 60_000", "TAKEOVER_MS = Infinity"),
  ],
  [
    "a failure is dated from one witness's bad path",
    "bad path",
    witness("views/failure-ages", "OUTVOTED_MS = 10_000", "OUTVOTED_MS = Infinity"),
  ],
  [
    "an observed group reports that it cannot fail over",
    "only observes",
    stateMachine("notices", 'mode === "observe"', "false"),
  ],
  [
    "trouble that has ended is reported as lasting",
    "hold that has ended",
    witness("alerts/present", 'event !== "switch_failed"', "false"),
  ],
];

export const PRESENT: readonly Mutant[] = BUGS.map(([what, name, edit], at) => ({
  id: `N${at + 70}`,
  what,
  from: "own",
  breaks: "S7 PeopleAreTold",
  edits: [edit],
  scenario: { file: "sim/present", name },
}));
