/**
 * `pointsman status` without `--verbose`: two or three lines for a healthy group, and each problem once, with its
 * evidence and its remedy. Only repetitions and parts known to be healthy are left out. Pure.
 */
import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { agentTarget } from "../core/model/agents/lease.js";
import { isUnbuilt } from "../core/model/database/unbuilt-standby.js";
import type { SiteVerdict, TargetVerdict } from "../core/model/observation.js";
import { primaryOf } from "../core/model/status/diagnose.js";
import {
  breakdownIn,
  reworded,
  withoutEpochs,
  withoutEvidence,
  withoutHold,
  withoutHoldReason,
  withoutPrimaryDown,
} from "../core/model/status/legacy-text.js";
import type { Obstacle } from "../core/model/status/readiness.js";
import { dataLines, dataPoints, shortDataLines, withoutDataReasons } from "./data.js";
import { failsafeLines } from "./failsafe.js";
import { isTroubled } from "./findings.js";
import { lastLed, renderNextSteps, renderOwnProbes } from "./leaderless.js";
import { failingChecks, shortTarget } from "./matrix.js";
import {
  blockingAgents,
  isAwaitedAgent,
  nextSetupStep,
  type Observed,
  observedOf,
  WITNESSES_MIN,
} from "./observing.js";
import { outcomeOf, sharedStandby } from "./outcome.js";
import { FEW_GROUPS, worstFirst } from "./overview.js";
import { renderPlan, stepTrouble } from "./plan.js";
import { formatExpected, formatObstacle, renderReadiness } from "./readiness.js";
import { isLed, isServed } from "./service.js";
import { clientLines, formatPrimary, groupFields, noGroupLines, overviewLines, pastLines } from "./status.js";
import { countLines, headlineOutcomes, headlines, primaryLines } from "./summary.js";
import { indent } from "./table.js";
import { type Paint, printable } from "./terminal.js";
import { tlsLines } from "./tls.js";
import { clusterWarnings, groupWarnings, unstatedFenceLines } from "./warnings.js";
import { plural, span } from "./words.js";

/** Cautions are permanent, so each gets at most one line. */
const CAUTIONS: Readonly<Record<string, string>> = {
  failsafe_always: "a lost site fails over only once it is known to be powered off",
  cold_standby: "only a drill shows that the standby would start",
  address_is_source: "a host sends from the virtual address, which ends at `enable`",
  primary_unseen: "only monitors watch the primary",
  agent_in_witness: "stopping a witness also stops the agent that runs inside it",
};

/** The obstacles and warnings on the screen so far, with the group that they are listed for. */
type Said = Map<string, GroupReport>;

/** `report` may have its groups in brief; `full` then has the details of the groups that `overviewOf` shows. */
export function renderShortStatus(report: StatusReport, full: StatusReport, paint: Paint): string {
  const [status, details] = [printable(report), printable(full)];
  const isStandbyShown = sharedStandby(headlineOutcomes(status)) !== null;
  const said: Said = new Map();
  const render = (one: GroupReport): string[] => groupLines(one, details, paint, isStandbyShown, said);
  const lines = [
    ...headlines(status, paint),
    ...countLines(status),
    ...(status.groups.length > FEW_GROUPS ? primaryLines(status) : []),
    ...(isLed(status) ? [] : ["", ...renderNextSteps(status, paint), ""]),
    ...(status.selection?.brief
      ? [...clusterLines(status, paint), ...overviewLines(status, details, paint, render)]
      : [...worstFirst(status.groups, status).flatMap(render), ...clusterLines(status, paint)]),
    ...noGroupLines(status),
  ];
  const troubled = worstFirst(status.groups.filter(isTroubled), status)[0]?.group.id;
  const next = isLed(status) ? nextSetupStep(status) : null;
  if (next !== null) lines.push(`Next: ${next}`);
  else if (troubled !== undefined && isLed(status) && !status.selection?.brief)
    lines.push(paint.dim(`To see more: pointsman explain ${troubled}, or pointsman status --verbose`));
  return withoutEpochs(reworded(lines.join("\n")));
}

