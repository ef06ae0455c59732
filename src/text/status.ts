/**
 * `pointsman status`: what an engineer at 3 am needs on one screen.
 *
 * First a summary, then who answers and how old that is, then what is wrong, then each group: primary, why, plan, and
 * what each witness sees. Pure: a report and colours in, text out; every age counts from the report's own cluster time.
 */

import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { hasUnrecognized } from "../protocol/protobuf/unrecognized.js";
import { failsafeLines } from "./failsafe.js";
import { groupFindings, isEmpty } from "./findings.js";
import { plural, span } from "./format.js";
import { renderMatrix } from "./matrix.js";
import { type Alike, overviewOf } from "./overview.js";
import { renderPlan } from "./plan.js";
import { renderReadiness } from "./readiness.js";
import { renderSummary, someNames } from "./summary.js";
import { indent } from "./table.js";
import { type Paint, printable } from "./terminal.js";
import { tlsLines } from "./tls.js";
import { clusterWarnings, groupWarnings } from "./warnings.js";

/** Maximum number of lines for groups that have problems and are not shown in full. */
const LISTED_MAX = 10;

/** The whole screen, with each group in full. */
export function renderStatus(report: StatusReport, paint: Paint): string {
  const status = printable(report);
  const lines = clusterLines(status, paint);
  for (const group of status.groups) {
    lines.push("", ...renderGroup(group, status, paint));
  }
  if (isEmpty(status)) lines.push("", "no group is configured");
  else if (status.groups.length === 0) lines.push("", "no group matches");
  return lines.join("\n").trimStart();
}

/** The screen for many groups. `report` may have them in brief; `full` has those that `overviewOf` shows. */
export function renderOverview(report: StatusReport, full: StatusReport, paint: Paint): string {
  const [status, details] = [printable(report), printable(full)];
  const { shown, listed } = overviewOf(status);
  const lines = clusterLines(status, paint);
  for (const { example, others } of shown) {
    const whole = details.groups.find(({ group }) => group.id === example.group.id);
    // A new configuration may have removed it between the two answers.
    if (whole !== undefined) lines.push("", ...renderGroup(whole, details, paint));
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
  return lines.join("\n");
}

function alikeLine({ example, others }: Alike, { clusterTimeMs }: StatusReport): string {
  const notUp = example.sites.flatMap(({ targets }) => targets.filter(({ verdict }) => verdict !== "up"));
  const words =
    groupFindings(example, clusterTimeMs)[0]?.text ??
    groupWarnings(example)[0] ??
    `not up: ${someNames(notUp.map(({ target }) => target))}`;
  return `${someNames([example.group.id, ...others])}: ${words}`;
}

function clusterLines(status: StatusReport, paint: Paint): string[] {
  return [
    ...renderSummary(status, paint),
    "",
    headline(status, paint),
    ...tlsLines(status.tls, paint),
    ...clusterWarnings(status).map((warning) => paint.yellow(`! ${warning}`)),
  ];
}

function headline(status: StatusReport, paint: Paint): string {
  const { raft } = status;
  const leader = raft.leader === null ? paint.red("NO LEADER") : `leader ${paint.bold(raft.leader)}`;
  const role = raft.role === "leader" ? "the leader" : raft.role;
  const age =
    raft.role === "leader" || status.leaderContactAgeMs === null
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

function renderGroup(report: GroupReport, status: StatusReport, paint: Paint): string[] {
  const { group } = report;
  const nowMs = status.clusterTimeMs;
  const fields = [
    `GROUP ${paint.bold(group.id)}`,
    formatPrimary(report, paint),
    `epoch ${group.ticket.epoch}`,
    group.mode === "hold" ? paint.yellow("HOLD") : group.mode,
    formatFence(report, paint),
    ...(report.together === undefined
      ? []
      : [`with ${report.together.filter((id) => id !== group.id).join(", ")}`]),
  ];
  const lines = [fields.join("   ")];
  const warnings = groupWarnings(report, nowMs);
  for (const warning of warnings) lines.push(paint.yellow(`  ! ${warning}`));
  const failsafe = indent(failsafeLines(report, paint), 2);
  const { standing } = report;
  const isLed = status.raft.leader !== null;
  const isWrong = standing.noteworthy || !isLed;
  const reason = isLed ? `${standing.action}: ${formatPolicyStatus(report)}` : LEADERLESS;
  const why = `${isWrong ? "! " : ""}${reason}`;
  const code = isLed ? standing.code : "no_leader";
  // Unlike what follows, this is current without a leader.
  if (!isLed) lines.push(...failsafe);
  lines.push(`  why   ${isWrong ? paint.yellow(why) : why} ${paint.dim(`[${code}]`)}`);
  if (isLed && report.readiness !== undefined)
    lines.push(...indent(renderReadiness(report.readiness, paint), 2));
  if (isLed) lines.push(...failsafe);
  if (group.plan !== null) {
    const [first, ...rest] = renderPlan(group.plan, nowMs, paint, [...warnings, why].join("\n"));
    lines.push(`  plan  ${first}`, ...indent(rest, 8));
  }
  lines.push(...indent(renderMatrix(report, status.witnesses, isLed ? nowMs : null, paint), 2));
  return lines;
}

/** Replaces the reason why a group stays or moves, which is stale without a leader. */
export const LEADERLESS = "nothing moves: there is no leader, and what follows was seen when there was one";

/** Why the group stays or moves. */
export function formatPolicyStatus(report: GroupReport): string {
  return withoutHold(report, report.standing.message);
}

/** A message without the hold's reason, which has its own warning. */
export function withoutHold({ group }: GroupReport, sentence: string): string {
  return group.holdReason === null ? sentence : sentence.replace(` (${group.holdReason})`, "");
}

/** "primary lyon", or why there is none. */
export function formatPrimary(report: GroupReport, paint: Paint): string {
  const { ticket } = report.group;
  if (ticket.status === "held") return `primary ${paint.bold(ticket.site ?? "(nameless)")}`;
  if (hasUnrecognized(ticket.status)) return paint.red(`ticket ${ticket.status}`);
  return paint.red(ticket.status === "none" ? "NO PRIMARY YET" : "NO PRIMARY");
}

/** "unfenced" is highlighted, because nothing stops the old primary from continuing to serve. */
export function formatFence(report: GroupReport, paint: Paint): string {
  if (hasUnrecognized(report.fence)) return paint.yellow(`fence ${report.fence}`);
  return report.fence === "none" ? paint.yellow("unfenced") : `fenced by ${report.fence}`;
}
