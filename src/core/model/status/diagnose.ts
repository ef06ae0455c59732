/**
 * Decides what is wrong with a group, and how bad it is. `status`, `--check`, `--problems`, the dashboard and pagers'
 * incidents all select from this one list of conditions, and only add their wording.
 *
 * A condition that merely follows from another one is lowered to a notice, so that monitoring reports each cause once.
 */
import type { GroupReport } from "../admin.js";
import { isCriticalFault } from "../agents/agent-faults.js";
import { PRIMARY_SILENT } from "../agents/failsafe.js";
import { DATA_TARGET, REJOIN_WAITS } from "../database/data.js";
import { isAwaitedCopy, isUnbuilt } from "../database/unbuilt-standby.js";
import { isNotUp, type SiteVerdict, type TargetVerdict } from "../observation.js";
import type { GroupState } from "../state.js";
import { STEP_RETRIED } from "../step.js";
import { type Condition, Conditions, type PassedSite } from "./condition.js";
import { isMisdirected, type Obstacle, PRIMARY_UNKNOWN } from "./readiness.js";

/** A switch that runs longer than this is probably stuck. Unit: ms. */
const SWITCH_LONG_MS = 300_000;

/** The codes of notes on a group that should move but does not. */
export const BLOCKED: ReadonlySet<string | null> = new Set([
  "agents_missing",
  "all_down",
  "hold_down",
  "budget_spent",
  "no_candidate",
  "hold_blocks",
  "would_fail_over",
  "partner_blocks",
  STEP_RETRIED,
  PRIMARY_SILENT,
]);

const NOTICE = { severity: "notice" } as const;

/** The group's conditions, worst first. `nowMs`: cluster time; without it, no switch counts as stuck. */
export function diagnose(report: GroupReport, nowMs: number | null = null): Condition[] {
  const found = new Conditions(report.group.id);
  // The agents and checks of a leaving group go away by design.
  if (report.group.leave !== undefined) {
    found.add("policy_note", report.standing, { remedy: `pointsman leave ${report.group.id}` });
    return found.worstFirst();
  }
  addRecorded(found, report.group);
  addChecks(found, report);
  const { id, gaps } = report.group;
  if (gaps?.recent !== undefined)
    found.add("recent_gaps", gaps.recent, { remedy: `pointsman history ${id}` });
  for (const one of report.readiness.obstacles) if (isCriticalFault(one)) found.add("agent_fault", one);
  const observed = observedSite(report);
  if (observed !== null) addObserved(found, report, observed);
  else {
    addPrimary(found, report);
    addSwitch(found, report, nowMs);
    addStandbys(found, report);
    addReadiness(found, report);
  }
  return found.worstFirst();
}

/**
 * The conditions that follow from the replicated state alone. The state machine resolves pagers' incidents by them, so
 * changing when one holds needs a new log version.
 */
export function diagnoseRecorded(group: GroupState): Condition[] {
  const found = new Conditions(group.id);
  addRecorded(found, group);
  return found.worstFirst();
}

export function hasProblem(report: GroupReport): boolean {
  return diagnose(report).some(({ severity }) => severity !== "info");
}

function addRecorded(found: Conditions, group: GroupState): void {
  const { id, plan, proposal, notedCode, notReady, outdated, agentFaults = [] } = group;
  if (group.mode === "hold") found.add("on_hold", null, { remedy: `pointsman resume ${id}` });
  if (proposal?.rejected === null)
    found.add("awaits_approval", proposal, { remedy: `pointsman approve ${id} --to ${proposal.to}` });
  if (group.ticket.status === "revoked") found.add("ticket_revoked", null);
  if (outdated?.problem !== undefined) found.add("records_outdated", outdated.problem);
  if (plan?.status !== "done" || plan.kind === "rollback") found.add("no_switch_succeeded", null);
  if (group.notServed !== undefined) found.add("noted_not_served", null);
  if (notReady !== undefined) found.add("noted_not_ready", null);
  const mayBeDown = notedCode === PRIMARY_UNKNOWN || notReady === PRIMARY_UNKNOWN;
  if (BLOCKED.has(notedCode) || mayBeDown || agentFaults.some(isCriticalFault))
    found.add("noted_blocked", null);
}

