/** The keys of a `route53` route. */
import { z } from "zod";
import { always, exactlyOne } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { describe, optional } from "../../../schema/describe.js";
import { buildSecret, SECRET_PLACES, secretPlaces } from "../../../schema/secret-place.js";
import { dnsName, text } from "../../../schema/values.js";
import { buildLimits, limitKeys, type RouteKindConfig, ttlKey, url, zoneId } from "../config.js";
import type { Route53Route } from "./spec.js";

const schema = describe(
  z.strictObject({
    zone: describe(dnsName, "This route moves the group's names in this zone."),
    hostedZoneId: describe(zoneId, "The id of the hosted zone, such as `Z0123456789ABCDEFGHIJ`."),
    key: optional(
      z
        .strictObject({ id: describe(text("the access key's id"), "The access key's id."), ...secretPlaces })
        .superRefine(exactlyOne(SECRET_PLACES), always),
      "An access key; the secret is its secret access key.",
      { defaultText: "found by the AWS client: environment, shared files, the machine's role" },
    ),
    url: optional(url, "The API's URL.", { defaultText: "AWS's own" }),
    ttl: ttlKey,
    ...limitKeys(
      "The time limit until all name servers of the zone have the change.",
      DEFAULTS.route53TimeoutMs,
    ),
  }),
  "Changes records in Amazon Route 53.",
);

export const route53: RouteKindConfig<Route53Route, typeof schema> = {
  schema,
  build: ({ zone, hostedZoneId, key, url, ttl, ...limits }, profile) => ({
    kind: "route53",
    zone,
    hostedZoneId,
    key: key === undefined ? null : { id: key.id, secret: buildSecret(key) },
    url: url ?? null,
    ttlSeconds: ttl ?? profile.ttlSeconds,
    ...buildLimits(limits, DEFAULTS.route53TimeoutMs),
  }),
};
