/** The keys of a `cloudflare` route. */
import { z } from "zod";
import { always, exactlyOne } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { describe, durationDefault, optional } from "../../../schema/describe.js";
import { buildSecret, SECRET_PLACES, secretPlaces } from "../../../schema/secret-place.js";
import { dnsName, flag, formatDuration, ttl } from "../../../schema/values.js";
import { buildLimits, limitKeys, type RouteKindConfig, url, zoneId } from "../config.js";
import type { CloudflareRoute } from "./spec.js";

/** What Cloudflare accepts for records that it does not proxy. */
const TTL_SECONDS = { min: 30, minWithoutEnterprise: 60, max: 86_400 };

const schema = describe(
  z
    .strictObject({
      zone: describe(dnsName, "This route moves the group's names in this zone."),
      zoneId: describe(zoneId, "The id on the zone's overview page."),
      ...secretPlaces,
      proxied: optional(flag, "Cloudflare answers with its own addresses and proxies the traffic.", {
        default: false,
      }),
      url: optional(url, "The API's URL.", { default: DEFAULTS.cloudflare.url }),
      ttl: optional(
        ttl,
        "The TTL of the records, in whole seconds; at most 1d. Enterprise plans accept a TTL as low as 30s. With `proxied`, Cloudflare chooses the TTL.",
        durationDefault(DEFAULTS.cloudflare.ttlSeconds * 1000),
      ),
      ...limitKeys("The time limit for the whole change.", DEFAULTS.cloudflare.timeoutMs),
    })
    .superRefine(exactlyOne(SECRET_PLACES), always),
  "Changes records at Cloudflare. The secret is an API token with the permission DNS Write for this zone.",
);

export const cloudflare: RouteKindConfig<CloudflareRoute, typeof schema> = {
  schema,
  build: (written) => ({
    kind: "cloudflare",
    zone: written.zone,
    url: written.url ?? DEFAULTS.cloudflare.url,
    zoneId: written.zoneId,
    secret: buildSecret(written),
    proxied: written.proxied ?? false,
    ttlSeconds: written.ttl ?? DEFAULTS.cloudflare.ttlSeconds,
    ...buildLimits(written, DEFAULTS.cloudflare.timeoutMs),
  }),
  check(uses, find, findNew) {
    for (const {
      route: { proxied, ttlSeconds },
      path,
    } of uses) {
      if (proxied) continue;
      if (ttlSeconds < TTL_SECONDS.min) {
        const remedy = `Cloudflare accepts ${TTL_SECONDS.min}s (Enterprise) or 60s and more.`;
        find("out_of_range", [...path, "ttl"], "is too short", remedy, `${ttlSeconds}s`);
      }
      if (ttlSeconds > TTL_SECONDS.max)
        findNew(
          "out_of_range",
          [...path, "ttl"],
          "is too long",
          "Cloudflare accepts at most 1d.",
          `${ttlSeconds}s`,
        );
    }
  },
  advise({ route, path }, warn) {
    if (!route.proxied && route.ttlSeconds < TTL_SECONDS.minWithoutEnterprise) {
      const message = `only Enterprise zones accept ${formatDuration(route.ttlSeconds * 1000)}`;
      warn("enterprise_ttl", [...path, "ttl"], message, "Write 1m on other plans.");
    }
    // A batch names records by their ids, and an edit keeps the id: no change can depend on a record's content.
    const message = "Cloudflare compares only the epoch record: a manual edit during a move is overwritten";
    warn("edit_overwritten", path, message, "Let only Pointsman edit the names that it moves.");
  },
};