function clusterLines(status: StatusReport, paint: Paint): string[] {
  const { raft, witnesses, members, tls } = status;
  const silent = witnesses.filter(({ stale }) => stale && isLed(status));
  const isHeard = ({ witness }: { readonly witness: string }): boolean =>
    !silent.some((one) => one.witness === witness);
  const replace = tls?.mode === "require" ? "invite witness --replace" : "members replace";
  const warnings = [
    ...silent.map(
      ({ witness, sinceMs }) =>
        `witness ${witness} has been silent for ${span(status.clusterTimeMs - sinceMs)}. Start it, or check its network. If it is lost for good: pointsman ${replace} ${witness}`,
    ),
    ...clusterWarnings({
      ...status,
      witnesses: witnesses.map((one) => (one.stale ? { ...one, stale: false, abstaining: false } : one)),
      raft: { ...raft, peers: raft.peers.filter(isHeard) },
    }),
  ];
  const voters = members.filter(({ member }) => member.role === "voter").length;
  const fields = [
    `cluster ${paint.bold(status.cluster)}`,
    ...(voters === 0 ? [] : [plural(voters, "witness", "witnesses")]),
    ...(isLed(status) ? [`leader ${raft.leader}`] : []),
  ];
  return [
    fields.join("   "),
    ...warnings.map((warning) => paint.yellow(`! ${warning}`)),
    ...(tls?.mode === "off" ? tlsLines(tls, paint) : []),
    ...unstatedFenceLines(status).map((line) => paint.yellow(`! ${line}`)),
  ];
}

/** `isStandbyShown`: the headline says that the groups that have moved have no standby. */
function groupLines(
  whole: GroupReport,
  status: StatusReport,
  paint: Paint,
  isStandbyShown: boolean,
  said: Said,
): string[] {
  const report = withoutDataReasons(whole);
  const { group, sites, failsafe, readiness } = report;
  const hasLeader = isLed(status);
  const observed = observedOf(report);
  const isDown =
    hasLeader && sites.some(({ site, verdict }) => site === primaryOf(report) && verdict === "down");
  const isCalm = hasLeader && isServed(report);
  const head = [
    `GROUP ${paint.bold(group.id)}`,
    `${hasLeader ? "" : `${lastLed(status)}: `}${formatPrimary(report, paint)}${isDown ? paint.red(" is DOWN") : ""}`,
    ...groupFields(report, paint),
    ...(isCalm ? ["clients served"] : []),
  ].join("   ");
  const clients = isCalm ? [] : clientLines(report, paint);
  if (hasLeader && observed !== null)
    return [
      head,
      ...indent([...clients, ...observedLines(withShortReasons(whole), observed, status, paint)], 2),
    ];
  const isFailsafeShown = hasLeader
    ? ["available", "pending", "off"].includes(failsafe?.state ?? "") ||
      readiness.warnings.some(({ code }) => code === "failsafe_unavailable")
    : failsafe?.state === "in_use";
  const lines = [
    ...clients,
    ...(hasLeader
      ? [
          ...policyLines(withShortReasons(report), status, paint),
          ...readinessLines(withShortReasons(report), status, paint, isStandbyShown, said),
          ...checkLines(report, status, (one) => isShownAbove(one, report, said)).map(paint.yellow),
        ]
      : [...pastLines(report, status, paint), ...renderOwnProbes(report, status, paint)]),
    ...(isFailsafeShown ? [] : failsafeLines(report, status, paint)),
    ...(hasLeader ? shortDataLines(whole, paint) : dataLines(whole, paint)),
  ];
  return [head, ...indent(lines, 2)];
}

