/**
 * `pointsman config check` in words: errors with `file:line:column: path: …` as compilers write it, then
 * warnings; then what the timings promise for each group.
 */
import type { FailoverBound } from "../../drivers/config/failover-bound.js";
import { formatProblem } from "../../drivers/config/problem.js";
import type { ConfigCheck } from "../check/config.js";
import { type Paint, printable } from "../terminal.js";
import { plural, span } from "./format.js";

/** The lines of a check. */
export function renderConfigCheck(result: ConfigCheck, paint: Paint): string {
  const check = printable(result);
  const lines: string[] = [];
  for (const error of check.errors) lines.push(`${paint.red("error")}    ${formatProblem(error)}`);
  for (const warning of check.warnings) {
    const place = warning.line === 0 ? check.file : `${check.file}:${warning.line}`;
    lines.push(
      `${paint.yellow("warning")}  ${place}: ${warning.path}: ${warning.message} [${warning.code}]. ${warning.remedy}`,
    );
  }
  for (const trip of check.roundTrips) {
    const found =
      trip.rttMs === null ? paint.red(trip.problem ?? "no answer") : `${trip.rttMs.toFixed(1)} ms`;
    lines.push(`round trip to ${trip.to} at ${trip.address}: ${found}`);
  }
  for (const { group, bound } of check.groups) lines.push(...boundLines(group, bound));
  const counts = `${plural(check.errors.length, "error")}, ${plural(check.warnings.length, "warning")}`;
  lines.push(
    check.ok
      ? `${paint.green("ok")}  ${check.file}: cluster ${check.cluster}, version ${check.version} (${counts})`
      : `${paint.red("refused")}  ${check.file}: ${counts}`,
  );
  return lines.join("\n");
}

function boundLines(group: string, bound: FailoverBound): string[] {
  const parts = [
    `detect ${span(bound.detectMs)}`,
    `agree ${span(bound.agreeMs)}`,
    ...(bound.fenceMs > 0 ? [`fence ${span(bound.fenceMs)}`] : []),
    ...(bound.promoteMs > 0 ? [`promote ${span(bound.promoteMs)}`] : []),
    ...(bound.openMs > 0 ? [`open ${span(bound.openMs)}`] : []),
    ...(bound.routeMs > 0 || bound.openMs === 0 ? [`route ${span(bound.routeMs)}`] : []),
  ];
  const caches =
    bound.cacheMs > 0 ? `; afterwards caches may give the old address for ${span(bound.cacheMs)}` : "";
  const { totalWithSlowGateMs: slowMs = 0, secondariesMs } = bound;
  return [
    `group ${group}: a failover takes at most ${span(bound.totalMs)} (${parts.join(" + ")}),`,
    `  or ${span(bound.totalWithElectionMs)} if the leader is lost with the site`,
    ...(slowMs > bound.totalMs
      ? [`  or ${span(slowMs)} if the primary's host is too slow to keep its gate open`]
      : []),
    `  a killed service is detected within ${span(bound.detectKilledMs)}${caches}`,
    ...(secondariesMs === undefined
      ? []
      : [`  secondaries of BIND may follow ${span(secondariesMs)} later, unless notify-delay is 0`]),
  ];
}
