/**
 * `pointsman status --verbose`, and the parts that short-status.ts shares with it.
 *
 * First a summary, then the answering witness and the age of its state, then the problems, then each group: primary,
 * policy status, plan, and each witness's view. Pure: a report and colours in, text out; every age counts from the
 * report's own cluster time.
 */

import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { planName } from "../core/model/plan-text.js";
import { hasUnrecognized } from "../protocol/protobuf/unrecognized.js";
import { dataLines, withoutDataVerdicts } from "./data.js";
import { failsafeLines } from "./failsafe.js";
import { lastLed, renderOwnProbes } from "./leaderless.js";
import { renderMatrix } from "./matrix.js";
import { runtimeWarnings } from "./node-weakness.js";
import { observedOf } from "./observing.js";
import { type Alike, overviewOf } from "./overview.js";
import { renderPlan } from "./plan.js";
import { clusterProblems, isEmpty } from "./problems/cluster.js";
import { groupProblems, leaderlessProblems } from "./problems/find.js";
import { isRoot, type ProblemCode, surroundingsOf } from "./problems/problem.js";
import { describeProblem, lineOf } from "./problems/wording.js";
import { renderReadiness } from "./readiness.js";
import { formatClients, isLed, unservedOf } from "./service.js";
import { renderSummary, someNames } from "./summary.js";
import { indent } from "./table.js";
import { type Paint, printable } from "./terminal.js";
import { tlsLines } from "./tls.js";
import { plural, span } from "./words.js";

/** Maximum number of lines for groups that have problems and are not shown in full. */
const LISTED_MAX = 10;

/** The problems that the verbose status shows in sections of their own. */
const HAVE_SECTIONS: readonly ProblemCode[] = [
  ...(["not_served", "not_known_served", "not_moving", "about_to_move", "check_fails", "database"] as const),
  ...(["agent_fault", "misdirected", "not_ready", "warning", "no_standby"] as const),
  ...(["switch_failed", "switch_reason", "step_skipped"] as const),
];

/** The problems that the first lines, or the last, show. */
export const IN_HEADLINES: readonly ProblemCode[] = ["no_leader", "outdated", "not_served", "no_groups"];

/** The whole screen, with each group in full. */
export function renderStatus(report: StatusReport, paint: Paint): string {
  const status = printable(report);
  const lines = clusterLines(status, paint);
  for (const group of status.groups) {
    lines.push("", ...renderGroup(group, status, paint));
  }
  return [...lines, ...noGroupLines(status)].join("\n").trimStart();
}

export function noGroupLines(status: StatusReport): string[] {
  return status.groups.length > 0
    ? []
    : ["", isEmpty(status) ? "no group is configured" : "no group matches"];
}

/** The screen for many groups. `report` may have them in brief; `full` details the groups that `overviewOf` shows. */
export function renderOverview(report: StatusReport, full: StatusReport, paint: Paint): string {
  const [status, details] = [printable(report), printable(full)];
  const groups = overviewLines(status, details, paint, (one) => renderGroup(one, details, paint));
  return [...clusterLines(status, paint), ...groups].join("\n");
}

export function overviewLines(
  status: StatusReport,
  details: StatusReport,
  paint: Paint,
  render: (report: GroupReport) => string[],
): string[] {
  const { shown, listed } = overviewOf(status);
  const lines: string[] = [];
  for (const { example, others } of shown) {
    const whole = details.groups.find(({ group }) => group.id === example.group.id);
    // A new configuration may have removed the group between the two answers.
    if (whole !== undefined) lines.push("", ...render(whole));
    if (others.length > 0)
      lines.push(
        paint.yellow(`  ${plural(others.length, "more group")} in the same state: ${someNames(others)}`),
      );
  }
  if (listed.length > 0) lines.push("", "other groups with problems:");
  for (const alike of listed.slice(0, LISTED_MAX)) lines.push(paint.yellow(`  ${alikeLine(alike, status)}`));
  const left = listed.slice(LISTED_MAX).reduce((sum, { others }) => sum + 1 + others.length, 0);
  if (left > 0) lines.push(paint.yellow(`  and ${plural(left, "more group")}`));
  lines.push("", paint.dim("To see more: pointsman status GROUP, --problems --all, or --all"));
  return lines;
}

function alikeLine({ example, others }: Alike, status: StatusReport): string {
  const [first] = isLed(status) ? groupProblems(example, surroundingsOf(status)).filter(isRoot) : [];
  const words =
    unservedOf(example, status)?.verdict ??
    (first ? lineOf(first, status.clusterTimeMs) : "not known without a leader");
  return `${someNames([example.group.id, ...others])}: ${words}`;
}

function clusterLines(status: StatusReport, paint: Paint): string[] {
  return [
    ...renderSummary(status, paint),
    "",
    headline(status, paint),
    ...tlsLines(status.tls),
    ...[
      ...clusterProblems(status)
        .filter(({ code }) => !IN_HEADLINES.includes(code))
        .map((one) => describeProblem(one, status.clusterTimeMs)),
      ...runtimeWarnings(status.runtimes),
    ].map((warning) => paint.yellow(`! ${warning}`)),
  ];
}

