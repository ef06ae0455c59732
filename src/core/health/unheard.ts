/**
 * One cause may hit both sites, and one is seen to fail before the other: a failover would then move to a site that is
 * dead as well. So a witness says of which sites it has had no good answer since another site of their group began to
 * fail, and policy does not count its word for them until it has (policy/candidates.ts).
 *
 * All times are of this witness alone, so no clocks are compared.
 */
import {
  type ClusterConfig,
  type GroupConfig,
  type GroupSite,
  type TargetKey,
  targetKey,
} from "../model/config.js";
import { agentsAt, agentTarget } from "../model/lease.js";
import type { UnheardSite } from "../model/observation.js";

/** What a witness has heard of one target. Unit: ms, monotonic. */
export interface HeardTimes {
  readonly isDown: boolean;
  /** When the question was asked that got the last good answer; null: none did. */
  readonly answeredMs: number | null;
  /** When the question was asked that failed first since the target was last well; null: it is well. */
  readonly failingSinceMs: number | null;
  /** It was failing until then, and a site that failed with it may not have had the time to come back; else absent. */
  readonly recoveredMs?: number;
}

/** Undefined: nothing is known of that target yet. */
type TimesOf = (key: TargetKey) => HeardTimes | undefined;

/**
 * All such sites but those that are down. `from`: since a site began to be down, or also since a probe of it was lost:
 * it may be on its way down, but every line loses one now and then.
 */
export function unheardSites(
  { groups }: Pick<ClusterConfig, "groups">,
  timesOf: TimesOf,
  from: "any failure" | "down",
): readonly UnheardSite[] {
  return groups.flatMap((group) => {
    const sites = group.sites.map((at) => ({ site: at.site, ...timesOfSite(group, at, timesOf) }));
    const failing = sites.filter(({ isDown }) => isDown || from === "any failure");
    return failing.flatMap(({ site: since, failingSinceMs }) =>
      sites
        .filter(({ site, isDown, answeredMs, recoveredMs }) => {
          if (site === since || isDown || failingSinceMs === null) return false;
          return answeredMs <= failingSinceMs || failingSinceMs < recoveredMs;
        })
        .map(({ site }) => ({ group: group.id, site, since })),
    );
  });
}

/**
 * What is known of all that the site needs: since when there is a good answer of each, and when the last one began to
 * fail. One that is down counts before one that has only lost a probe; and not the first one, because a check that
 * never passed may have been failing for days when the cause strikes.
 */
function timesOfSite(
  group: GroupConfig,
  { site, targets, anyAgent }: GroupSite,
  timesOf: TimesOf,
): HeardTimes & { readonly answeredMs: number; readonly recoveredMs: number } {
  const required = targets.filter((target) => target.required).map(({ id }) => id);
  const timesAt = (name: string): HeardTimes | undefined => timesOf(targetKey(group.id, site, name));
  const agents = agentsAt(group, site).map((agent) => timesAt(agentTarget(agent)));
  const well = agents.filter((times) => times?.failingSinceMs === null && times.answeredMs !== null);
  const all = [...required.map(timesAt), ...(anyAgent === true && well.length > 0 ? well : agents)];
  const isDown = all.some((times) => times?.isDown === true);
  const failing = all.flatMap((times) =>
    times?.failingSinceMs == null || times.isDown !== isDown ? [] : [times.failingSinceMs],
  );
  return {
    isDown,
    answeredMs: Math.min(...all.map((times) => times?.answeredMs ?? Number.NEGATIVE_INFINITY)),
    recoveredMs: Math.max(...all.map((times) => times?.recoveredMs ?? Number.NEGATIVE_INFINITY)),
    failingSinceMs: failing.length === 0 ? null : Math.max(...failing),
  };
}
