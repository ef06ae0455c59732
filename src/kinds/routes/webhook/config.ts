/** The keys of a `webhook` route. */
import { z } from "zod";
import { report, shortOr } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { buildOptionalSecret, secretPlaces } from "../../../schema/secret-place.js";
import { filePath, httpUrl, Refused } from "../../../schema/values.js";
import type { Long } from "../../config.js";
import { adviseClearText, adviseLateOrder, buildLimits, limitKeys, type RouteKindConfig } from "../config.js";
import type { WebhookRoute } from "./spec.js";

const schema = shortOr(
  httpUrl.transform((address) => ({ url: address })),
  z
    .strictObject({ url: httpUrl, caFile: filePath.optional(), ...secretPlaces, ...limitKeys })
    .superRefine(({ secretFile, secretEnv }, context) => {
      if (secretFile === undefined || secretEnv === undefined) return;
      const refused = new Refused("has both secretFile and secretEnv", "Write one of them.", {
        code: "contradiction",
      });
      report(context, secretEnv, refused, ["secretEnv"]);
    }),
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
    adviseLateOrder(use, warn);
  },
  passesRecords: true,
};
