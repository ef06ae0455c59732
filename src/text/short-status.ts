/**
 * `pointsman status` without `--verbose`: two or three lines for a healthy group, and each problem that no other
 * explains, with its remedy. Pure.
 */

import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { primaryOf } from "../core/model/status/diagnose.js";
import { dataPoints, formatAllowedLoss } from "./data.js";
import { failsafeLines } from "./failsafe.js";
import { lastLed, renderNextSteps } from "./leaderless.js";
import { nextSetupStep, observedOf, WITNESSES_MIN } from "./observing.js";
import { FEW_GROUPS, worstFirst } from "./overview.js";
import { isTroubled, problemsOf } from "./problems/find.js";
import { allOf, isFault, isRoot, type Problem } from "./problems/problem.js";
import { briefOf, describeProblem, remedyOf } from "./problems/wording.js";
import { formatExpected } from "./readiness.js";
import { isLed, isServed, unservedOf } from "./service.js";
import {
  formatPrimary,
  groupFields,
  IN_HEADLINES,
  noGroupLines,
  overviewLines,
  pastLines,
} from "./status.js";
import { countLines, headlines, primaryLines, saidToLackStandby } from "./summary.js";
import { indent } from "./table.js";
import { type Paint, printable } from "./terminal.js";
import { plural, span } from "./words.js";

/** Cautions are permanent, so each gets at most one line. */
const CAUTIONS: Readonly<Record<string, string>> = {
  failsafe_always: "a lost site fails over only once it is known to be powered off",
  cold_standby: "only a drill shows that the standby would start",
  address_is_source: "a host sends from the virtual address, which ends at `enable`",
  primary_unseen: "only monitors watch the primary",
  agent_in_witness: "stopping a witness also stops the agent that runs inside it",
};

/** By the facts of a problem that groups can share: the group for which it is on the screen. */
type Said = Map<string, string>;
const NO_STANDBY = "no standby";

/** `report` may have its groups in brief; `full` then has the details of the groups that `overviewOf` shows. */
export function renderShortStatus(report: StatusReport, full: StatusReport, paint: Paint): string {
  const [status, details] = [printable(report), printable(full)];
  const problems = problemsOf(details);
  const byGroup = new Map<string | undefined, Problem[]>();
  for (const one of problems)
    byGroup.set(one.report?.group.id, [...(byGroup.get(one.report?.group.id) ?? []), one]);
  const said: Said = new Map(saidToLackStandby(status).map((id) => [`${NO_STANDBY} ${id}`, id]));
  const render = (one: GroupReport): string[] =>
    groupLines(one, byGroup.get(one.group.id) ?? [], details, paint, said);
  const cluster = clusterLines(byGroup.get(undefined) ?? [], status, paint);
  const lines = [
    ...headlines(status, paint),
    ...countLines(status),
    ...(status.groups.length > FEW_GROUPS ? primaryLines(status) : []),
    ...(isLed(status) ? [] : ["", ...renderNextSteps(status, paint), ""]),
    ...(status.selection?.brief
      ? [...cluster, ...overviewLines(status, details, paint, render)]
      : [...worstFirst(status.groups, status).flatMap(render), ...cluster]),
    ...noGroupLines(status),
  ];
  const troubled = worstFirst(status.groups.filter(isTroubled), status)[0]?.group.id;
  const next = isLed(status) ? nextSetupStep(status) : null;
  if (next !== null) lines.push(`Next: ${next}`);
  else if (troubled !== undefined && isLed(status) && !status.selection?.brief)
    lines.push(paint.dim(`To see more: pointsman explain ${troubled}, or pointsman status --verbose`));
  return lines.join("\n");
}

