/**
 * Valid but unwise settings for how traffic moves: part of advise.ts.
 */

import type { ClusterConfig, GroupConfig } from "../core/model/config.js";
import { isZoneRoute } from "../core/model/route.js";
import { routeConfigOf } from "../kinds/routes/configs.js";
import { isEmbedded } from "../kinds/routes/embedded/spec.js";
import type { Warn } from "../schema/advice-codes.js";
import type { Path } from "../schema/problem.js";
import { formatDuration } from "../schema/values.js";
import { cacheSeconds, failoverBound, routeTtlSeconds } from "./failover-bound.js";

/** Below this a time to live buys little: resolvers have minima of their own, and queries have a cost. Unit: ms. */
const TTL_ADVISED_MAX_MS = 10_000;

/** Everything unwise in the routes of one group, and in the checks made after they move. */
export function adviseRoutes(config: ClusterConfig, group: GroupConfig, path: Path, warn: Warn): void {
  if (group.route.length === 0) return;
  const ttlMs = cacheSeconds(config, group) * 1000;
  const { totalMs } = failoverBound(config, group);
  group.route.forEach((route, at) => {
    const ownMs = routeTtlSeconds(config, route) * 1000;
    if (ownMs > Math.max(totalMs, TTL_ADVISED_MAX_MS)) {
      const message = `caches may hold the old answer for ${formatDuration(ownMs)}, a failover takes at most ${formatDuration(totalMs)}`;
      const place = isEmbedded(route) ? ["dns", "zones", route.zone] : [...path, "route", at, route.kind];
      warn("ttl_over_failover", [...place, "ttl"], message, "Lower the ttl.");
    }
    routeConfigOf(route.kind).advise?.(
      { route, group, path: [...path, "route", at, route.kind] },
      warn,
      config,
    );
  });
  if (group.route.some(isZoneRoute)) adviseCaches(group, ttlMs, path, warn);
}

function adviseCaches(group: GroupConfig, ttlMs: number, path: Path, warn: Warn): void {
  const ttl = formatDuration(ttlMs);
  if (group.holdDownMs < ttlMs) {
    const message = `${formatDuration(group.holdDownMs)} is shorter than the ttl of ${ttl}`;
    warn("hold_down_below_ttl", [...path, "holdDown"], message, `Write at least ${ttl}.`);
  }
  if (group.verify.resolvers.length === 0) {
    // Unless `servers` narrows them, all of the zone's name servers are verified, and resolvers can only follow.
    if (group.verify.servers.length === 0) return;
    const message = "only the listed servers are queried, and clients' resolvers may ask others";
    warn(
      "no_resolvers",
      [...path, "verify"],
      message,
      "List the resolvers that your clients use: verify: { resolvers: [...] }.",
    );
  } else if (group.verify.timeoutMs <= ttlMs) {
    const message = `${formatDuration(group.verify.timeoutMs)} is not longer than the ttl of ${ttl}, for which resolvers may keep the old answer`;
    warn("verify_below_ttl", [...path, "verify", "timeout"], message, `Write more than ${ttl}.`);
  }
}
