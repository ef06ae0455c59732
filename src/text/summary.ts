/**
 * The state of the cluster in a few lines: what clients see or what has just happened, who is primary, whether it could
 * fail over now, and what is wrong. Pure.
 */

import { shortened } from "../core/base/shortened.js";
import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { primaryOf } from "../core/model/status/diagnose.js";
import { lastLed, renderNextSteps } from "./leaderless.js";
import { observedOf } from "./observing.js";
import { formatOutcomes, type Outcome, outcomeOf, sharedStandby } from "./outcome.js";
import { FEW_GROUPS } from "./overview.js";
import { leaderProblem } from "./problems/cluster.js";
import { alarmsOf, isTroubled, problemsOf } from "./problems/find.js";
import { describeProblem, lineOf } from "./problems/wording.js";
import { readinessInBrief } from "./readiness.js";
import { isLed, notServedOf, unservedLines } from "./service.js";
import { type Paint, printable } from "./terminal.js";
import { plural } from "./words.js";

/** Above this number, groups are counted instead of named. */
const NAMED_MAX = 5;
/** With many groups, the maximum number of distinct statements in one line. */
const STATEMENTS_MAX = 4;

export interface StatusAlarm {
  readonly level: "warning" | "critical";
  readonly text: string;
}

/** What monitoring reports besides `unservedLines`, worst first: each cause, with the symptom that makes it so bad. */
export function findingsOf(status: StatusReport): StatusAlarm[] {
  const problems = isLed(status) ? problemsOf(status) : [leaderProblem(status)];
  const symptoms = new Map(
    problems
      .toReversed()
      .flatMap((one) =>
        one.severity === one.causedBy?.severity && one.code !== "not_served" ? [[one.causedBy, one]] : [],
      ),
  );
  return alarmsOf(problems).map((one) => {
    const lines = [one, symptoms.get(one)].flatMap((said) =>
      said ? lineOf(said, status.clusterTimeMs) : [],
    );
    const text =
      one.report === null
        ? describeProblem(one, status.clusterTimeMs)
        : `${one.report.group.id}: ${lines.join("; ")}`;
    return { level: one.severity === "critical" ? "critical" : "warning", text };
  });
}

/** An outage comes first. A mere suspicion follows the missing leader, which explains why nothing is certain. */
function alarmLines(status: StatusReport): string[] {
  const lines = unservedLines(status);
  const hasOutage = lines.length > 0 && status.groups.some((one) => notServedOf(one) !== null);
  return isLed(status)
    ? lines
    : lines.toSpliced(hasOutage ? 1 : 0, 0, describeProblem(leaderProblem(status)));
}

/** The first lines of `pointsman status --verbose`. */
export function renderSummary(report: StatusReport, paint: Paint): string[] {
  const status = printable(report);
  const [worst, ...others] = findingsOf(status);
  const lines = [...headlines(status, paint), ...countLines(status), ...primaryLines(status)];
  if (worst !== undefined && isLed(status)) {
    const colour = worst.level === "critical" ? paint.red : paint.yellow;
    lines.push(colour(`${worst.level.padEnd(8)}  ${worst.text}${more(others.length)}`));
  }
  return isLed(status) ? lines : [...lines, "", ...renderNextSteps(status, paint)];
}

/** What is not served and that the state is old, or else what has just moved. */
export function headlines(status: StatusReport, paint: Paint): string[] {
  const outcomes = headlineOutcomes(status);
  if (outcomes.length > 0) return [paint.bold(`${formatOutcomes(outcomes)}.`)];
  return alarmLines(status).map(paint.red);
}

/** The recent moves, unless that good news would hide bad news. */
function headlineOutcomes(status: StatusReport): Outcome[] {
  const isBad =
    !isLed(status) || unservedLines(status).length > 0 || findingsOf(status)[0]?.level === "critical";
  return isBad ? [] : status.groups.flatMap((one) => outcomeOf(one, status.clusterTimeMs) ?? []);
}

