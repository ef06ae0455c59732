/**
 * One cause may hit both sites but show at one of them first, and a failover would then move to a site that is dead as
 * well. So a witness reports the sites that have not answered it successfully since another site of their group began
 * to fail, and policy ignores its opinion of them until they do (policy/candidates.ts).
 *
 * All times are local to this witness, so no clocks are compared.
 */

import { agentsAt, agentTarget } from "../model/agents/lease.js";
import {
  type ClusterConfig,
  type GroupConfig,
  type GroupSite,
  type TargetKey,
  targetKey,
} from "../model/config.js";
import type { UnheardSite } from "../model/observation.js";

/** A failure that has ended, between two probes that passed. Unit: ms, monotonic. */
export interface Lapse {
  /** Minus infinity if none had passed before. */
  readonly fromMs: number;
  readonly untilMs: number;
}

/** When a witness last heard from one target. Unit: ms, monotonic. */
export interface HeardTimes {
  readonly isDown: boolean;
  /** When the last successful probe was sent; null if none has succeeded. */
  readonly answeredMs: number | null;
  /** When the first failed probe since the target was last healthy was sent; null if it is healthy. */
  readonly failingSinceMs: number | null;
  /** When it last passed without being down. Absent: never, or it is an agent. */
  readonly wellMs?: number;
  /** When the first of the probes that have passed in a row until now was sent. Absent: the last one failed. */
  readonly passingSinceMs?: number;
  /** The latest ones, oldest first. Absent: there were none, or it is not probed. */
  readonly lapses?: readonly Lapse[];
  /** When it recovered, if so recently that a site that failed with it may not be back yet; otherwise absent. */
  readonly recoveredMs?: number;
  /**
   * Only for an agent, whose reports lag behind what it polls: when it last reported a fresh look at its processes.
   * Minus infinity if it never has.
   */
  readonly lookedMs?: number;
  /** For a failure that an agent has reported: a fresh look after this time counts, even before `failingSinceMs`. */
  readonly lookAfterMs?: number;
}

/** Undefined: nothing is known of that target yet. */
type TimesOf = (key: TargetKey) => HeardTimes | undefined;

/**
 * The unheard sites, except those that are down. `from`: whether to count only from a site being down, or also from a
 * lost probe. The latter may be the start of a failure, but every link loses a probe now and then.
 */
export function unheardSites(
  { groups }: Pick<ClusterConfig, "groups">,
  timesOf: TimesOf,
  from: "any failure" | "down",
): readonly UnheardSite[] {
  return groups.flatMap((group) => {
    const sites = group.sites.map((at) => ({ site: at.site, ...timesOfSite(group, at, timesOf) }));
    const failing = sites.filter(({ isDown }) => isDown || from === "any failure");
    return failing.flatMap(({ site: since, failingSinceMs, lookAfterMs }) =>
      sites
        .filter(({ site, isDown, answeredMs, lookedMs, recoveredMs }) => {
          if (site === since || isDown || failingSinceMs === null) return false;
          return (answeredMs <= failingSinceMs && lookedMs <= lookAfterMs) || failingSinceMs < recoveredMs;
        })
        .map(({ site }) => ({ group: group.id, site, since })),
    );
  });
}

/**
 * Combines the times of all required targets of the site: since when each has answered, and when the last one began to
 * fail. A target that is down takes precedence over one that only lost a probe. The earliest failure is not used,
 * because a check that never passed may have been failing for days before the real failure.
 */
function timesOfSite(
  group: GroupConfig,
  { site, targets, anyAgent }: GroupSite,
  timesOf: TimesOf,
): HeardTimes & Readonly<Record<"answeredMs" | "recoveredMs" | "lookedMs" | "lookAfterMs", number>> {
  const timesAt = (name: string): HeardTimes | undefined => timesOf(targetKey(group.id, site, name));
  // A standby does not have to answer the checks of a primary.
  const required = targets
    .filter((one) => one.required || (one.atPrimary && timesAt(one.id)?.failingSinceMs != null))
    .map(({ id }) => id);
  const agents = agentsAt(group, site).map((agent) => timesAt(agentTarget(agent)));
  const well = agents.filter((times) => times?.failingSinceMs === null && times.answeredMs !== null);
  const all = [...required.map(timesAt), ...(anyAgent === true && well.length > 0 ? well : agents)];
  const isDown = all.some((times) => times?.isDown === true);
  const failing = all.flatMap((times) =>
    times?.failingSinceMs == null || times.isDown !== isDown
      ? []
      : { sinceMs: times.failingSinceMs, lookAfterMs: times.lookAfterMs ?? times.failingSinceMs },
  );
  return {
    isDown,
    answeredMs: Math.min(...all.map((times) => times?.answeredMs ?? Number.NEGATIVE_INFINITY)),
    recoveredMs: Math.max(...all.map((times) => times?.recoveredMs ?? Number.NEGATIVE_INFINITY)),
    failingSinceMs: failing.length === 0 ? null : Math.max(...failing.map(({ sinceMs }) => sinceMs)),
    lookedMs: Math.min(
      ...all.map((times) => times?.lookedMs ?? times?.answeredMs ?? Number.NEGATIVE_INFINITY),
    ),
    lookAfterMs: Math.max(...failing.map(({ lookAfterMs }) => lookAfterMs)),
  };
}
