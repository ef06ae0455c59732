/**
 * The output of `pointsman explain GROUP`: the group's problems with their symptoms, why it stays or moves, what would
 * have to change, and the latest records. `--verbose` adds what each witness sees, and the last plan.
 */

import type { Explanation, GroupReport, StatusReport } from "../../core/model/admin.js";
import { type SiteVerdict, shownSinceMs, type TargetVerdict } from "../../core/model/observation.js";
import { IDLE_TEXT } from "../../core/model/primary-checks.js";
import type { WitnessRecord } from "../../core/model/state.js";
import { primaryOf } from "../../core/model/status/diagnose.js";
import { evidenceText, shortTarget } from "../../text/matrix.js";
import { renderPlan } from "../../text/plan.js";
import { groupProblems } from "../../text/problems/find.js";
import {
  isRoot,
  type Problem,
  type ProblemCode,
  problem,
  surroundingsOf,
} from "../../text/problems/problem.js";
import { describeProblem, lineOf } from "../../text/problems/wording.js";
import { renderReach } from "../../text/reach.js";
import { renderOutage, renderReadiness } from "../../text/readiness.js";
import { renderRecords } from "../../text/record.js";
import { isLed, notServedOf, SEE_STATUS } from "../../text/service.js";
import { problemLine, renderShortStatus } from "../../text/short-status.js";
import { clientLines, formatFence, formatPrimary, renderStatus } from "../../text/status.js";
import { indent } from "../../text/table.js";
import { type Paint, printable } from "../../text/terminal.js";
import { listed, span } from "../../text/words.js";

/** The whole answer. `statusReport`: of the same witness, with the evidence behind each opinion; or null. */
export function renderExplanation(
  answer: Explanation,
  statusReport: StatusReport | null,
  paint: Paint,
  isVerbose = false,
): string {
  const { report, recent, missing, asOfIndex, configRefusal } = printable(answer);
  const status = printable(statusReport);
  const { group, standing, readiness } = report;
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : ["", paint.bold(title), ...indent([...lines], 2)];
  const latest = isVerbose
    ? recent.slice(-RECENT.verbose)
    : recent.filter(({ kind }) => kind !== "observation" && !kind.startsWith("step_")).slice(-RECENT.short);
  const records = section(
    `Latest records (all, with evidence: pointsman history ${group.id} --details)`,
    renderRecords(latest, { details: false, paint }),
  );
  // Without a leader, the reasons are old and none of them will be acted on.
  if (status !== null && !isLed(status)) {
    const own = { ...status, groups: [report] };
    return [isVerbose ? renderStatus(own, paint) : renderShortStatus(own, own, paint), ...records].join("\n");
  }
  const around =
    status === null
      ? { nowMs: recent.at(-1)?.atMs ?? 0, witnesses: [], members: [], agentsOf: () => [] }
      : surroundingsOf(status);
  const { nowMs } = around;
  const refused =
    configRefusal === null ? [] : [problem("config_refused", "warning", { message: configRefusal })];
  const problems = [...groupProblems(report, around), ...refused];
  const unserved = notServedOf(report);
  const fields = [
    paint.bold(`Group ${group.id}`),
    formatPrimary(report, paint),
    group.mode,
    formatFence(report, paint),
    ...(isVerbose ? [`epoch ${group.ticket.epoch}`, paint.dim(`as of log ${asOfIndex}`)] : []),
  ];
  const isNotReady = problems.some(({ code }) => code === "not_ready");
  const isStated = problems.some(({ code }) => code === "not_moving" || code === "about_to_move");
  const outage = readiness.outage === null ? [] : renderOutage(readiness.outage, group.ticket.lease?.stopMs);
  const forecast = renderReadiness({ ...readiness, warnings: [] }, paint, standing.message);
  const isShown = group.plan !== null && (isVerbose || group.plan.status !== "done");
  return [
    ...(unserved === null
      ? []
      : [paint.red(describeProblem(problem("not_served", "critical", unserved, report))), ""]),
    fields.join("   "),
    ...clientLines(report, paint),
    ...(report.ownProbes === undefined
      ? []
      : [paint.yellow(`! this witness hears no leader, so what follows is old. ${SEE_STATUS}`)]),
    ...problemTree(
      problems.filter(({ code }) => !IN_OTHER_LINES.includes(code) && !(code === "no_standby" && isNotReady)),
      nowMs,
      paint,
    ),
    ...section(
      HEADING[standing.action] ?? `Why: ${standing.action}`,
      isStated ? [] : [`${standing.message} ${paint.dim(`[${standing.code}]`)}`],
    ),
    ...section(
      "If the primary failed now",
      isVerbose || readiness.state === "ready" ? [...forecast, ...outage] : [],
    ),
    ...section(
      group.plan?.status === "running" ? "The plan under way" : "The last plan",
      isShown && group.plan !== null ? renderPlan(group.plan, nowMs, paint, isVerbose) : [],
    ),
    ...section("What the witnesses see", isVerbose ? viewLines(report, status, paint) : []),
    ...section(
      "Who reaches which site, as of each witness's last change of opinion",
      isVerbose ? renderReach(report.sites, around.witnesses, around.members) : [],
    ),
    ...section(
      "What would have to change",
      missing.length === 0 ? ["nothing: the group is about to move"] : missing.map((line) => `- ${line}`),
    ),
    ...records,
  ].join("\n");
}

/** Number of recent records shown; `history` has the rest. */
const RECENT = { short: 5, verbose: 10 };
const IN_OTHER_LINES: readonly ProblemCode[] = ["not_served", "not_known_served"];

/** Each cause, with its symptoms below it. */
function problemTree(problems: readonly Problem[], nowMs: number, paint: Paint): string[] {
  return problems
    .filter(isRoot)
    .flatMap((root) => [
      problemLine(root, { clusterTimeMs: nowMs }, paint),
      ...problems.filter(({ causedBy }) => causedBy === root).map((one) => `    ${lineOf(one, nowMs)}`),
    ]);
}

function viewLines(report: GroupReport, status: StatusReport | null, paint: Paint): string[] {
  return report.sites.flatMap((site) => [
    formatSite(site, site.site === primaryOf(report), status?.clusterTimeMs ?? null),
    ...indent(
      site.targets.flatMap((target) => formatTarget(target, status?.witnesses ?? null, paint)),
      2,
    ),
  ]);
}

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
    else if (record.abstaining) parts.push(`${witness} was paused`);
    else parts.push(`${witness} does not know yet`);
  }
  const words = parts.join("; ");
  return target.verdict === "unknown" ? `${words}: no majority` : words;
}
