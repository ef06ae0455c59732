/**
 * The output of `pointsman explain GROUP`: why the group stays or moves.
 *
 * It has four parts: the current decision and its reason; what each witness sees, by target; what would have to change;
 * and the latest records. The decision's evidence is not repeated, as it is what the witnesses see. The same witness's
 * status, if available, adds the evidence behind each opinion and distinguishes stale from abstaining witnesses.
 */
import type { Explanation, StatusReport } from "../../core/model/admin.js";
import { type SiteVerdict, shownSinceMs, type TargetVerdict } from "../../core/model/observation.js";
import { IDLE_TEXT } from "../../core/model/primary-checks.js";
import type { WitnessRecord } from "../../core/model/state.js";
import { reworded, withoutHoldReason } from "../../core/model/status/legacy-text.js";
import { SEE_STATUS } from "../../text/leaderless.js";
import { evidenceText, shortTarget } from "../../text/matrix.js";
import { renderPlan } from "../../text/plan.js";
import { renderReach } from "../../text/reach.js";
import { renderOutage, renderReadiness } from "../../text/readiness.js";
import { renderRecords } from "../../text/record.js";
import { isLed, notServedOf } from "../../text/service.js";
import {
  clientLines,
  formatFence,
  formatPolicyStatus,
  formatPrimary,
  renderStatus,
} from "../../text/status.js";
import { indent } from "../../text/table.js";
import { type Paint, printable } from "../../text/terminal.js";
import { groupWarnings, refusedConfigWarning } from "../../text/warnings.js";
import { listed, span } from "../../text/words.js";

/** The whole answer. `status`: of the same witness, or null. */
export function renderExplanation(
  answer: Explanation,
  statusReport: StatusReport | null,
  paint: Paint,
): string {
  const explanation = printable(answer);
  const status = printable(statusReport);
  const { report } = explanation;
  const { group, standing } = report;
  const nowMs = status?.clusterTimeMs ?? null;
  const title = (text: string) => paint.bold(text);
  const recent = renderRecords(explanation.recent.slice(-RECENT), { details: false, paint });
  const records = [
    "",
    title(`Latest records (all, with evidence: pointsman history ${group.id} --details)`),
    ...(recent.length === 0 ? ["  none"] : indent(recent, 2)),
  ];
  // Without a leader, the reasons are old and none of them will be acted on.
  if (status !== null && !isLed(status))
    return [renderStatus({ ...status, groups: [report] }, paint), ...records].join("\n");
  const unserved = notServedOf(report);
  const warnings = groupWarnings(report, nowMs);
  if (report.ownProbes !== undefined)
    warnings.unshift(`this witness hears no leader, so what follows is old. ${SEE_STATUS}`);
  const { configRefusal } = explanation;
  if (configRefusal !== null) warnings.push(refusedConfigWarning(configRefusal));

  const lines = [
    ...(unserved === null ? [] : [paint.red(`${group.id} is ${unserved.verdict}: ${unserved.evidence}`), ""]),
    `${title(`Group ${group.id}`)}   ${formatPrimary(report, paint)}   epoch ${group.ticket.epoch}   ${group.mode}   ${formatFence(report, paint)}   ${paint.dim(`as of log ${explanation.asOfIndex}`)}`,
    ...clientLines(report, paint),
    ...warnings.map((warning) => paint.yellow(`! ${warning}`)),
    "",
    title(HEADING[standing.action] ?? `Why: ${standing.action}`),
    `  ${formatPolicyStatus(report)} ${paint.dim(`[${standing.code}]`)}`,
  ];
  const { readiness } = report;
  const outage =
    readiness.outage === null ? [] : renderOutage(readiness.outage, report.group.ticket.lease?.stopMs);
  lines.push(
    "",
    title("If the primary failed now"),
    ...indent([...renderReadiness(readiness, paint, standing.message), ...outage], 2),
  );
  if (group.plan !== null && nowMs !== null) {
    lines.push("", title(group.plan.status === "running" ? "The plan under way" : "The last plan"));
    lines.push(
      ...indent(renderPlan(group.plan, nowMs, paint, [...warnings, standing.message].join("\n")), 2),
    );
  }
  lines.push("", title("What the witnesses see"));
  for (const site of report.sites) {
    lines.push(
      `  ${formatSite(site, site.site === group.ticket.site && group.ticket.status === "held", nowMs)}`,
    );
    for (const target of site.targets) {
      lines.push(...indent(formatTarget(target, status?.witnesses ?? null, paint), 4));
    }
  }
  const reach = renderReach(
    report.sites,
    status?.witnesses ?? [],
    status?.members.map(({ member }) => member) ?? [],
  );
  if (reach.length > 0)
    lines.push(
      "",
      title("Who reaches which site, as of each witness's last change of opinion"),
      ...indent(reach, 2),
    );
  lines.push("", title("What would have to change"));
  const missing = explanation.missing.map((line) => withoutHoldReason(report.group, line));
  lines.push(
    ...(missing.length === 0
      ? ["  nothing: the group is about to move"]
      : missing.map((line) => `  - ${line}`)),
  );
  return reworded([...lines, ...records].join("\n"));
}

/** Number of recent records shown; `history` has the rest. */
const RECENT = 10;

const HEADING = {
  stay: "Why it stays",
  switch: "Why it moves",
  plan: "Why it waits for its plan",
} as const;

function formatSite(site: SiteVerdict, isPrimary: boolean, nowMs: number | null): string {
  const since =
    site.sinceMs === null || nowMs === null ? "" : ` for ${span(nowMs - shownSinceMs(site, nowMs))}`;
  return `${site.site}${isPrimary ? " (primary)" : ""} is ${site.verdict}${since}`;
}

function formatTarget(
  target: TargetVerdict,
  witnesses: readonly WitnessRecord[] | null,
  paint: Paint,
): string[] {
  if (target.isIdle) return [`${shortTarget(target.target)}, only at the primary: ${IDLE_TEXT}`];
  const optional = target.isNew
    ? ", new, and has not passed yet"
    : target.required
      ? ""
      : target.forPromotion
        ? ", for promotion"
        : target.atPrimary
          ? ", does not count now"
          : `, not required${target.weight === undefined ? "" : `, weight ${target.weight}`}`;
  const lines = [`${shortTarget(target.target)}${optional}: ${formatVerdict(target, witnesses)}`];
  for (const reason of target.reasons) {
    const record = witnesses?.find((candidate) => candidate.witness === reason.witness);
    const seen = record?.observations[target.target];
    const text = seen?.opinion === "down" ? evidenceText(seen.evidence) : reason.text;
    lines.push(`  ${paint.red(`${reason.witness}: ${text}`)}`);
  }
  return lines;
}

/** "up, say w1 and w2; nothing was heard from w3". */
function formatVerdict(target: TargetVerdict, witnesses: readonly WitnessRecord[] | null): string {
  const say = (who: readonly string[]) => `${who.length === 1 ? "says" : "say"} ${listed(who)}`;
  const parts: string[] = [];
  if (target.up.length > 0) parts.push(`up, ${say(target.up)}`);
  if (target.down.length > 0) parts.push(`down, ${say(target.down)}`);
  for (const witness of target.unknown) {
    const record = witnesses?.find((candidate) => candidate.witness === witness);
    if (record === undefined) parts.push(`${witness} does not know`);
    else if (record.stale) parts.push(`nothing was heard from ${witness}`);
    else if (record.abstaining) parts.push(`${witness} abstains`);
    else parts.push(`${witness} does not know yet`);
  }
  const words = parts.join("; ");
  return target.verdict === "unknown" ? `${words}: no majority` : words;
}
