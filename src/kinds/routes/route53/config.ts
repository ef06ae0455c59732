/** The keys of a `route53` route. */
import { z } from "zod";
import { always, exactlyOne } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { buildSecret, SECRET_PLACES, secretPlaces } from "../../../schema/secret-place.js";
import { dnsName, text, ttl } from "../../../schema/values.js";
import { buildLimits, limitKeys, type RouteKindConfig, url, zoneId } from "../config.js";
import type { Route53Route } from "./spec.js";

const schema = z.strictObject({
  zone: dnsName,
  hostedZoneId: zoneId,
  key: z
    .strictObject({ id: text("the access key's id"), ...secretPlaces })
    .superRefine(exactlyOne(SECRET_PLACES), always)
    .optional(),
  url: url.optional(),
  ttl: ttl.optional(),
  ...limitKeys,
});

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