/** The groups of which the headline says that they have no standby. */
export function saidToLackStandby(status: StatusReport): string[] {
  const outcomes = headlineOutcomes(status);
  return sharedStandby(outcomes) === null ? [] : outcomes.map(({ group }) => group);
}

export function countLines(status: StatusReport): string[] {
  const { groups, selection } = status;
  const { matching = groups.length, configured = matching } = selection ?? {};
  if (!isLed(status) || (groups.length <= FEW_GROUPS && matching <= groups.length)) return [];
  const troubled = groups.filter(isTroubled).length;
  const left = configured === matching ? "" : ` (of ${configured} in all)`;
  return [`groups    ${matching - troubled} fine, ${troubled} not${left}`];
}

export function primaryLines(status: StatusReport): string[] {
  const { groups } = status;
  if (groups.length === 0) return [];
  const primary = groupByText(groups, formatSite);
  if (!isLed(status)) return [`primary   last known, ${lastLed(status)}: ${primary}`];
  return [`primary   ${primary}`, `failover  ${groupByText(groups, formatFailover)}`];
}

/** What a monitoring plugin prints and how it exits. */
export interface CheckResult {
  readonly state: "ok" | "warning" | "critical" | "unknown";
  readonly exit: number;
  readonly message: string;
}

/** The exit codes that monitoring systems understand. */
const CHECK_EXIT = { ok: 0, warning: 1, critical: 2, unknown: 3 } as const;

/** The worst finding, or else the primary sites. */
export function checkStatus(report: StatusReport): CheckResult {
  const status = printable(report);
  const [worst, ...others] = findingsOf(status);
  const [unserved] = unservedLines(status);
  if (unserved !== undefined && !isLed(status)) return checkResult("critical", alarmLines(status).join("; "));
  if (unserved !== undefined)
    return checkResult(
      "critical",
      worst === undefined ? unserved : `${unserved}; ${worst.text}${more(others.length)}`,
    );
  if (worst === undefined && status.groups.length === 0) return checkResult("ok", "no group matches");
  const label = status.groups.every(observedOf) ? "" : "primary ";
  if (worst === undefined) return checkResult("ok", label + groupByText(status.groups, formatSite));
  return checkResult(worst.level, `${worst.text}${more(others.length)}`);
}

/** A result with its exit code. */
export function checkResult(state: CheckResult["state"], message: string): CheckResult {
  return { state, exit: CHECK_EXIT[state], message };
}

function formatSite(report: GroupReport): string {
  const observed = observedOf(report);
  return observed === null ? (primaryOf(report) ?? "NONE") : `only observing, ${observed.serving}`;
}

function more(count: number): string {
  return count === 0 ? "" : ` (and ${count} more)`;
}

/** Whether the group would move automatically if its primary failed now. */
function formatFailover(report: GroupReport): string {
  const { group, readiness } = report;
  const observed = observedOf(report);
  if (observed !== null) return `off, ${observed.outlook}`;
  if (group.plan?.status === "running") return `under way to ${group.plan.to}`;
  return readinessInBrief(readiness);
}

/** "shop, files: lyon; mail: paris": groups with the same text are listed together. */
function groupByText(groups: readonly GroupReport[], words: (report: GroupReport) => string): string {
  const together = new Map<string, string[]>();
  for (const report of groups) {
    const said = words(report);
    const names = together.get(said) ?? [];
    names.push(report.group.id);
    together.set(said, names);
  }
  const sayings = [...together];
  const isMany = groups.length > FEW_GROUPS;
  if (isMany) sayings.sort(([, one], [, other]) => other.length - one.length);
  const left = isMany ? sayings.splice(STATEMENTS_MAX).flatMap(([, names]) => names) : [];
  const parts = sayings.map(([said, names]) =>
    isMany && names.length > NAMED_MAX ? `${names.length} groups: ${said}` : `${someNames(names)}: ${said}`,
  );
  return [...parts, ...(left.length === 0 ? [] : [`and ${plural(left.length, "other group")}`])].join("; ");
}

/** "a, b, c, d, e and 7 more". */
export function someNames(names: readonly string[]): string {
  return shortened(names, NAMED_MAX);
}
