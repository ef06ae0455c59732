/**
 * What is legal and unwise in the ways that traffic moves: part of advise.ts.
 */
import type { ClusterConfig, DnsRecordSet, GroupConfig } from "../core/model/config.js";
import { isZoneRoute, type RouteConfig, secretOf } from "../core/model/route.js";
import { routeFinder } from "../kinds/routes/zone/zone-names.js";
import type { Warn } from "../schema/advice-codes.js";
import type { Path } from "../schema/problem.js";
import { formatDuration } from "../schema/values.js";
import { cacheSeconds, failoverBound, routeTtlSeconds } from "./failover-bound.js";

/** Below this a time to live buys little: resolvers have minima of their own, and questions cost. Unit: ms. */
const TTL_SENSIBLE_MS = 10_000;

/** The shortest that plans of Cloudflare below Enterprise accept. Unit: ms. */
const TTL_CLOUDFLARE_MS = 60_000;

/** Everything unwise in the routes of one group, and in what is asked after they moved. */
export function adviseRoutes(config: ClusterConfig, group: GroupConfig, path: Path, warn: Warn): void {
  if (group.route.length === 0) return;
  const ttlMs = cacheSeconds(config, group) * 1000;
  const { totalMs } = failoverBound(config, group);
  group.route.forEach((route, at) => {
    const ownMs = routeTtlSeconds(config, route) * 1000;
    if (ownMs > Math.max(totalMs, TTL_SENSIBLE_MS)) {
      const message = `caches may hold the old answer for ${formatDuration(ownMs)}, a failover takes at most ${formatDuration(totalMs)}`;
      const place =
        route.kind === "embedded" ? ["dns", "zones", route.zone] : [...path, "route", at, route.kind];
      warn("ttl_over_failover", [...place, "ttl"], message, "Lower the ttl.");
    }
    if (route.kind === "cloudflare" && !route.proxied && ownMs < TTL_CLOUDFLARE_MS) {
      const message = `only Enterprise zones accept ${formatDuration(ownMs)}`;
      warn(
        "enterprise_ttl",
        [...path, "route", at, "cloudflare", "ttl"],
        message,
        "Write 1m on other plans.",
      );
    }
    // A batch names records by their ids, and an edit keeps the id: no change can depend on a record's content.
    if (route.kind === "cloudflare") {
      warn(
        "edit_overwritten",
        [...path, "route", at, "cloudflare"],
        "Cloudflare compares only the epoch record: a manual edit during a move is overwritten",
        "Let nothing but Pointsman edit the names that it moves.",
      );
    }
    if (route.kind === "rfc2136" && route.key === null) {
      warn(
        "unsigned_update",
        [...path, "route", at, "rfc2136"],
        "updates are not signed",
        "Give a TSIG key: key: { name, secretFile }.",
      );
    }
    if ((route.kind === "powerdns" || route.kind === "webhook") && secretOf(route) !== null) {
      if (route.url.startsWith("http:")) {
        const remedy = "Use https, or see that the line is private.";
        warn(
          "key_clear_text",
          [...path, "route", at, route.kind, "url"],
          "the key is sent over http",
          remedy,
        );
      }
    }
    adviseLateOrders(group, route, [...path, "route", at, route.kind], warn);
    if (route.kind === "haproxy" && config.witnesses.length > 1) {
      const local = route.sockets.find((socket) => socket.startsWith("/"));
      const message = `${local} is on the host of one witness`;
      const remedy = "Open a TCP socket to the witnesses alone: stats socket ipv4@10.1.0.7:9999 level admin.";
      if (local !== undefined)
        warn("local_socket", [...path, "route", at, "haproxy", "socket"], message, remedy);
    }
  });
  if (group.route.some(isZoneRoute)) adviseCaches(group, ttlMs, path, warn);
  adviseUnderscores(group, path, warn);
}

function adviseUnderscores({ sites, route }: GroupConfig, path: Path, warn: Warn): void {
  const inCharge = routeFinder(route);
  const isRefused = ({ name, type }: DnsRecordSet): boolean =>
    name.includes("_") &&
    (type === "A" || type === "AAAA") &&
    inCharge(name).some(({ kind }) => kind === "rfc2136");
  const names = new Map(
    sites
      .toReversed()
      .flatMap(({ site, records }) => records.filter(isRefused).map(({ name }) => [name, site])),
  );
  for (const [name, site] of names) {
    const message = "has an underscore: BIND refuses an address there";
    const remedy = "Choose another name, or tell BIND `check-names primary ignore;`.";
    warn("underscore_in_name", [...path, "sites", site, "records", name], message, remedy);
  }
}

function adviseCaches(group: GroupConfig, ttlMs: number, path: Path, warn: Warn): void {
  const ttl = formatDuration(ttlMs);
  if (group.holdDownMs < ttlMs) {
    const message = `${formatDuration(group.holdDownMs)} is shorter than the ttl of ${ttl}`;
    warn("hold_down_below_ttl", [...path, "holdDown"], message, `Write at least ${ttl}.`);
  }
  if (group.verify.resolvers.length === 0) {
    const message = "no resolvers are listed: only the authoritative servers are asked";
    warn(
      "no_resolvers",
      [...path, "verify"],
      message,
      "List the resolvers that your users ask: verify: { resolvers: [...] }.",
    );
  } else if (group.verify.timeoutMs <= ttlMs) {
    const message = `${formatDuration(group.verify.timeoutMs)} is not longer than the ttl of ${ttl}, for which resolvers may keep the old answer`;
    warn("verify_below_ttl", [...path, "verify", "timeout"], message, `Write more than ${ttl}.`);
  }
}

/** Where the target cannot compare epochs, a look precedes each change, and something can happen in between. */
function adviseLateOrders(group: GroupConfig, route: RouteConfig, path: Path, warn: Warn): void {
  if (route.kind === "powerdns") {
    const message =
      "the PowerDNS API has no conditional updates: a late update from a former leader can win for a few seconds";
    warn(
      "cannot_compare",
      path,
      message,
      "Let the same server take dynamic updates (dnsupdate=yes) and use rfc2136.",
    );
  }
  // A late order then sends clients to a site that refuses them: a short outage, never two primaries.
  if (!["haproxy", "webhook", "exec"].includes(route.kind) || group.fence.kind !== "none") return;
  const message =
    "an order from a former leader that is still in flight can win over the newer one (docs/routes.md says for how long)";
  warn("cannot_compare", path, message, "Fence the old site, or accept it for stateless services.");
}
