/** The keys of a `powerdns` route. */
import { z } from "zod";
import { always, exactlyOne } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { describe } from "../../../schema/describe.js";
import { buildSecret, SECRET_PLACES, secretPlaces } from "../../../schema/secret-place.js";
import { dnsName, leaf, Suspicious } from "../../../schema/values.js";
import { caFileKey } from "../../config.js";
import { adviseClearText, buildLimits, limitKeys, type RouteKindConfig, ttlKey, url } from "../config.js";
import type { PowerdnsRoute } from "./spec.js";

/** The path of the API is added to it. */
const powerdnsUrl = url.pipe(
  leaf("a URL", (value) => {
    const text = String(value);
    const remedy = "Write the URL without /api/v1 and what follows it.";
    return /\/api\/v1(\/|$)/.test(text)
      ? new Suspicious(text, "has the path of the API, so requests would go to /api/v1/api/v1/…", remedy)
      : text;
  }) as unknown as z.ZodType<string, string>,
);

const schema = describe(
  z
    .strictObject({
      zone: describe(dnsName, "This route moves the group's names in this zone."),
      url: describe(powerdnsUrl, "The API's URL, without a path."),
      caFile: caFileKey,
      ...secretPlaces,
      ttl: ttlKey,
      ...limitKeys("The time limit for the whole change.", DEFAULTS.routeTimeoutMs),
    })
    .superRefine(exactlyOne(SECRET_PLACES), always),
  "Changes records through the PowerDNS API. The secret is the API key.",
);

export const powerdns: RouteKindConfig<PowerdnsRoute, typeof schema> = {
  schema,
  build: (written, profile) => ({
    kind: "powerdns",
    zone: written.zone,
    url: written.url,
    secret: buildSecret(written),
    ...(written.caFile === undefined ? {} : { caFile: written.caFile }),
    ttlSeconds: written.ttl ?? profile.ttlSeconds,
    ...buildLimits(written, DEFAULTS.routeTimeoutMs),
  }),
  advise(use, warn) {
    adviseClearText(use, warn);
    const message =
      "the PowerDNS API has no conditional updates: a late update from a former leader can win for a few seconds";
    warn(
      "cannot_compare",
      use.path,
      message,
      "Let the same server accept dynamic updates (dnsupdate=yes) and use rfc2136.",
    );
  },
};