function addChecks(found: Conditions, report: GroupReport): void {
  const { group, clients } = report;
  const sites = report.sites.filter(({ site }) => !isUnbuilt(report, site));
  const failing = sites.flatMap(({ targets }) => targets.filter(isNotUp));
  if (failing.length > 0 || sites.some(({ verdict }) => verdict !== "up")) found.add("checks_fail", null);
  const added = failing.flatMap(({ isNew, verdict, target }) =>
    isNew && verdict === "down" ? [target] : [],
  );
  if (added.length > 0) found.add("new_checks_fail", added);
  // The agents of an observed group, and with them a part of the evidence, may be the next step of its setup.
  const isAwaited =
    clients?.state === "unknown" && group.observed !== undefined && clients.failing.length === 0;
  if (clients !== undefined && clients.state !== "served" && !isAwaited) found.add("not_known_served", null);
}

/** An observed group has no primary and never moves, and neither is a problem. */
function addObserved(found: Conditions, report: GroupReport, site: string): void {
  const { sites, standing, readiness, failsafe } = report;
  if (failsafe?.state === "waiting") found.add("failsafe_waits", failsafe, NOTICE);
  const verdict = sites.find((one) => one.site === site)?.verdict;
  if (verdict === "down") return found.add("serving_down", { site });
  if (verdict !== "up") found.add("serving_unknown", { site });
  if (readiness.to === null && !readiness.obstacles.some(isAwaitedCopy)) found.add("no_standby", null);
  if (standing.noteworthy) found.add("policy_note", standing);
}

function addPrimary(found: Conditions, report: GroupReport): void {
  const { group, sites, standing, failsafe, readiness } = report;
  const { plan, routed, ticket } = group;
  const site = primaryOf(report);
  const verdict = sites.find((one) => one.site === site)?.verdict;
  const unlessMoving = plan?.status === "running" || standing.action === "switch" ? NOTICE : {};
  // The hold is the alarm, and pages nobody.
  const unlessExpected = report.clients?.expected === "restart" ? NOTICE : unlessMoving;
  if (sites.length > 0 && sites.every((one) => one.verdict === "down")) found.add("all_down", null);
  else if (site === null) found.add("no_primary", null, unlessMoving);
  else if (verdict === "down") found.add("primary_down", { site }, unlessExpected);
  else if (verdict !== "up") {
    const first = readiness.obstacles.find(isOrdinary);
    const hasLasted = readiness.state === "not_ready" && first?.code === PRIMARY_UNKNOWN;
    found.add("primary_unknown", { site }, hasLasted ? { severity: "critical" } : {});
  }
  if (failsafe?.state === "in_use") found.add("failsafe_in_use", failsafe);
  if (site === null) return;
  if (failsafe?.state === "waiting") found.add("failsafe_waits", failsafe);
  if (routed !== null && routed.site !== ticket.site) found.add("routed_elsewhere", routed, unlessMoving);
}

function addSwitch(found: Conditions, { group, standing }: GroupReport, nowMs: number | null): void {
  const { plan, ticket } = group;
  if (plan?.status === "running") {
    const forMs = nowMs === null ? 0 : nowMs - plan.startedAtMs;
    const awaitsSilentHosts = group.notedCode === PRIMARY_SILENT && ticket.status === "revoked";
    const severity = awaitsSilentHosts || forMs > SWITCH_LONG_MS ? "critical" : "warning";
    return found.add("plan_running", { plan, forMs, awaitsSilentHosts }, { severity });
  }
  if (plan?.status === "failed") found.add("plan_failed", plan);
  else if (plan !== null && plan.status !== "done") found.add("plan_unfinished", null);
  if (standing.action === "switch") found.add("about_to_move", standing);
}