function headline(status: StatusReport, paint: Paint): string {
  const { raft } = status;
  const leader = isLed(status) ? `leader ${paint.bold(raft.leader)}` : paint.red("NO LEADER");
  const role = raft.role === "leader" ? "the leader" : raft.role;
  const age =
    raft.role === "leader" || !isLed(status) || status.leaderContactAgeMs === null
      ? ""
      : `, heard from the leader ${span(status.leaderContactAgeMs)} ago`;
  const config = status.configVersion === null ? "none" : String(status.configVersion);
  return [
    `cluster ${paint.bold(status.cluster)}`,
    leader,
    `term ${raft.term}`,
    `answered by ${status.witness} (${role}${age})`,
    `log ${raft.applied}`,
    `config ${config}`,
  ].join("   ");
}

function renderGroup(whole: GroupReport, status: StatusReport, paint: Paint): string[] {
  if (!isLed(status)) return renderLeaderlessGroup(whole, status, paint);
  const report = withoutDataVerdicts(whole);
  const { group } = report;
  const nowMs = status.clusterTimeMs;
  const fields = [
    `GROUP ${paint.bold(group.id)}`,
    formatPrimary(report, paint),
    `epoch ${group.ticket.epoch}`,
    ...groupFields(report, paint),
  ];
  const lines = [fields.join("   "), ...indent(clientLines(report, paint), 2)];
  for (const one of groupProblems(whole, surroundingsOf(status)))
    if (!HAVE_SECTIONS.includes(one.code)) lines.push(paint.yellow(`  ! ${describeProblem(one, nowMs)}`));
  const { standing, readiness } = report;
  const why = `${standing.noteworthy ? "! " : ""}${standing.action}: ${standing.message}`;
  lines.push(`  why   ${standing.noteworthy ? paint.yellow(why) : why} ${paint.dim(`[${standing.code}]`)}`);
  lines.push(...indent(renderReadiness(readiness, paint, standing.message), 2));
  lines.push(...indent(failsafeLines(report, status, paint), 2));
  lines.push(...indent(dataLines(whole, paint, group.plan?.epoch), 2));
  if (group.plan !== null) {
    const [first, ...rest] = renderPlan(group.plan, nowMs, paint, true);
    lines.push(`  plan  ${first}`, ...indent(rest, 8));
  }
  lines.push(...indent(renderMatrix(report, status.witnesses, nowMs, paint), 2));
  return lines;
}

/** The group's mode, fence and partners, as fields of its first line. */
export function groupFields(report: GroupReport, paint: Paint): string[] {
  const { group, together } = report;
  return [
    group.mode === "hold" ? paint.yellow("HOLD") : group.mode.replace("observe", "OBSERVING"),
    // Nothing fences an observed group yet.
    ...(observedOf(report) === null ? [formatFence(report, paint)] : []),
    ...(together === undefined ? [] : [`moves with ${together.filter((id) => id !== group.id).join(", ")}`]),
  ];
}

/** The group's running plan and warnings at the time when the leader was lost. */
export function pastLines(report: GroupReport, status: StatusReport, paint: Paint): string[] {
  const { plan } = report.group;
  const past = [
    ...(plan?.status === "running" ? [`a ${planName(plan.kind)} to ${plan.to} was under way`] : []),
    ...leaderlessProblems(report, status)
      .filter(({ code }) => code !== "not_served")
      .map((one) => describeProblem(one, status.clusterTimeMs)),
  ];
  return past.map((text) => paint.yellow(`! ${lastLed(status)}: ${text}`));
}

function renderLeaderlessGroup(report: GroupReport, status: StatusReport, paint: Paint): string[] {
  const { id, ticket, mode } = report.group;
  const lines = [
    ...clientLines(report, paint),
    ...failsafeLines(report, status, paint),
    `why   ${paint.yellow("! nothing moves: there is no leader")} ${paint.dim("[no_leader]")}`,
    ...pastLines(report, status, paint),
    ...dataLines(report, paint),
    ...renderOwnProbes(report, status, paint),
  ];
  const state = [formatPrimary(report, paint), `epoch ${ticket.epoch}`, mode, formatFence(report, paint)];
  return [`GROUP ${paint.bold(id)}   ${lastLed(status)}: ${state.join("   ")}`, ...indent(lines, 2)];
}

/** What the group's clients see. */
export function clientLines(report: GroupReport, paint: Paint): string[] {
  const text = formatClients(report);
  if (text === null) return [];
  return [`clients: ${report.clients?.state === "not_served" ? paint.red(text) : text}`];
}

/** Names the primary, as in "primary lyon", or says why there is none. */
export function formatPrimary(report: GroupReport, paint: Paint): string {
  const { ticket } = report.group;
  const observed = observedOf(report);
  if (observed !== null) return observed.isDown ? paint.red(observed.serving) : observed.serving;
  if (ticket.status === "held") return `primary ${paint.bold(ticket.site ?? "(nameless)")}`;
  if (hasUnrecognized(ticket.status)) return paint.red(`ticket ${ticket.status}`);
  return paint.red(ticket.status === "none" ? "NO PRIMARY YET" : "NO PRIMARY");
}

/** "unfenced" is highlighted, because nothing stops the old primary from continuing to serve. */
export function formatFence(report: GroupReport, paint: Paint): string {
  if (hasUnrecognized(report.fence)) return paint.yellow(`fence ${report.fence}`);
  return report.fence === "none" ? paint.yellow("unfenced") : `fenced by ${report.fence}`;
}
