/** The problems in a status report, each with its cause, in the order in which people should read them. Pure. */

import type { GroupReport, StatusReport } from "../../core/model/admin.js";
import { type Condition, isAlarm, SEVERITIES } from "../../core/model/status/condition.js";
import { diagnose, diagnoseRecorded, hasProblem } from "../../core/model/status/diagnose.js";
import { hasUnrecognized } from "../../protocol/protobuf/unrecognized.js";
import { dataProblems } from "../data.js";
import { observedOf } from "../observing.js";
import { outcomeOf } from "../outcome.js";
import { stepTrouble } from "../plan.js";
import { isLed, notServedOf, unservedOf } from "../service.js";
import { causeInCluster, causeInGroup, causeOutsideGroup, link } from "./causes.js";
import { clusterProblems } from "./cluster.js";
import { faultsOf } from "./faults.js";
import { isFault, isRoot, type Problem, problem, type Surroundings, surroundingsOf } from "./problem.js";
import { WORDING } from "./wording.js";

/** Those of the cluster and of all groups. */
export function problemsOf(status: StatusReport): Problem[] {
  const around = surroundingsOf(status);
  const ofGroups = status.groups.flatMap((report) =>
    isLed(status) ? groupProblems(report, around) : leaderlessProblems(report, status),
  );
  const ofCluster = clusterProblems(status);
  const all = [...ofGroups, ...ofCluster];
  link(ofCluster, (one) => causeInCluster(one, all));
  link(ofGroups.filter(isRoot), (one) => causeOutsideGroup(one, ofCluster));
  return inOrder(all);
}

/** Those of one group, while there is a leader. */
export function groupProblems(report: GroupReport, around: Surroundings): Problem[] {
  const unserved = notServedOf(report);
  const conditions = diagnose(report, around.nowMs).filter(
    ({ code }) => !unserved || code !== "not_known_served",
  );
  const isLeaving = report.group.leave !== undefined;
  const blocking =
    observedOf(report) === null || report.fence !== "agent"
      ? []
      : around.agentsOf(report.group.id).filter(({ isShut }) => isShut);
  const all = [
    ...(isLeaving ? [] : faultsOf(report, around)),
    ...(unserved === null ? [] : [problem("not_served", "critical", unserved, report)]),
    ...blocking.map(({ agent }) => problem("agent_blocks", "notice", { agent }, report)),
    ...worded(conditions, report),
    ...dataProblems(report).map((point) => problem("database", "notice", point, report)),
    ...ofLastPlan(report, around.nowMs),
    ...(hasUnrecognized(report) ? [problem("unrecognized", "warning", null, report)] : []),
  ];
  link(all, (one) => causeInGroup(one, all, report));
  return inOrder(all);
}

/** Without a leader the verdicts are old, and only what the group was left with still holds. */
export function leaderlessProblems(report: GroupReport, status: StatusReport): Problem[] {
  const unserved = unservedOf(report, status);
  return [
    ...(unserved === null ? [] : [problem("not_served", "critical", unserved, report)]),
    ...worded(diagnoseRecorded(report.group), report).map((one) => ({ ...one, severity: "notice" as const })),
  ];
}

function worded(conditions: readonly Condition[], report: GroupReport): Problem[] {
  return conditions.filter(({ code }) => code in WORDING).map((one) => ({ ...one, report }) as Problem);
}

/** The fence may have ended what was wrong at the old site, and then only the plan's reason shows it. */
function ofLastPlan(report: GroupReport, nowMs: number): Problem[] {
  const { plan } = report.group;
  if (plan === null || (plan.status === "done" && outcomeOf(report, nowMs) === null)) return [];
  const isNews =
    plan.reason !== "" && (plan.status !== "done" || plan.kind === "failover" || plan.kind === "rollback");
  return [
    ...plan.steps
      .filter((step) => step.status === "skipped" && stepTrouble(step) !== null)
      .map((step) => problem("step_skipped", "info", step, report)),
    ...(isNews ? [problem("switch_reason", "info", plan, report)] : []),
  ];
}

/** What is critical comes first, then what has broken, since it is more likely the present incident. */
function inOrder(problems: readonly Problem[]): Problem[] {
  const rank = (one: Problem): number =>
    one.severity === "critical" ? 0 : isFault(one) ? 1 : 1 + SEVERITIES.indexOf(one.severity);
  return problems.toSorted((one, other) => rank(one) - rank(other));
}

/** What monitoring reports, worst first: each cause once. An outage is reported apart, before them. */
export function alarmsOf(problems: readonly Problem[]): Problem[] {
  const alarms = problems.filter((one) => isRoot(one) && isAlarm(one) && one.code !== "not_served");
  return alarms.toSorted(
    (one, other) => SEVERITIES.indexOf(one.severity) - SEVERITIES.indexOf(other.severity),
  );
}

/** Whether the group has a problem, or a state that this release does not recognise. */
export function isTroubled(report: GroupReport): boolean {
  return (
    hasProblem(report) ||
    (report.ownProbes ?? []).some(({ opinion }) => opinion !== "up") ||
    hasUnrecognized(report)
  );
}
