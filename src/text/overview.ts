/**
 * Selects which of many groups a status shows: those with problems, worst first, with one example for groups in the
 * same state, so that a dead site fits on a screen. Pure; it accepts both brief and full group reports.
 */
import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { isNotUp } from "../core/model/observation.js";
import { diagnose, primaryOf } from "../core/model/status/diagnose.js";
import { isTroubled } from "./problems/find.js";
import { unservedOf } from "./service.js";

/** Up to this number of groups, each is shown individually. */
export const FEW_GROUPS = 10;
/** Maximum number of groups shown in full when more than a few have problems. */
const EXAMPLES_MAX = 3;

/** Groups with the same problem. */
export interface Alike {
  /** The first of them in the configuration. */
  readonly example: GroupReport;
  readonly others: readonly string[];
}

export interface Overview {
  /** Each example is shown in full. */
  readonly shown: readonly Alike[];
  /** Each gets a line. */
  readonly listed: readonly Alike[];
}

export function overviewOf(status: StatusReport): Overview {
  const troubled = worstFirst(status.groups.filter(isTroubled), status);
  if (troubled.length <= FEW_GROUPS)
    return { shown: troubled.map((report) => ({ example: report, others: [] })), listed: [] };
  const byState = new Map<string, { readonly example: GroupReport; readonly others: string[] }>();
  for (const report of troubled) {
    const key = `${rankOf(report, status)} ${stateKey(report)}`;
    const known = byState.get(key);
    if (known === undefined) byState.set(key, { example: report, others: [] });
    else known.others.push(report.group.id);
  }
  const all = [...byState.values()];
  return { shown: all.slice(0, EXAMPLES_MAX), listed: all.slice(EXAMPLES_MAX) };
}

export function worstFirst(groups: readonly GroupReport[], status: StatusReport): GroupReport[] {
  return groups.toSorted((one, other) => rankOf(one, status) - rankOf(other, status));
}

/** The worst group has the lowest rank. */
function rankOf(report: GroupReport, status: StatusReport): number {
  if (unservedOf(report, status) !== null) return -1;
  const severity = diagnose(report, status.clusterTimeMs)[0]?.severity;
  return severity === "critical" ? 0 : severity === "warning" ? 1 : 2;
}

/** Omits times, epochs, messages and target names, which differ between groups hit by the same cause. */
function stateKey(report: GroupReport): string {
  const { group, sites, standing } = report;
  const { plan } = group;
  return JSON.stringify([
    primaryOf(report) ?? group.observed?.site,
    group.routed?.site,
    group.mode,
    group.failedSites,
    standing.code,
    report.clients?.state,
    report.ownProbes?.map(({ opinion }) => opinion),
    report.readiness.obstacles[0]?.code,
    report.readiness.warnings[0]?.code,
    plan === null || plan.status === "done" ? null : [plan.status, plan.kind, plan.to],
    sites.map(({ site, verdict, targets }) => [site, verdict, targets.some(isNotUp)]),
  ]);
}