function clusterLines(problems: readonly Problem[], status: StatusReport, paint: Paint): string[] {
  const voters = status.members.filter(({ member }) => member.role === "voter").length;
  const fields = [
    `cluster ${paint.bold(status.cluster)}`,
    ...(voters === 0 ? [] : [plural(voters, "witness", "witnesses")]),
    ...(isLed(status) ? [`leader ${status.raft.leader}`] : []),
  ];
  const shown = problems.filter((one) => isRoot(one) && !IN_HEADLINES.includes(one.code));
  return [fields.join("   "), ...shown.map((one) => problemLine(one, status, paint))];
}

export function problemLine(
  one: Problem,
  { clusterTimeMs }: Pick<StatusReport, "clusterTimeMs">,
  paint: Paint,
): string {
  const text = describeProblem(one, clusterTimeMs);
  const colour = one.severity === "critical" ? paint.red : paint.yellow;
  if (one.code === "switch_reason") return text;
  // These begin with a label of their own.
  return colour(["not_ready", "warning", "not_known_served"].includes(one.code) ? text : `! ${text}`);
}

function groupLines(
  report: GroupReport,
  problems: readonly Problem[],
  status: StatusReport,
  paint: Paint,
  said: Said,
): string[] {
  const { group, sites, clients } = report;
  const hasLeader = isLed(status);
  const isDown =
    hasLeader && sites.some(({ site, verdict }) => site === primaryOf(report) && verdict === "down");
  const length = clients?.forMs == null ? "" : ` for at least ${span(clients.forMs)}`;
  const head = [
    `GROUP ${paint.bold(group.id)}`,
    `${hasLeader ? "" : `${lastLed(status)}: `}${formatPrimary(report, paint)}${isDown ? paint.red(" is DOWN") : ""}`,
    ...groupFields(report, paint),
    ...(isServed(report) ? ["clients served"] : []),
    ...(clients?.expected === "ttl" ? ["DNS caches may still lead clients to the old site"] : []),
    ...(problems.some((one) => one.code === "not_known_served" && !isRoot(one)) && clients?.expected !== "ttl"
      ? ["clients perhaps not served"]
      : []),
    ...(clients?.state === "not_served" ? [paint.red(`clients NOT SERVED${length}`)] : []),
  ].join("   ");
  if (!hasLeader) return [head, ...indent(leaderlessLines(report, status, paint), 2)];
  const shown = problems.filter((one) => isRoot(one) && !isSaidElsewhere(one, status));
  // What keeps the group from failing over is said with its cause, unless an obstacle has a line of its own.
  const obstacles = allOf(problems, "not_ready");
  const blocker = observedOf(report) !== null || obstacles.some(isRoot) ? undefined : obstacles[0]?.causedBy;
  const nowMs = status.clusterTimeMs;
  const consequence =
    blocker === undefined || said.has(`${NO_STANDBY} ${group.id}`)
      ? []
      : [paint.yellow(describeBlocked(report, blocker, obstacles, nowMs))];
  const lines = [
    // The headline has the outage, but not its remedy.
    ...problems
      .filter((one) => one.code === "not_served" && isRoot(one) && !shown.includes(one))
      .flatMap((one) => remedyOf(one, nowMs) ?? [])
      .map((remedy) => paint.red(`! ${remedy}`)),
    ...shown.flatMap((one) => {
      const key = sharedKey(one);
      const earlier = key === null ? undefined : said.get(key);
      if (key !== null && earlier === undefined) said.set(key, group.id);
      return [
        earlier === undefined
          ? problemLine(one, status, paint)
          : paint.yellow(`! ${briefOf(one, nowMs)}, as for ${earlier}`),
        ...(one === blocker ? consequence : []),
      ];
    }),
    ...(blocker?.report === null ? consequence : []),
  ];
  const observed = observedOf(report);
  if (observed === null) return [head, ...indent(withReadiness([...new Set(lines)], report, problems), 2)];
  const blocks = problems.some(({ code }) => code === "agent_blocks");
  return [
    head,
    ...indent([`${blocks ? "only observes" : "changes nothing"}; ${observed.outlook}`, ...new Set(lines)], 2),
  ];
}

