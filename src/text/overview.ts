/**
 * Which of many groups a status shows: those that are not fine, the worst first, and of those that are in the same
 * state one for all, so that a dead site fits on a screen. Pure; it takes groups in brief as well as whole ones.
 */
import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { groupFindings, isTroubled, primaryOf } from "./findings.js";

/** So many groups are shown one by one. */
export const FEW_GROUPS = 10;
/** So many are shown in full where more than a few are not fine. */
const EXAMPLES_MAX = 3;

/** Groups that are not fine in the same way. */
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

export function overviewOf({ groups, clusterTimeMs }: StatusReport): Overview {
  const troubled = groups
    .filter(isTroubled)
    .map((report) => ({ report, rank: rankOf(report, clusterTimeMs) }))
    .sort((one, other) => one.rank - other.rank);
  if (troubled.length <= FEW_GROUPS)
    return { shown: troubled.map(({ report }) => ({ example: report, others: [] })), listed: [] };
  const byState = new Map<string, { readonly example: GroupReport; readonly others: string[] }>();
  for (const { report, rank } of troubled) {
    const key = `${rank} ${stateKey(report)}`;
    const known = byState.get(key);
    if (known === undefined) byState.set(key, { example: report, others: [] });
    else known.others.push(report.group.id);
  }
  const all = [...byState.values()];
  return { shown: all.slice(0, EXAMPLES_MAX), listed: all.slice(EXAMPLES_MAX) };
}

/** The worst has the lowest. */
function rankOf(report: GroupReport, nowMs: number): number {
  const findings = groupFindings(report, nowMs);
  return findings.some(({ level }) => level === "critical") ? 0 : findings.length > 0 ? 1 : 2;
}

/** Without times, epochs, sentences and the names of targets, in which groups differ that one cause has hit. */
function stateKey(report: GroupReport): string {
  const { group, sites, standing } = report;
  const { plan } = group;
  return JSON.stringify([
    primaryOf(report),
    group.routed?.site,
    group.mode,
    group.failedSites,
    standing.code,
    report.readiness?.obstacles[0]?.code,
    report.readiness?.warnings[0]?.code,
    plan === null || plan.status === "done" ? null : [plan.status, plan.kind, plan.to],
    sites.map(({ site, verdict, targets }) => [site, verdict, targets.some((one) => one.verdict !== "up")]),
  ]);
}
