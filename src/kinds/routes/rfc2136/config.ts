/** The keys of an `rfc2136` route. */

import { z } from "zod";
import { memoize } from "../../../core/base/memoize.js";
import type { ClusterConfig, DnsRecordSet } from "../../../core/model/config.js";
import type { Warn } from "../../../schema/advice-codes.js";
import { always, exactlyOne, oneOrMore } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { describe, optional } from "../../../schema/describe.js";
import { buildSecret, SECRET_PLACES, secretPlaces } from "../../../schema/secret-place.js";
import { dnsName, hostPort, word } from "../../../schema/values.js";
import { buildLimits, limitKeys, type RouteKindConfig, type RouteUse, ttlKey } from "../config.js";
import { routeFinder, wildcardsOver } from "../zone/zone-names.js";
import type { Rfc2136Route } from "./spec.js";

const keySchema = z
  .strictObject({
    name: describe(dnsName, "The key's name on the server."),
    algorithm: optional(word(["hmac-sha256", "hmac-sha512"]), "The key's algorithm.", {
      default: "hmac-sha256",
    }),
    ...secretPlaces,
  })
  .superRefine(exactlyOne(SECRET_PLACES), always);

const schema = describe(
  z.strictObject({
    zone: describe(dnsName, "This route moves the group's names in this zone."),
    server: describe(
      oneOrMore(hostPort(53)),
      "The zone's primary server. Additional servers are tried in order.",
    ),
    key: optional(keySchema, "The TSIG key. Without it, the server has to allow updates by IP address."),
    ttl: ttlKey,
    ...limitKeys("The time limit for each server.", DEFAULTS.routeTimeoutMs),
  }),
  "Sends dynamic updates (RFC 2136) to your name server.",
);

export const rfc2136: RouteKindConfig<Rfc2136Route, typeof schema> = {
  schema,
  build: ({ zone, server, key, ttl, ...limits }, profile) => ({
    kind: "rfc2136",
    zone,
    servers: server,
    key:
      key === undefined
        ? null
        : { name: key.name, algorithm: key.algorithm ?? "hmac-sha256", secret: buildSecret(key) },
    ttlSeconds: ttl ?? profile.ttlSeconds,
    ...buildLimits(limits, DEFAULTS.routeTimeoutMs),
  }),
  advise(use, warn, config) {
    if (use.route.key === null)
      warn(
        "unsigned_update",
        use.path,
        "updates are not signed",
        "Add a TSIG key: key: { name, secretFile }.",
      );
    adviseUnderscores(use, warn);
    adviseBelowWildcards(use, wildcardsOf(config), warn);
  },
};

/** Whether this route is in charge of a name. Of several such routes for one zone, only the first counts. */
function ownNames({ route, group }: RouteUse<Rfc2136Route>): (name: string) => boolean {
  const inCharge = routeFinder(group.route);
  return (name) => inCharge(name).find(({ kind }) => kind === route.kind) === route;
}

function adviseUnderscores(use: RouteUse<Rfc2136Route>, warn: Warn): void {
  const { id, sites } = use.group;
  const isRefused = ({ name, type }: DnsRecordSet): boolean =>
    name.includes("_") && (type === "A" || type === "AAAA");
  const names = new Map(
    sites
      .toReversed()
      .flatMap(({ site, records }) => records.filter(isRefused).map(({ name }) => [name, site])),
  );
  if (names.size === 0) return;
  const isOwn = ownNames(use);
  for (const [name, site] of names) {
    if (!isOwn(name)) continue;
    const message = "has an underscore: BIND refuses an address there";
    const remedy = "Choose another name, or tell BIND `check-names primary ignore;`.";
    warn("underscore_in_name", ["groups", id, "sites", site, "records", name], message, remedy);
  }
}

/** A name server answers for a missing name with the wildcard's records, and then refuses to replace them. */
function adviseBelowWildcards(use: RouteUse<Rfc2136Route>, wildcards: ReadonlySet<string>, warn: Warn): void {
  const {
    id,
    sites: [first],
  } = use.group;
  if (wildcards.size === 0 || first === undefined) return;
  const isOwn = ownNames(use);
  for (const name of new Set(first.records.map((set) => set.name))) {
    const wildcard = wildcardsOver(name).find((one) => one !== name && wildcards.has(one));
    if (wildcard === undefined || !isOwn(name)) continue;
    const message = `is below ${wildcard}: until the name exists, the wildcard answers for it and its first move fails`;
    const remedy = "Create the name at the name server, with the records of its primary site.";
    warn("below_wildcard", ["groups", id, "sites", first.site, "records", name], message, remedy);
  }
}

const wildcardsOf = memoize(
  ({ groups }: ClusterConfig) =>
    new Set(
      groups.flatMap(
        ({ sites }) => sites[0]?.records.flatMap((set) => (set.isWildcard ? [set.name] : [])) ?? [],
      ),
    ),
);
