/**
 * The output of `pointsman config check`: errors in compiler style (`file:line:column: path: …`), then warnings, then
 * each group's failover bound, and the totals. What many groups have in common is printed once; the JSON has
 * everything.
 */

import type { DataConfig } from "../../core/model/database/data.js";
import type { FailoverBound } from "../../core/witness/status/failover-bound.js";
import { alike, mergeWarnings } from "../../schema/merge-warnings.js";
import { formatProblem, mergeProblems } from "../../schema/problem.js";
import { formatAllowedLoss } from "../../text/data.js";
import { type Paint, printable } from "../../text/terminal.js";
import { plural, span } from "../../text/words.js";
import type { ConfigCheck, Totals } from "../check/config.js";

/** Maximum number of bounds shown, and of servers at which groups queue; the slowest are chosen. */
const SHOWN_MAX = 10;

/** The lines of a check. */
export function renderConfigCheck(result: ConfigCheck, paint: Paint): string {
  const check = printable(result);
  const lines: string[] = [];
  for (const error of mergeProblems(check.errors))
    lines.push(`${paint.red("error")}    ${formatProblem(error)}`);
  for (const { warning, more } of mergeWarnings(check.warnings)) {
    const place = warning.line === 0 ? check.file : `${check.file}:${warning.line}`;
    lines.push(
      `${paint.yellow("warning")}  ${place}: ${warning.path}${more}: ${warning.message} [${warning.code}]. ${warning.remedy}`,
    );
  }
  for (const trip of check.roundTrips) {
    const found =
      trip.rttMs === null ? paint.red(trip.problem ?? "no answer") : `${trip.rttMs.toFixed(1)} ms`;
    lines.push(`round trip to ${trip.to} at ${trip.address}: ${found}`);
  }
  lines.push(...groupLines(check.groups), ...orderLines(check.groups));
  if (check.totals !== null) lines.push(...totalLines(check.totals));
  const errorCount = check.errors.reduce((sum, { moreGroups = 0 }) => sum + 1 + moreGroups, 0);
  const counts = `${plural(errorCount, "error")}, ${plural(check.warnings.length, "warning")}`;
  lines.push(
    check.ok
      ? `${paint.green("ok")}  ${check.file}: cluster ${check.cluster}, version ${check.version} (${counts})`
      : `${paint.red("refused")}  ${check.file}: ${counts}`,
  );
  return lines.join("\n");
}

function groupLines(groups: ConfigCheck["groups"]): string[] {
  const sets = alike(groups, ({ bound, data }) => JSON.stringify([bound, data]));
  if (sets.length > SHOWN_MAX) sets.sort(([a], [b]) => b.bound.totalMs - a.bound.totalMs);
  const hidden = sets.slice(SHOWN_MAX).flat().length;
  return [
    ...sets
      .slice(0, SHOWN_MAX)
      .flatMap(([{ group, bound, data }, ...same]) =>
        boundLines(same.length === 0 ? group : `${group} and ${same.length} more`, bound, data),
      ),
    ...(hidden === 0 ? [] : [`${plural(hidden, "more group")}: no slower than these; --json has each`]),
  ];
}

/** Tools that sort the keys of a mapping change the order, and nothing else would show it. */
function orderLines(groups: ConfigCheck["groups"]): string[] {
  const sets = alike(
    groups.filter(({ sites }) => sites.length > 1),
    ({ sites }) => sites.join(),
  );
  const hidden = sets.slice(SHOWN_MAX).flat().length;
  return [
    ...sets.slice(0, SHOWN_MAX).map(([{ group, sites }, ...same]) => {
      const more = same.length === 0 ? "" : ` and ${same.length} more`;
      return `order of sites for ${group}${more}: ${sites.join(", then ")}`;
    }),
    ...(hidden === 0 ? [] : [`order of sites for ${plural(hidden, "more group")}: see --json`]),
  ];
}

function totalLines(totals: Totals): string[] {
  const { groups, targets, probesPerSecond, cpuCores, memoryBytes } = totals;
  const probes = plural(Number(probesPerSecond.toFixed(probesPerSecond < 10 ? 2 : 0)), "probe");
  const cost = [
    `in all: ${plural(groups, "group")}, ${plural(targets, "target")}`,
    `  each witness makes ${probes} a second, and needs about ${Math.round(cpuCores * 100)} % of a core and ${Math.round(memoryBytes / 1e6)} MB`,
  ];
  if (groups < 2) return cost;
  const crowded = totals.servers.filter(({ waves }) => waves > 1).sort((a, b) => b.waves - a.waves);
  return [
    ...cost,
    `  when a site is lost, the last group has moved after at most ${atMost(totals.allMovedMs)}, or ${atMost(totals.allMovedWithElectionMs)} if the leader is lost with it`,
    ...crowded
      .slice(0, SHOWN_MAX)
      .map(
        (one) => `  ${one.server} takes its ${one.groups} groups in ${one.waves} waves of ${one.concurrency}`,
      ),
  ];
}

/** `span` rounds down, which a bound must not. */
function atMost(ms: number): string {
  const unitMs = ms < 10_000 ? 100 : ms < 3_600_000 ? 1000 : 60_000;
  return span(Math.ceil(ms / unitMs) * unitMs);
}

function boundLines(group: string, bound: FailoverBound, data?: DataConfig): string[] {
  const parts = [
    `detect ${span(bound.detectMs)}`,
    `agree ${span(bound.agreeMs)}`,
    ...(bound.fenceMs > 0 ? [`fence ${span(bound.fenceMs - (bound.stopMs ?? 0))}`] : []),
    ...(bound.stopMs === undefined
      ? []
      : [`stop${data === undefined ? " services" : ""} ${span(bound.stopMs)}`]),
    ...(bound.promoteMs > 0 ? [`promote ${span(bound.promoteMs)}`] : []),
    ...(bound.openMs > 0 ? [`open ${span(bound.openMs)}`] : []),
    ...(bound.waitMs === undefined ? [] : [`other groups ${span(bound.waitMs)}`]),
    ...(bound.routeMs > 0 || bound.openMs === 0 ? [`route ${span(bound.routeMs)}`] : []),
    ...(bound.startMs === undefined ? [] : [`start ${span(bound.startMs)}`]),
  ];
  const caches =
    bound.cacheMs > 0 ? `; afterwards caches may give the old address for ${span(bound.cacheMs)}` : "";
  const { totalWithSlowGateMs: slowMs = 0, failsafeMs, secondariesMs } = bound;
  return [
    `group ${group}: a failover takes at most ${atMost(bound.totalMs)} (${parts.join(" + ")}),`,
    `  or ${atMost(bound.totalWithElectionMs)} if the leader is lost with the site`,
    ...(slowMs > bound.totalMs
      ? [`  or ${atMost(slowMs)} if the primary's host is too slow to keep its gate open`]
      : []),
    ...(failsafeMs === undefined
      ? []
      : [`  and up to ${atMost(failsafeMs)} more if the primary is cut off but still reaches its standbys`]),
    ...(bound.needsPowerOff
      ? ["  a silent site is replaced only after its hosts are powered off (`failsafe: always`)"]
      : []),
    ...(data === undefined ? [] : [`  ${formatAllowedLoss(data.lossBytes)}; it needs a standby that is fit`]),
    `  a killed service is detected within ${span(bound.detectKilledMs)}${caches}`,
    ...(secondariesMs === undefined
      ? []
      : [`  secondaries of BIND may follow ${span(secondariesMs)} later, unless notify-delay is 0`]),
  ];
}
