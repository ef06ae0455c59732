/** Family W: a plan that does not heed its new site, or heeds it too much. */
import { type Edit, health, type Mutant, plan, policy, witness } from "../mutant.js";

const FRESH = "S6 FreshReport";
const ENDS = "S6 NoWaitForTheDead";
const STAYS = "S6 GivenUpTooSoon";

const BUGS: readonly (readonly [what: string, breaks: string, scenario: string, edit: Edit])[] = [
  [
    "an agent's report from before the decision counts as fresh",
    FRESH,
    "does not hear the leader",
    witness("switching/new-site-watch", "claim.seen >= epoch && ", ""),
  ],
  [
    "a probe from before the decision counts as fresh",
    FRESH,
    "service has just died",
    health("health", " && answeredMs >= sinceMs", ""),
  ],
  [
    "answers stay fresh throughout a long drain",
    FRESH,
    "after a long drain",
    witness("switching/new-site-watch", " && monoMs - last.checkedAtMonoMs <= FRESH_MS", ""),
  ],
  [
    "a leader that alone cannot reach the new site blocks every planned move",
    STAYS,
    "alone cannot reach",
    health("health", "> 2 * noticedMs", "> Infinity"),
  ],
  [
    "a lost agent ends no step while the service still answers",
    ENDS,
    "hanging promote",
    plan("new-site", "return isAgentLost ||", "return"),
  ],
  [
    "a service that its promote hook restarts ends the plan",
    STAYS,
    "restarts the service",
    plan("new-site", "mayBeRestarting && !isHostLost", "false && !isHostLost"),
  ],
  [
    "a service that its promote hook restarted is left at once",
    "S5 NoFalseSwitch",
    "restarts the service",
    policy("failover", "if (mayBeRecovering(input, primary))", "if (false)"),
  ],
  [
    "a failover gives up its only candidate",
    STAYS,
    "nowhere else to go",
    plan("new-site", " || !hasAlternative(input, plan, step)", ""),
  ],
  [
    "a planned move holds back a failover",
    "S4 ReadyIsTrue",
    "follows a switchover at once",
    policy("after-planned-move", 'last.kind !== "failover"', "false"),
  ],
  [
    "a failover holds back no failover",
    "S5 HoldDown",
    "follows a switchover at once",
    policy("after-planned-move", 'last.kind !== "failover"', "true"),
  ],
  [
    "a failover is given up for a site that suits only one of its groups",
    STAYS,
    "down for a partner",
    policy("what-if", ".every((one) => suits", ".some((one) => suits"),
  ],
  [
    "a planned move is rolled back early to a site that is lost",
    "S6 WayBack",
    "old site that is lost",
    plan("new-site", " || isHostLost(input, from)", ""),
  ],
  [
    "a site that has served is left early for one with old data",
    "S5 NoUnfitPrimary",
    "back to old data",
    plan("new-site", "!hasServed ||", "true ||"),
  ],
  [
    "a check for promotion counts before it can have noticed the move",
    "S5 NoUnfitPrimary",
    "verdict from before",
    policy("after-planned-move", "? promotionLagMs(member)", "? 0"),
  ],
  [
    "a forced failover counts as a planned move",
    "S5 HoldDown",
    "forced failover",
    policy("after-planned-move", '!("leavesDownSite" in last)', "true"),
  ],
];

export const NEW_SITE: readonly Mutant[] = BUGS.map(([what, breaks, name, edit], at) => ({
  id: `W${at + 1}`,
  what,
  from: "own",
  breaks,
  edits: [edit],
  scenario: { file: "sim/new-site", name },
}));
