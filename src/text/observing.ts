/** Describes a group in mode `observe`, in the same words wherever it is shown. Pure. */
import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { agentTarget } from "../core/model/agents/lease.js";
import { isAwaitedCopy, isUnbuilt } from "../core/model/database/unbuilt-standby.js";
import type { TargetVerdict } from "../core/model/observation.js";
import { observedSite } from "../core/model/status/diagnose.js";
import { formatExpected } from "./readiness.js";
import { isWithoutService } from "./service.js";

/** A cluster with fewer witnesses cannot survive the loss of a site. */
export const WITNESSES_MIN = 3;

export interface Observed {
  /** The site that serves, or that the policy assumes is serving. */
  readonly site: string;
  readonly isDown: boolean;
  /** The present state, such as "served by a". */
  readonly serving: string;
  /** The forecast, such as "would fail over to b in about 4 s". */
  readonly outlook: string;
}

/** Describes an observed group; null for a group in any other mode. */
export function observedOf(report: GroupReport): Observed | null {
  const site = observedSite(report);
  return site === null ? null : describeObserved(report, site);
}

function describeObserved(report: GroupReport, site: string): Observed {
  const { group, sites, standing, readiness, clients } = report;
  const known = group.observed?.site ?? null;
  const isDown = sites.some((one) => one.site === site && one.verdict === "down");
  const serving = isDown
    ? `${known === null ? "preferred" : "serving"} site ${site} is DOWN`
    : isWithoutService(report)
      ? `stopped at ${site}`
      : `${known === null || clients?.state === "unknown" ? "presumably " : ""}served by ${site}`;
  const { to, outage } = readiness;
  const { withheld } = standing;
  const missing = readiness.obstacles.find(({ code }) => code === "agents_missing");
  const empty = readiness.obstacles.find(isAwaitedCopy)?.site;
  const unable =
    empty === undefined
      ? "could not fail over now"
      : `can fail over once \`enable\` has copied the database to ${empty}`;
  const lacksAgent = sites.some((one) => one.site === withheld?.to && one.targets.some(isAwaitedAgent));
  const proviso = `${withheld?.needsFitData ? " if its data is fit" : ""}${lacksAgent ? ", had its agents been running" : ""}`;
  const outlook =
    withheld !== undefined
      ? `would have failed over to ${withheld.to}${proviso}`
      : to === null || outage === null
        ? (missing?.message ?? unable)
        : `would fail over to ${to} ${formatExpected(outage)}`;
  return { site, isDown, serving, outlook };
}

/** Whether the target is an agent that does not run yet. In an observed group that is a setup step, not a fault. */
export function isAwaitedAgent({ target, verdict, required }: TargetVerdict): boolean {
  return target.includes(`/${agentTarget("")}`) && verdict !== "up" && !required;
}

/** The next step towards enabling the first observed group; null if there is none, or a site needs repair first. */
export function nextSetupStep({ groups, members }: StatusReport): string | null {
  const report = groups.find((one) => observedOf(one) !== null);
  if (report === undefined) return null;
  const { group, sites } = report;
  if (sites.some(({ site, verdict }) => verdict === "down" && !isUnbuilt(report, site))) return null;
  if (members.length < WITNESSES_MIN) {
    const bare = sites.find(({ site }) => !members.some(({ member }) => member.site === site));
    return `you need ${WITNESSES_MIN} witnesses: pointsman invite witness${bare === undefined ? "" : ` --site ${bare.site}`}`;
  }
  const site = sites.find(({ targets }) => targets.some(isAwaitedAgent))?.site;
  return site === undefined
    ? `pointsman enable ${group.id} --approve`
    : `start the agent at ${site}, or add it: pointsman invite agent --site ${site}`;
}
