/** The keys of a `webhook` route. */
import { z } from "zod";
import { report, shortOr } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { describe } from "../../../schema/describe.js";
import { buildOptionalSecret, secretPlaces } from "../../../schema/secret-place.js";
import { contradiction, httpUrl } from "../../../schema/values.js";
import { caFileKey, type Long } from "../../config.js";
import {
  adviseClearText,
  adviseStaleRequest,
  buildLimits,
  limitKeys,
  type RouteKindConfig,
} from "../config.js";
import type { WebhookRoute } from "./spec.js";

const schema = describe(
  shortOr(
    httpUrl.transform((address) => ({ url: address })),
    z
      .strictObject({
        url: describe(
          httpUrl,
          "Receives a POST with the [hook JSON](reference/switches.md#input-of-a-hook) and the new site's `records`. Return 2xx when done, or 409 to refuse an outdated request.",
        ),
        caFile: caFileKey,
        ...secretPlaces,
        ...limitKeys("The time limit for the request.", DEFAULTS.webhookTimeoutMs),
      })
      .superRefine(({ secretFile, secretEnv }, context) => {
        if (secretFile === undefined || secretEnv === undefined) return;
        const refused = contradiction("has both secretFile and secretEnv", "Write one of them.");
        report(context, refused, ["secretEnv"]);
      }),
  ),
  "Calls your own endpoint. The optional secret is sent as a bearer token.",
);

export const webhook: RouteKindConfig<WebhookRoute, typeof schema> = {
  schema,
  build: (written: Long<typeof schema, "timeout">) => ({
    kind: "webhook",
    url: written.url,
    secret: buildOptionalSecret(written),
    ...(written.caFile === undefined ? {} : { caFile: written.caFile }),
    ...buildLimits(written, DEFAULTS.webhookTimeoutMs),
  }),
  advise(use, warn) {
    adviseClearText(use, warn);
    adviseStaleRequest(use, warn);
  },
  passesRecords: true,
};