/** The failing checks, except those that are `isKnown`, and those of a standby that has yet to be built. */
function checkLines(
  report: GroupReport,
  { witnesses, clusterTimeMs }: StatusReport,
  isKnown: (target: TargetVerdict) => boolean,
): string[] {
  const sites = report.sites.map((at) => ({
    ...at,
    targets: at.targets.filter(
      (one) => !isKnown(one) && !(one.verdict === "down" && isUnbuilt(report, at.site) && !isAgent(one)),
    ),
  }));
  return failingChecks({ ...report, sites }, witnesses, clusterTimeMs);
}

function isAgent({ target }: TargetVerdict): boolean {
  return target.includes(`/${agentTarget("")}`);
}

/** The sites at which none of the group's checks and agents answers. */
function lostSites({ sites }: GroupReport): SiteVerdict[] {
  const isSilent = (one: TargetVerdict): boolean => one.verdict === "down" && one.answer === undefined;
  return sites.filter(({ targets }) => {
    const needed = targets.filter(({ required }) => required);
    return needed.some(isAgent) && needed.every(isSilent);
  });
}

/** Whether a group above has shown that this agent is silent, or that the check's whole site is lost. */
function isShownAbove(target: TargetVerdict, report: GroupReport, said: Said): boolean {
  const isSame = (one: TargetVerdict): boolean =>
    isAgent(one) &&
    one.verdict === "down" &&
    one.answer === undefined &&
    shortTarget(one.target) === shortTarget(target.target);
  const above = [...said.values()].filter((one) => one.group.id !== report.group.id);
  const lost = lostSites(report).find(({ targets }) => targets.includes(target))?.site;
  if (above.flatMap(lostSites).some(({ site }) => site === lost)) return true;
  return isSame(target) && above.some(({ sites }) => sites.some(({ targets }) => targets.some(isSame)));
}

function observedLines(
  report: GroupReport,
  { outlook }: Observed,
  status: StatusReport,
  paint: Paint,
): string[] {
  const { standing, readiness } = report;
  const { members, clusterTimeMs } = status;
  // `nextSetupStep` asks for the missing witnesses and agents.
  const shown = ["observing", "agents_missing", ...(members.length < WITNESSES_MIN ? ["no_majority"] : [])];
  const obstacles = readiness.obstacles.filter(({ code }) => !shown.includes(code));
  const isShown =
    standing.code === "would_fail_over" || obstacles.some(({ code }) => code === "primary_down");
  const problems = [
    ...groupWarnings(report, clusterTimeMs),
    ...(standing.noteworthy && !isShown ? [standing.message] : []),
    ...obstacles.map((one) => formatObstacle({ ...one, message: withoutPrimaryDown(one.message) })),
    ...dataPoints(report).flatMap(({ tone, text }) => (tone === "care" ? `database at ${text}` : [])),
  ];
  const blocking = blockingAgents(report, status).map(
    (agent) =>
      `! agent ${agent} BLOCKS the traffic at its host. Check that it reaches the leader, and read its log`,
  );
  return [
    `${blocking.length === 0 ? "changes nothing" : "only observes"}; ${outlook}`,
    ...blocking.map(paint.red),
    ...problems.map((text) => paint.yellow(`! ${text}`)),
    ...checkLines(report, status, isAwaitedAgent).map(paint.yellow),
  ];
}

/** Shortens the witness's sentences, because the group's first line and `failingChecks` show the evidence. */
function withShortReasons(report: GroupReport): GroupReport {
  const { group, standing, readiness } = report;
  const short = <T extends { readonly message: string }>(one: T): T => ({
    ...one,
    message: withoutEvidence(withoutHoldReason(group, one.message)),
  });
  return {
    ...report,
    group: { ...group, plan: group.plan && { ...group.plan, reason: withoutEvidence(group.plan.reason) } },
    standing: short(standing),
    readiness: { ...readiness, obstacles: readiness.obstacles.map(short) },
  };
}