function addStandbys(found: Conditions, report: GroupReport): void {
  const { id, failedSites } = report.group;
  const passed = passedSites(report);
  const hasNone = primaryOf(report) !== null && passed.length > 0;
  if (hasNone) found.add("no_successor", passed);
  if (failedSites.length > 0)
    found.add("sites_failed", failedSites, { remedy: `pointsman resume ${id}`, ...(hasNone && NOTICE) });
  const site = report.data?.sites.find(({ facts }) => facts?.diverged?.isWaiting)?.site;
  if (report.readiness.warnings.some(({ code }) => code === REJOIN_WAITS))
    found.add("rejoin_waits", { site });
  // The agent has reported the fault to this witness, but it is not in the log yet.
  else if (site !== undefined) found.add("rejoin_waits", { site }, { severity: "info" });
}

/** Runs last, because the policy's note and most obstacles only repeat an alarm that has been found already. */
function addReadiness(found: Conditions, { readiness, standing }: GroupReport): void {
  const { state, obstacles, warnings } = readiness;
  const misdirected = [...obstacles, ...warnings].find(isMisdirected);
  if (misdirected !== undefined) found.add("misdirected", misdirected);
  if (standing.noteworthy && !found.hasAlarm) found.add("policy_note", standing);
  if (state === "not_ready") {
    found.add("not_ready", null);
    const worst = obstacles.find(isAboutAgent) ?? obstacles.find(isOrdinary);
    if (worst !== undefined && (!found.hasAlarm || worst.witnesses.length > 0 || isAboutAgent(worst)))
      return found.add("failover_obstacle", worst);
  }
  const warning = warnings.find((one) => isOrdinary(one) && one.code !== REJOIN_WAITS);
  if (warning !== undefined) found.add("preflight_warning", warning);
}

/** False for the obstacles that are critical conditions of their own. */
export function isOrdinary(obstacle: Obstacle): boolean {
  return !isCriticalFault(obstacle) && !isMisdirected(obstacle);
}

/** No other condition names the remedy for these obstacles. */
function isAboutAgent({ code }: Obstacle): boolean {
  return code === "agent_ahead" || code === "agent_refused" || code === "agent_removed";
}

/** The site that holds the ticket, or null. */
export function primaryOf({ group: { ticket } }: GroupReport): string | null {
  return ticket.status === "held" ? ticket.site : null;
}

/** The site that serves an observed group, or is assumed to; null if the group is enabled. */
export function observedSite({ group, sites, readiness }: GroupReport): string | null {
  const [first, second] = readiness.obstacles;
  // A hold replaces the group's mode, but not this obstacle.
  if (first?.code !== "observing") return null;
  return group.observed?.site ?? second?.site ?? sites[0]?.site ?? "";
}

/** Why each standby could not take over according to the verdicts; empty if one could. */
function passedSites(report: GroupReport): readonly PassedSite[] {
  const passed: PassedSite[] = [];
  for (const site of report.sites.filter((one) => one.site !== primaryOf(report))) {
    const why = whyPassed(report, site);
    if (why === null) return [];
    passed.push({ site: site.site, why });
  }
  return passed;
}

function whyPassed(report: GroupReport, { site, verdict, targets }: SiteVerdict): PassedSite["why"] | null {
  if (report.group.failedSites.includes(site)) return "failed";
  if (verdict !== "up") return verdict;
  if ((fitnessAt(report, site)?.verdict ?? "up") !== "up") return "data_unfit";
  return targets.some((one) => one.forPromotion === true && one.verdict !== "up") ? "promotion_checks" : null;
}

/** The majority's verdict on the site's data. */
export function fitnessAt({ sites }: GroupReport, id: string): TargetVerdict | undefined {
  return sites
    .find(({ site }) => site === id)
    ?.targets.find(({ target }) => target.endsWith(`/${DATA_TARGET}`));
}
