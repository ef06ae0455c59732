/**
 * The alarms in a status report, in a few words each: for the summary of `pointsman status`, and for `--check`, whose
 * output goes to a pager. warnings.ts has the longer wording, with remedies. Pure.
 */
import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { PRIMARY_SILENT } from "../core/model/agents/failsafe.js";
import { REJOIN_WAITS } from "../core/model/database/data.js";
import { type AlarmCode, type Condition, isAlarm, type PassedSite } from "../core/model/status/condition.js";
import { diagnose, hasProblem } from "../core/model/status/diagnose.js";
import { withoutStepMessage } from "../core/model/status/legacy-text.js";
import { hasUnrecognized } from "../protocol/protobuf/unrecognized.js";
import { formatInUse } from "./failsafe.js";
import { formatHold } from "./hold.js";
import { lastHeard } from "./leaderless.js";
import { describeObserved } from "./observing.js";
import { formatObstacle } from "./readiness.js";
import { isElection, isLed } from "./service.js";
import { clusterWarnings, UNRECOGNIZED_WARNING } from "./warnings.js";
import { listed, span } from "./words.js";

export interface StatusAlarm {
  readonly level: "warning" | "critical";
  readonly text: string;
}

/** All problems, worst first, apart from `unservedLines`, which go before them. */
export function findingsOf(status: StatusReport): StatusAlarm[] {
  if (!isLed(status)) {
    const inUse = formatInUse(status.groups.map(({ failsafe }) => failsafe));
    const text =
      status.raft.outdated ??
      `there is no leader, so nothing fails over (${lastHeard(status)})${inUse === null ? "" : `; ${inUse}`}`;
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

/** The alarms of one group, worst first. */
export function groupFindings(
  report: GroupReport,
  nowMs: number,
  conditions = diagnose(report, nowMs),
): StatusAlarm[] {
  return [
    ...conditions.filter(isAlarm).map((one) => ({ level: one.severity, text: describe(one, report, nowMs) })),
    ...(hasUnrecognized(report) ? [warning(UNRECOGNIZED_WARNING)] : []),
  ];
}

function describe({ code, facts }: Condition<AlarmCode>, report: GroupReport, nowMs: number): string {
  const { group, standing } = report;
  switch (code) {
    case "agent_fault":
    case "misdirected":
    case "preflight_warning":
      return formatObstacle(facts);
    case "failover_obstacle":
      return `not ready for a failover: ${formatObstacle(facts)}`;
    case "about_to_move":
    case "failsafe_waits":
    case "policy_note":
      return facts.message;
    case "failsafe_in_use":
      return `${facts.message}, because its agents get no answer from the leader`;
    case "all_down":
      return "all sites are down";
    case "no_primary":
      return `no site is primary [${standing.code}]`;
    case "primary_down":
      return `${facts.site} is primary and down, and no site takes over [${standing.code}]`;
    case "primary_unknown":
      return `no majority knows whether ${facts.site}, which is primary, is up`;
    case "serving_down": {
      const { serving, outlook } = describeObserved(report, facts.site);
      return `${serving}, and the group only observes; it ${outlook} [${standing.code}]`;
    }
    case "serving_unknown":
      return `no majority knows whether ${facts.site} is up`;
    case "routed_elsewhere":
      return `clients are still sent to ${facts.site}, although ${group.ticket.site} is primary`;
    case "plan_failed":
      return `the ${facts.kind === "initial" ? "first switch" : facts.kind} to ${facts.to} failed: ${withoutStepMessage(facts.endReason ?? "no reason was kept")}`;
    case "plan_running": {
      const { plan, forMs, awaitsSilentHosts } = facts;
      const waits = `, and waits for silent hosts that may still be serving [${PRIMARY_SILENT}]`;
      return `${plan.kind === "initial" ? "the first switch" : `a ${plan.kind}`} to ${plan.to} has been running for ${span(forMs)}${awaitsSilentHosts ? waits : ""}`;
    }
    case "on_hold":
      return `${formatHold(group, nowMs)}: ${group.holdReason ?? "no reason was kept"}`;
    case "awaits_approval":
      return `a ${facts.plan} to ${facts.to} waits for approval`;
    case "rejoin_waits":
      return `a database waits for your decision before it rejoins [${REJOIN_WAITS}]`;
    case "no_standby":
      return "no site could take over";
    case "no_successor":
      return `no site could take over: ${facts.map(describePassed).join(", ")}`;
    case "sites_failed":
      return `${listed(facts)} failed to take over`;
  }
}

function describePassed({ site, why }: PassedSite): string {
  if (why === "failed") return `${site} failed to take over`;
  if (why === "data_unfit") return `the database at ${site} is not fit`;
  if (why === "promotion_checks") return `${site} fails its checks for promotion`;
  return `${site} is ${why === "unknown" ? "not known to be up or down" : why}`;
}

/** Whether the group has a problem, or a state that this release does not recognise. */
export function isTroubled(report: GroupReport): boolean {
  return (
    hasProblem(report) ||
    (report.ownProbes ?? []).some(({ opinion }) => opinion !== "up") ||
    hasUnrecognized(report)
  );
}

const warning = (text: string): StatusAlarm => ({ level: "warning", text });
const critical = (text: string): StatusAlarm => ({ level: "critical", text });
