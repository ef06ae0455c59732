/** Family J: a check with `required: primary` that counts where it should not, or not where it should. */
import { type Edit, health, type Mutant, model, plan, policy, stateMachine } from "../mutant.js";

const DONE = "S6 DoneIsDone";
const ACTS = "S4 FaultIsActedUpon";
const STAYS = "S5 NoFalseSwitch";

const BUGS: readonly (readonly [what: string, breaks: string, scenario: string, edit: Edit])[] = [
  [
    "the check never counts",
    ACTS,
    "when it hangs",
    health("verdict", "isServiceExpected(current, site)", "false"),
  ],
  [
    "verify does not wait for the service",
    DONE,
    "when it hangs",
    plan("verify-service", 'verdict !== "up"', 'verdict === "down"'),
  ],
  [
    "an opinion of an earlier epoch counts",
    DONE,
    "before a rollback",
    health("verdict", "last?.evidence.epoch === epoch", "true"),
  ],
  [
    "a slow start is learned as packet loss",
    "S4 FaultIsSeen",
    "packet loss",
    health("target-watch", "this.config.atPrimary && ", "false && "),
  ],
  [
    "the check counts after a failed plan",
    "S6 EveryPlanEnds",
    "broken everywhere",
    model("primary-checks", 'plan.status === "done"', "true"),
  ],
  [
    "a group fails back to the service that failed",
    "S5 NoFlapping",
    "confirms the repair",
    policy("planned-moves", "whyUnrepaired(input, site) ??", ""),
  ],
  [
    "a route is given up because the old site is up as a standby",
    "S6 GivenUpTooSoon",
    "keeps trying its route",
    plan("plan", "leavesFailedSite(plan)", "false"),
  ],
  [
    "a mistyped check moves the first primary",
    STAYS,
    "mistyped check",
    plan("failure", 'plan.kind === "initial"', "false"),
  ],
  [
    "a restored primary fails before its service could start",
    STAYS,
    "restored primary",
    stateMachine("new-checks", "awaited.length === 0", "true"),
  ],
];

export const COLD_STANDBY: readonly Mutant[] = BUGS.map(([what, breaks, name, edit], at) => ({
  id: `J${at + 1}`,
  what,
  from: "own",
  breaks,
  edits: [edit],
  needs: "cold",
  scenario: { file: "sim/cold-standby", name },
}));
