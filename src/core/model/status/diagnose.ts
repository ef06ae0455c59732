/**
 * Finds what is wrong with a group, and how bad it is. `--problems` and pagers' incidents select from these conditions,
 * and text/problems adds their causes and their wording.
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

/** The obstacles that only say what another condition does. */
const REPEATS = ["hold", "observing", "plan_running", "no_primary", "primary_down", PRIMARY_UNKNOWN];

/** The group's conditions, worst first. `nowMs`: cluster time; without it, no switch counts as stuck. */
export function diagnose(report: GroupReport, nowMs: number | null = null): Condition[] {
  const found = new Conditions();
  const { group, readiness, standing } = report;
  // The agents and checks of a leaving group go away by design.
  if (group.leave !== undefined) {
    found.add("not_moving", {
      code: standing.code,
      message: readiness.obstacles[0]?.message ?? standing.message,
    });
    return found.worstFirst();
  }
  addRecorded(found, group);
  addChecks(found, report);
  if (group.gaps?.recent !== undefined) found.add("recent_gaps", group.gaps.recent);
  for (const one of readiness.obstacles) if (isCriticalFault(one)) found.add("agent_fault", one);
  const observed = observedSite(report);
  if (observed !== null) addObserved(found, report, observed);
  else {
    addPrimary(found, report);
    addSwitch(found, report, nowMs);
    addStandbys(found, report);
  }
  addReadiness(found, report, observed !== null);
  return found.worstFirst();
}

/**
 * The conditions that follow from the replicated state alone. The state machine resolves pagers' incidents by them, so
 * changing when one holds needs a new log version.
 */
export function diagnoseRecorded(group: GroupState): Condition[] {
  const found = new Conditions();
  addRecorded(found, group);
  return found.worstFirst();
}

export function hasProblem(report: GroupReport): boolean {
  return diagnose(report).some(({ severity }) => severity !== "info");
}

function addRecorded(found: Conditions, group: GroupState): void {
  const { plan, proposal, notedCode, notReady, outdated, agentFaults = [] } = group;
  if (group.mode === "hold") found.add("on_hold", null);
  if (proposal?.rejected === null) found.add("awaits_approval", proposal);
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
  if (failsafe?.state === "waiting") found.add("agents_unaccounted", failsafe, "notice");
  const verdict = sites.find((one) => one.site === site)?.verdict;
  if (verdict === "down") return found.add("primary_down", { site });
  if (verdict !== "up") found.add("primary_unknown", { site, why: undefined });
  if (readiness.to === null && !readiness.obstacles.some(isAwaitedCopy)) found.add("no_standby", []);
  if (standing.noteworthy) found.add("not_moving", { code: standing.code, message: standing.message });
}

function addPrimary(found: Conditions, report: GroupReport): void {
  const { group, sites, standing, failsafe, readiness } = report;
  const { plan, routed, ticket } = group;
  const site = primaryOf(report);
  const verdict = sites.find((one) => one.site === site)?.verdict;
  const unlessMoving = plan?.status === "running" || standing.action === "switch" ? "notice" : "critical";
  // A restart pages nobody.
  const unlessExpected = report.clients?.expected === "restart" ? "notice" : unlessMoving;
  if (sites.length > 0 && sites.every((one) => one.verdict === "down")) found.add("all_down", null);
  else if (site === null) found.add("no_primary", null, unlessMoving);
  else if (verdict === "down") found.add("primary_down", { site }, unlessExpected);
  else if (verdict !== "up") {
    const first = readiness.obstacles.find(isOrdinary);
    const why = first?.code === PRIMARY_UNKNOWN ? first.message : undefined;
    const hasLasted = readiness.state === "not_ready" && why !== undefined;
    found.add("primary_unknown", { site, why }, hasLasted ? "critical" : "warning");
  }
  if (failsafe?.state === "in_use") found.add("serving_alone", failsafe);
  if (site === null) return;
  if (failsafe?.state === "waiting") found.add("agents_unaccounted", failsafe);
  if (routed !== null && routed.site !== ticket.site) found.add("routed_elsewhere", routed, unlessMoving);
}

function addSwitch(found: Conditions, report: GroupReport, nowMs: number | null): void {
  const { plan, ticket, notedCode } = report.group;
  const { action, code, message, noteworthy } = report.standing;
  if (plan?.status === "running") {
    const forMs = nowMs === null ? 0 : nowMs - plan.startedAtMs;
    const awaitsSilentHosts = notedCode === PRIMARY_SILENT && ticket.status === "revoked";
    const severity = awaitsSilentHosts || forMs > SWITCH_LONG_MS ? "critical" : "warning";
    return found.add("switch_running", { plan, forMs, awaitsSilentHosts }, severity);
  }
  if (plan !== null && plan.status !== "done")
    found.add("switch_failed", plan, plan.status === "failed" ? "critical" : "notice");
  const isAtRest = primaryOf(report) !== null && (code === "primary_up" || code === "hold");
  const isAlarming = noteworthy && report.clients?.expected !== "restart";
  if (action === "switch") found.add("about_to_move", { code, message });
  else if (!isAtRest || noteworthy)
    found.add(
      "not_moving",
      { code, message },
      isAlarming ? "warning" : code === "failover_waits" ? "notice" : "info",
    );
}

function addStandbys(found: Conditions, report: GroupReport): void {
  const { failedSites } = report.group;
  const passed = passedSites(report);
  if (primaryOf(report) !== null && passed.length > 0) found.add("no_standby", passed);
  if (failedSites.length > 0) found.add("sites_failed", failedSites);
  const waiting = report.data?.sites.find(({ facts }) => facts?.diverged?.isWaiting);
  const facts = { site: waiting?.site, diverged: waiting?.facts?.diverged };
  if (report.readiness.warnings.some(({ code }) => code === REJOIN_WAITS)) found.add("rejoin_waits", facts);
  // The agent has reported the fault to this witness, but it is not in the log yet.
  else if (waiting !== undefined) found.add("rejoin_waits", facts, "info");
}

function addReadiness(found: Conditions, { readiness }: GroupReport, isObserved: boolean): void {
  const { state, obstacles, warnings } = readiness;
  const misdirected = isObserved ? undefined : [...obstacles, ...warnings].find(isMisdirected);
  if (misdirected !== undefined) found.add("misdirected", misdirected);
  for (const one of obstacles)
    if (isOrdinary(one) && !REPEATS.includes(one.code))
      found.add("not_ready", one, state === "not_ready" ? "warning" : "info");
  for (const one of warnings) if (isOrdinary(one) && one.code !== REJOIN_WAITS) found.add("warning", one);
}

/** False for the obstacles that are critical conditions of their own. */
export function isOrdinary(obstacle: Obstacle): boolean {
  return !isCriticalFault(obstacle) && !isMisdirected(obstacle);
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
