/**
 * The problems in a status report and their severity, in a few words each: for the summary of `pointsman status`, and
 * for `--check`, whose output goes to a pager. The remedies are in warnings.ts. Pure.
 */

import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { isCriticalFault } from "../core/model/agent-faults.js";
import { REJOIN_WAITS } from "../core/model/data.js";
import { PRIMARY_SILENT } from "../core/model/failsafe.js";
import { isMisdirected } from "../core/model/legacy-text.js";
import type { SiteVerdict } from "../core/model/observation.js";
import { type Obstacle, PRIMARY_UNKNOWN } from "../core/model/readiness.js";
import { hasProblem } from "../core/model/status-filter.js";
import { hasUnrecognized } from "../protocol/protobuf/unrecognized.js";
import { fitnessAt } from "./data.js";
import { formatInUse } from "./failsafe.js";
import { listed, span } from "./format.js";
import { formatHold } from "./hold.js";
import { lastHeard } from "./leaderless.js";
import { type Observed, observedOf } from "./observing.js";
import { formatObstacle } from "./readiness.js";
import { isElection, isLed } from "./service.js";
import { clusterWarnings, UNRECOGNIZED_WARNING } from "./warnings.js";

/** `critical`: a group does not serve, or would not fail over although it should. */
export interface Finding {
  readonly level: "warning" | "critical";
  readonly text: string;
}

/** A switch that runs longer than this is probably stuck. Unit: ms. */
const SWITCH_LONG_MS = 300_000;

/** All problems, worst first, apart from `unservedLines`, which go before them. */
export function findingsOf(status: StatusReport): Finding[] {
  if (!isLed(status)) {
    const inUse = formatInUse(status.groups.map(({ failsafe }) => failsafe));
    const text = `there is no leader, so nothing fails over (${lastHeard(status)})${inUse === null ? "" : `; ${inUse}`}`;
    return [isElection(status) ? warning(text) : critical(text)];
  }
  const all = [
    ...status.groups.flatMap((report) =>
      groupFindings(report, status.clusterTimeMs).map(({ level, text }) => ({
        level,
        text: `${report.group.id}: ${text}`,
      })),
    ),
    ...clusterWarnings(status).map((text) => warning(text)),
    ...(isEmpty(status) ? [warning("no group is configured")] : []),
  ];
  return [
    ...all.filter(({ level }) => level === "critical"),
    ...all.filter(({ level }) => level === "warning"),
  ];
}

/** Whether the cluster has no groups, as opposed to a filter that matches none. */
export function isEmpty({ selection, groups }: StatusReport): boolean {
  return (selection?.configured ?? groups.length) === 0;
}

/** What is wrong with one group. */
export function groupFindings(report: GroupReport, nowMs: number): Finding[] {
  const observed = observedOf(report);
  const found = (report.readiness?.obstacles ?? [])
    .filter(isCriticalFault)
    .map((one) => critical(formatObstacle(one)));
  if (observed !== null) return [...found, ...observedFindings(report, observed, nowMs)];
  const { group, sites, standing, failsafe } = report;
  const { failedSites, plan, proposal, routed } = group;
  const primary = primaryOf(report);
  const verdict = sites.find(({ site }) => site === primary)?.verdict;
  const isMoving = plan?.status === "running" || standing.action === "switch";

  if (sites.length > 0 && sites.every((site) => site.verdict === "down"))
    found.push(critical("all sites are down"));
  else if (!isMoving && primary === null) found.push(critical(`no site is primary [${standing.code}]`));
  else if (!isMoving && verdict === "down")
    found.push(critical(`${primary} is primary and down, and no site takes over [${standing.code}]`));
  if (primary !== null && failsafe?.state === "waiting") found.push(critical(failsafe.message));
  if (plan?.status === "failed")
    found.push(critical(`the ${plan.kind} to ${plan.to} failed: ${withoutMessage(plan.endReason)}`));
  if (!isMoving && primary !== null && routed !== null && routed.site !== primary)
    found.push(critical(`the names point to ${routed.site}, and ${primary} is primary`));
  const { state, obstacles: stoppers = [], warnings: faults = [] } = report.readiness ?? {};
  const misdirected = [...stoppers, ...faults].find(isMisdirected);
  if (misdirected !== undefined) found.push(critical(formatObstacle(misdirected)));

  if (plan?.status === "running") {
    const forMs = nowMs - plan.startedAtMs;
    const text = `${plan.kind === "initial" ? "the first switch" : `a ${plan.kind}`} to ${plan.to} has been running for ${span(forMs)}`;
    if (group.notedCode === PRIMARY_SILENT && group.ticket.status === "revoked")
      found.push(
        critical(`${text}, and waits for silent hosts that may still be serving [${PRIMARY_SILENT}]`),
      );
    else found.push(forMs > SWITCH_LONG_MS ? critical(text) : warning(text));
  } else if (standing.action === "switch") found.push(warning(standing.message));
  if (failsafe?.state === "in_use")
    found.push(warning(`${failsafe.message}, because its agents get no answer from the leader`));
  if (group.mode === "hold")
    found.push(warning(`${formatHold(group, nowMs)}: ${group.holdReason ?? "no reason was kept"}`));
  if (proposal !== null && proposal.rejected === null)
    found.push(warning(`a ${proposal.plan} to ${proposal.to} waits for approval`));
  const waiting = faults.find(({ code }) => code === REJOIN_WAITS);
  if (waiting !== undefined)
    found.push(warning(`a database waits for your decision before it rejoins [${REJOIN_WAITS}]`));
  const [first, fault] = [stoppers, faults].map((all) =>
    all.find((one) => one !== misdirected && one !== waiting && !isCriticalFault(one)),
  );
  const stopper = stoppers.find(isAboutAgent) ?? first;
  if (primary !== null && verdict !== "down" && verdict !== "up") {
    const level = state === "not_ready" && first?.code === PRIMARY_UNKNOWN ? critical : warning;
    found.push(level(`no majority knows whether ${primary}, which is primary, is up`));
  }
  const { site, obstacles } = successorOf(report);
  if (primary !== null && site === null && obstacles.length > 0)
    found.push(warning(`no site could take over: ${obstacles.join(", ")}`));
  else if (failedSites.length > 0) found.push(warning(`${listed(failedSites)} failed to take over`));
  if (standing.noteworthy && found.length === 0) found.push(warning(standing.message));
  if (
    state === "not_ready" &&
    stopper !== undefined &&
    (found.length === 0 || stopper.witnesses.length > 0 || isAboutAgent(stopper))
  )
    found.push(warning(`not ready for a failover: ${formatObstacle(stopper)}`));
  else if (fault !== undefined) found.push(warning(formatObstacle(fault)));
  if (hasUnrecognized(report)) found.push(warning(UNRECOGNIZED_WARNING));
  return found;
}