/** The lines about the group's current action or wait, unless the group is at rest. */
function policyLines(report: GroupReport, { clusterTimeMs: nowMs }: StatusReport, paint: Paint): string[] {
  const { group, standing } = report;
  const { plan } = group;
  const warnings = groupWarnings(report, nowMs, true);
  if (standing.code === "rejected") warnings.push(`to switch after all: pointsman approve ${group.id}`);
  const isAtRest = primaryOf(report) !== null && ["primary_up", "hold"].includes(standing.code);
  const { awaited, blockedBy } = standing;
  const why =
    standing.action === "plan"
      ? [awaited && `it goes on when ${awaited}`, blockedBy].filter((text) => text !== undefined)
      : [`${withoutPrimaryDown(withoutHold(group, standing.message))} [${standing.code}]`];
  const shown =
    group.mode === "hold" ? [...warnings, ...(isAtRest ? [] : why)] : [...(isAtRest ? [] : why), ...warnings];
  const lines = shown.map((text) => paint.yellow(`! ${text}`));
  if (plan === null || (plan.status === "done" && outcomeOf(report, nowMs) === null)) return lines;
  if (plan.status !== "done" || plan.kind === "rollback") {
    const [first = "", ...rest] = renderPlan(plan, nowMs, paint, shown.join("\n"), true);
    return [...lines, first, ...indent(rest, 2)];
  }
  const mayReturn =
    plan.kind === "failover" && isAtRest && plan.from !== null && report.readiness.to === plan.from;
  // The fence has ended that server, so nothing else here shows what was wrong.
  const breakdown = plan.kind === "failover" ? breakdownIn(plan.reason) : undefined;
  return [
    ...lines,
    ...(breakdown === undefined ? [] : [`left ${plan.from}, whose agent said: ${breakdown}`]),
    ...plan.steps.flatMap((step) => stepTrouble(step) ?? []).map(paint.red),
    ...(mayReturn ? [`to move back: pointsman switchover ${group.id} --to ${plan.from} --wait`] : []),
  ];
}

/** The lines on whether the group would fail over, without the obstacles that the lines above have named. */
function readinessLines(
  report: GroupReport,
  status: StatusReport,
  paint: Paint,
  isStandbyShown: boolean,
  said: Said,
): string[] {
  const { readiness, standing } = report;
  const { state, to, outage, needsApproval, cautions: [caution, ...more] = [] } = readiness;
  const lacksStandby = isStandbyShown && outcomeOf(report, status.clusterTimeMs) !== null;
  const isShown = ({ code, message }: Obstacle): boolean =>
    message === standing.message ||
    ["hold", "plan_running"].includes(code) ||
    (code === "no_candidate" && lacksStandby);
  const obstacles = readiness.obstacles.filter((one) => !isShown(one));
  const [first = "", ...rest] = renderReadiness(
    { ...readiness, obstacles, cautions: [] },
    paint,
    undefined,
    "",
  );
  const when = needsApproval || outage === null ? "after your approval" : formatExpected(outage);
  const answer = state === "ready" ? `ready: would fail over to ${to} ${when}` : first;
  const problems = obstacles.length > 0 ? [first, ...rest] : rest;
  const lost = lostSites(report).map(({ site }) => site);
  // What follows from a lost site differs only in the names of each group's agents.
  const reasons = [...obstacles, ...readiness.warnings].map(({ code, message }) =>
    code === "failsafe_unavailable" && lost.length > 0 ? `${code} ${lost}` : message,
  );
  const key = [state, ...reasons].join("\n");
  const earlier = problems.length > 0 ? said.get(key) : undefined;
  if (problems.length > 0 && earlier === undefined) said.set(key, report);
  const label = obstacles.length === 0 ? "warning" : state === "pending" ? "not ready yet" : "NOT READY";
  return [
    ...(readiness.obstacles.length === 0 ? [answer] : []),
    ...(earlier === undefined ? problems : [paint.yellow(`${label}: the same as for ${earlier.group.id}`)]),
    ...(caution === undefined
      ? []
      : [
          `caution: ${CAUTIONS[caution.code] ?? caution.message}${more.length === 0 ? "" : ` (and ${more.length} more)`}`,
        ]),
  ];
}
