/** Family M: linked groups that move apart or out of order, and moves at a time or to a site that is closed. */
import { type Edit, type Mutant, model, plan, policy, stateMachine, witness } from "../mutant.js";

const AS_ONE = "S6 MoveAsOne";
const IN_ORDER = "S6 MoveInOrder";
const WHEN_ALLOWED = "S5 MoveWhenAllowed";

const BUGS: readonly (readonly [what: string, breaks: string, ...edits: Edit[]])[] = [
  [
    "a failover takes only the groups whose own service is down",
    AS_ONE,
    policy(
      "together",
      "isLeft(siteOf(one) ?? to)",
      'isLeft(siteOf(one) ?? to) && (plan !== "failover" || isPrimaryDown(one))',
    ),
  ],
  [
    "a switchover takes only the group that was named",
    AS_ONE,
    policy("requests", "return { ...own, others };", "return own;"),
  ],
  [
    "a group begins to move before the others have passed their precheck",
    AS_ONE,
    model("together", 'step === "precheck" && plan.kind !== "rollback"', "false"),
  ],
  [
    "a group gets the new site before the one that it comes after serves there",
    IN_ORDER,
    model("together", "isDue && !hasArrived(share)", "false"),
  ],
  [
    "the group before counts as serving when it has the ticket",
    IN_ORDER,
    model("together", ' && (currentStep(plan)?.step ?? "announce") === "announce"', ""),
  ],
  [
    "a planned move stops a group while another one still needs it",
    IN_ORDER,
    model("together", "isLeaving && STOPPING_STEPS.includes(step)", "false"),
  ],
  [
    "a planned move ends for one group while another one can still fail",
    AS_ONE,
    model("together", "record === null && !isDue && isPlanned(plan)", "false"),
  ],
  [
    "the others go on when one group is rolled back",
    AS_ONE,
    plan("together", "undone !== undefined && (isPlanned(plan) || isUntouched(own) || isRegained)", "false"),
  ],
  [
    "a group gets the new site although the one that it comes after has failed",
    IN_ORDER,
    plan("together", "!isGranted(state, plan) && comesAfter(config, plan.group, share.plan.group)", "false"),
  ],
  [
    "a group goes back before the plans of the others have ended, so they never learn that it failed",
    AS_ONE,
    policy("decide", 'shares.find(({ plan }) => plan.status === "running")', "undefined"),
  ],
  [
    "a site is blamed for the failure of another group",
    AS_ONE,
    stateMachine("apply-plan", "command.because === undefined", "true"),
  ],
  [
    "a group at rest is not re-evaluated when something happens to its partner",
    AS_ONE,
    witness("switching/reconciler", "of setOf(config, group))", "of [])"),
  ],
  [
    "groups fail over to a site under maintenance",
    WHEN_ALLOWED,
    model("maintenance", "one.site === site", "false"),
  ],
  [
    "a failback does not wait for its window",
    WHEN_ALLOWED,
    policy("planned-moves", " && awaitedWindows(input).length === 0", ""),
  ],
];

export const TOGETHER: readonly Mutant[] = BUGS.map(([what, breaks, ...edits], at) => ({
  id: `M${at + 1}`,
  what,
  from: "own",
  breaks,
  edits,
  needs: what.includes("window") ? "window" : "together",
}));
