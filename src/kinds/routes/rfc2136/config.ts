/** The keys of an `rfc2136` route. */

import { z } from "zod";
import { memoize } from "../../../core/base/memoize.js";
import type { ClusterConfig, DnsRecordSet } from "../../../core/model/config.js";
import type { Warn } from "../../../schema/advice-codes.js";
import { always, exactlyOne, oneOrMore } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { buildSecret, SECRET_PLACES, secretPlaces } from "../../../schema/secret-place.js";
import { dnsName, hostPort, ttl, word } from "../../../schema/values.js";
import { buildLimits, limitKeys, type RouteKindConfig, type RouteUse } from "../config.js";
import { routeFinder, wildcardsOver } from "../zone/zone-names.js";
import type { Rfc2136Route } from "./spec.js";

const keySchema = z
  .strictObject({
    name: dnsName,
    algorithm: word(["hmac-sha256", "hmac-sha512"]).optional(),
    ...secretPlaces,
  })
  .superRefine(exactlyOne(SECRET_PLACES), always);

const schema = z.strictObject({
  zone: dnsName,
  server: oneOrMore(hostPort(53)),
  key: keySchema.optional(),
  ttl: ttl.optional(),
  ...limitKeys,
});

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
        "Give a TSIG key: key: { name, secretFile }.",
      );
    adviseUnderscores(use, warn);
    adviseBelowWildcards(use, wildcardsOf(config), warn);
  },
};

/** Tells the names that this route is in charge of. Where several routes of the kind share one, only the first counts. */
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
    const message = `lies below ${wildcard}: until the name exists, the wildcard answers for it and its first move fails`;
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
