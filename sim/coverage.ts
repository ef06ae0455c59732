/**
 * Coverage: which situations a run reached. A simulator that never killed a leader in the middle of a route step says
 * nothing about that moment. So each run lists the coverage marks that it reached, a sweep prints those that no run
 * reached, and plans that reach new ones are varied and played again (plan-variants.ts).
 *
 * Most marks come from the closed lists of the code itself: kinds of audit records, refusals, outcomes, warnings. A
 * shape is a summary of the whole state: who is running and leading, and how far each group's switch has got.
 */

import { REFUSAL_CODE_LIST } from "../src/core/model/code.js";
import { isNote } from "../src/core/model/record.js";
import type { PlanKind, StepName } from "../src/core/model/state.js";
import type { Effect, PublishedEvent } from "../src/core/witness/contract.js";
import { isExpiry } from "./checks/holds.js";
import { FIRST_GROUPS } from "./document.js";
import { leads, type Process, type World } from "./world.js";

const STEPS: readonly StepName[] = ["precheck", "drain", "fence", "promote", "route", "verify"];
const PLANS: readonly PlanKind[] = ["initial", "failover", "failback", "switchover", "rollback"];
const WARNINGS = ["disk_stalled", "no_member", "no_voice", "other_disk", "stalled"];
const OUTCOMES = ["ok", "disagree", "dns_refused", "hook_failed", "hook_tempfail", "stale_epoch", "timeout"];
/** Refusals that no simulated request can cause. */
const UNASKED: readonly string[] = [
  "unknown_group",
  "unknown_site",
  "unknown_witness",
  "invalid",
  "not_learner",
  "last_voter",
  "older_release",
  "recovering",
  "session_expired",
  "session_stale",
  "config_forbidden",
  "trial_failed",
];

/** Endings that are impossible for these kinds of plan. */
const NEVER: ReadonlySet<string> = new Set(["initial rolled_back", "rollback rolled_back"]);

export const OUTLIVED = "a primary had to outlive its lease without a leader";

/** Every mark that can be reached. */
export const COVERAGE_MARKS: readonly string[] = [
  ...STEPS.map((step) => `leader lost while ${step} was under way`),
  ...PLANS.flatMap((plan) => ["done", "failed", "rolled_back"].map((end) => `${plan} ${end}`)),
  ...WARNINGS.map((code) => `warned of ${code}`),
  ...OUTCOMES.map((code) => `a step ended with ${code}`),
  ...REFUSAL_CODE_LIST.filter((code) => !UNASKED.includes(code)).map((code) => `refused with ${code}`),
  "two witnesses led at once, in different terms",
  "a snapshot was installed",
  "a log was cut",
  OUTLIVED,
  "an operator vouched that hosts are off",
  "a hook powered a site off",
  "a leader came back from a pause with a plan under way",
  "a witness won back what its disk had lost",
  "a disk was refused",
  "a full disk ended a witness",
  "a witness joined, and votes",
  "a failed switch put a group on hold",
  "a hold expired",
].filter((mark) => !NEVER.has(mark));

export interface Seen {
  readonly marks: Set<string>;
  readonly shapes: ReadonlySet<string>;
}

/** Watches a world; the returned sets fill as it runs. */
export function watchCoverage(world: World): Seen {
  const marks = new Set<string>();
  const shapes = new Set<string>();
  world.watch({
    onEffect: (process, effect) => {
      for (const mark of marksOf(process, effect)) marks.add(mark);
      if (effect.kind !== "publish") return;
      if (effect.event.kind === "role" && world.processes.filter(leads).length > 1)
        marks.add("two witnesses led at once, in different terms");
      shapes.add(shapeOf(world));
    },
    onStart: ({ disk }) => {
      if (disk.isRecovering) marks.add("a witness won back what its disk had lost");
    },
    onRefused: () => void marks.add("a disk was refused"),
    onCrash: (process) => {
      if (process.isDiskFull) marks.add("a full disk ended a witness");
      for (const step of leads(process) ? stepsUnderWay(process) : [])
        marks.add(`leader lost while ${step} was under way`);
    },
    onResume: (process) => {
      if (leads(process) && stepsUnderWay(process).length > 0)
        marks.add("a leader came back from a pause with a plan under way");
    },
  });
  return { marks, shapes };
}

function marksOf(process: Process, effect: Effect): string[] {
  switch (effect.kind) {
    case "persist":
      return effect.snapshot === null ? [] : ["a snapshot was installed"];
    case "compact":
      return ["a log was cut"];
    case "reply":
      return effect.response.kind === "refused" ? [`refused with ${effect.response.code}`] : [];
    case "publish":
      return marksOfEvent(process, effect.event);
    default:
      return [];
  }
}

function marksOfEvent({ witness }: Process, event: PublishedEvent): string[] {
  if (event.kind === "warning") return [`warned of ${event.code}`];
  if (event.kind !== "audit") return [];
  const { kind, group, message } = event.record;
  if (isExpiry({ kind, message })) return ["a hold expired"];
  if (kind === "member" && message.includes("votes from now on")) return ["a witness joined, and votes"];
  if (isNote({ kind }) && message.includes("are powered off:"))
    return ["an operator vouched that hosts are off"];
  if (isNote({ kind }) && message.includes("has powered off site")) return ["a hook powered a site off"];
  const state = witness?.state.groups[group ?? ""];
  const plan = state?.plan;
  if (plan === undefined || plan === null) return [];
  switch (kind) {
    case "plan_done":
    case "plan_failed":
    case "plan_rolled_back":
      return [
        `${plan.kind} ${plan.status}`,
        ...(state?.mode === "hold" && kind === "plan_failed" ? ["a failed switch put a group on hold"] : []),
      ];
    case "step_finished":
      return plan.steps.flatMap(({ outcome }) =>
        outcome === null ? [] : [`a step ended with ${outcome.code}`],
      );
    default:
      return [];
  }
}

function stepsUnderWay({ witness }: Process): StepName[] {
  return Object.values(witness?.state.groups ?? {}).flatMap(({ plan }) => {
    const record = plan?.status === "running" ? plan.steps[plan.cursor] : undefined;
    return record?.status === "begun" ? [record.step] : [];
  });
}

function shapeOf({ processes }: World): string {
  const roles = processes.map((process) =>
    process.witness === null ? "-" : process.paused ? "p" : leads(process) ? "L" : "f",
  );
  const newest = processes
    .flatMap(({ witness }) => (witness === null ? [] : [witness.state]))
    .sort((a, b) => b.appliedIndex - a.appliedIndex)[0];
  const groups = FIRST_GROUPS.flatMap((id) => newest?.groups[id] ?? []).map(({ ticket, mode, plan }) => {
    const step = plan?.steps[plan.cursor];
    return [ticket.status, mode, plan?.kind, plan?.status, step?.step, step?.status].join(" ");
  });
  return [roles.sort().join(""), ...groups].join(", ");
}
