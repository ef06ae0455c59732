/** How a `cloudflare` route is stored. */
import { count, flag, text } from "../../../core/model/log/shape.js";
import { type SecretRef, secretRef } from "../../spec.js";
import { limitFields, originOf, type ProviderZone, type RouteSpec } from "../spec.js";

export interface CloudflareRoute extends ProviderZone {
  readonly kind: "cloudflare";
  readonly url: string;
  readonly zoneId: string;
  /** The API token, as text. */
  readonly secret: SecretRef;
  /** Cloudflare answers with its own addresses and passes the traffic on. */
  readonly proxied: boolean;
}

export const cloudflare: RouteSpec<CloudflareRoute> = {
  since: 0,
  fields: {
    zone: text,
    url: text,
    zoneId: text,
    secret: secretRef,
    proxied: flag,
    ttlSeconds: count,
    ...limitFields,
  },
  attemptMs: ({ timeoutMs }) => timeoutMs,
  servers: ({ url }) => [originOf(url)],
  secret: ({ secret }) => ({ ref: secret, form: "text", path: ["cloudflare"] }),
  allowsRecordsBesideCname: true,
  canForget: false,
};