/** What follows from the `blocker`, which is in the line above, or among the cluster's lines. */
function describeBlocked(
  { group, readiness }: GroupReport,
  blocker: Problem,
  obstacles: readonly Problem<"not_ready">[],
  nowMs: number,
): string {
  const passes = readiness.state === "pending" && remedyOf(blocker, nowMs) === null;
  const effect = obstacles.every(({ facts }) => facts.code === "no_majority")
    ? "might not survive the loss of a site"
    : "cannot fail over";
  const until =
    blocker.report === null ? "all witnesses are back" : `that is ${passes ? "over" : "put right"}`;
  return `${passes ? "not ready yet" : "NOT READY"}: ${group.id} ${effect} until ${until}`;
}

/** The headline has the first group's outage. An observed group's first lines and next step say what it lacks. */
function isSaidElsewhere(one: Problem, { groups, members }: StatusReport): boolean {
  if (one.code === "not_served")
    return groups.find(({ clients }) => clients?.state === "not_served") === one.report;
  if (one.code === "not_known_served") return one.report?.clients?.expected === "ttl";
  if (one.report === null || observedOf(one.report) === null) return false;
  if (one.code === "primary_down" || one.code === "no_standby") return true;
  const steps = ["agents_missing", ...(members.length < WITNESSES_MIN ? ["no_majority"] : [])];
  return one.code === "not_ready" && steps.includes(one.facts.code);
}

/** Null unless the problem may be that of several groups. */
function sharedKey(one: Problem): string | null {
  if (one.code === "site_lost") return `${one.code} ${one.facts.site} ${one.facts.alive}`;
  return one.code === "link_cut" || one.code === "not_ready" || one.code === "warning"
    ? JSON.stringify(one.facts)
    : null;
}

/** Adds whether the group would fail over, and with what loss. While something has broken, that comes first. */
function withReadiness(
  lines: readonly string[],
  report: GroupReport,
  problems: readonly Problem[],
): string[] {
  const { readiness, data } = report;
  const { state, to, outage, needsApproval, cautions: [caution, ...more] = [] } = readiness;
  if (state !== "ready") return [...lines];
  const ready = `ready: would fail over to ${to} ${needsApproval || outage === null ? "after your approval" : formatExpected(outage)}`;
  const isIncident = problems.some(isFault);
  const [promise] = dataPoints(report);
  return [
    ...(isIncident ? [...lines, ready] : [ready, ...lines]),
    ...(data === undefined || promise?.tone === "care"
      ? []
      : [`data: ${promise?.tone === "fine" ? formatAllowedLoss(data.lossBytes) : promise?.text}`]),
    ...(caution === undefined || isIncident
      ? []
      : [
          `caution: ${CAUTIONS[caution.code] ?? caution.message}${more.length === 0 ? "" : ` (and ${more.length} more)`}`,
        ]),
  ];
}

function leaderlessLines(report: GroupReport, status: StatusReport, paint: Paint): string[] {
  const seen = (report.ownProbes ?? []).map(({ site, opinion, text }) =>
    opinion === "up"
      ? `${site} up`
      : (opinion === "down" ? paint.red : paint.yellow)(
          `${site} ${opinion === "down" ? "DOWN" : opinion} (${text})`,
        ),
  );
  // Before a takeover, people must know what it may lose.
  const isAtRisk = unservedOf(report, status) !== null;
  const data = dataPoints(report).filter(
    ({ tone, isOfLink }, at) => (tone === "care" && !isOfLink) || (at === 0 && tone !== "fine" && isAtRisk),
  );
  return [
    ...(seen.length === 0 ? [] : [`${status.witness} sees now: ${seen.join(", ")}`]),
    ...(report.failsafe?.state === "unavailable" ? failsafeLines(report, status, paint) : []),
    ...pastLines(report, status, paint),
    ...data.map(({ site, text }) => paint.yellow(`! ${site === undefined ? "" : "database at "}${text}`)),
  ];
}