/** No other finding names the remedy for these. */
function isAboutAgent({ code }: Obstacle): boolean {
  return code === "agent_ahead" || code === "agent_refused" || code === "agent_removed";
}

/** Only observing is no problem in itself. */
function observedFindings(
  report: GroupReport,
  { site, isDown, serving, outlook }: Observed,
  nowMs: number,
): Finding[] {
  const { group, sites, standing, readiness } = report;
  if (isDown) return [critical(`${serving}, and the group only observes; it ${outlook} [${standing.code}]`)];
  const isUp = sites.some((one) => one.site === site && one.verdict === "up");
  return [
    ...(isUp ? [] : [`no majority knows whether ${site} is up`]),
    ...(readiness?.to === null ? ["no site could take over"] : []),
    ...(standing.noteworthy ? [standing.message] : []),
    ...(group.mode === "hold" ? [`${formatHold(group, nowMs)}: ${group.holdReason}`] : []),
    ...(hasUnrecognized(report) ? [UNRECOGNIZED_WARNING] : []),
  ].map(warning);
}

/** Whether the group has a problem, or a state that this release does not recognise. */
export function isTroubled(report: GroupReport): boolean {
  return (
    hasProblem(report) ||
    (report.ownProbes ?? []).some(({ opinion }) => opinion !== "up") ||
    hasUnrecognized(report)
  );
}

/** "route failed after 1 attempt [foreign_change]", without the long sentence after the code. */
function withoutMessage(reason: string | null): string {
  return reason?.replace(/(\[\w+\]): .*/, "$1") ?? "no reason was kept";
}

/** The site that has the ticket, or null. */
export function primaryOf({ group: { ticket } }: GroupReport): string | null {
  return ticket.status === "held" ? ticket.site : null;
}

/** The site that would take over next according to the status, or null and each site's obstacle. */
export function successorOf(report: GroupReport): {
  readonly site: SiteVerdict | null;
  readonly obstacles: readonly string[];
} {
  const obstacles: string[] = [];
  for (const site of report.sites) {
    if (site.site === primaryOf(report)) continue;
    const isUnfit = site.targets.some(
      ({ forPromotion, verdict }) => forPromotion === true && verdict !== "up",
    );
    if (report.group.failedSites.includes(site.site)) obstacles.push(`${site.site} failed to take over`);
    else if (site.verdict === "unknown") obstacles.push(`${site.site} is neither up nor down for a majority`);
    else if (site.verdict !== "up") obstacles.push(`${site.site} is ${site.verdict}`);
    else if ((fitnessAt(report, site.site)?.verdict ?? "up") !== "up")
      obstacles.push(`the database at ${site.site} is not fit`);
    else if (isUnfit) obstacles.push(`${site.site} fails its checks for promotion`);
    else return { site, obstacles: [] };
  }
  return { site: null, obstacles };
}

const warning = (text: string): Finding => ({ level: "warning", text });
const critical = (text: string): Finding => ({ level: "critical", text });
