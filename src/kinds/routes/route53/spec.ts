/** How a `route53` route is stored. */
import { count, orNull, shape, text } from "../../../core/model/log/shape.js";
import { type SecretRef, secretRef } from "../../spec.js";
import { limitFields, originOf, type ProviderZone, type RouteSpec } from "../spec.js";

export interface Route53Route extends ProviderZone {
  readonly kind: "route53";
  readonly hostedZoneId: string;
  /** Null: where the AWS client looks by itself (environment, shared files, the machine's role). */
  readonly key: null | { readonly id: string; readonly secret: SecretRef };
  /** Null: that of AWS. */
  readonly url: string | null;
}

/** What the AWS client finds by itself. It signs with them, and sends the token of their session along. */
export const AWS_CREDENTIALS = "the AWS credentials of this machine";

export const route53: RouteSpec<Route53Route> = {
  since: 0,
  fields: {
    zone: text,
    hostedZoneId: text,
    key: orNull(shape<NonNullable<Route53Route["key"]>>({ id: text, secret: secretRef })),
    url: orNull(text),
    ttlSeconds: count,
    ...limitFields,
  },
  attemptMs: ({ timeoutMs }) => timeoutMs,
  servers: ({ url }) => [url === null ? "Route 53" : originOf(url)],
  secret: ({ key }) => key && { ref: key.secret, form: "text", path: ["route53", "key"] },
  ambientSecret: ({ key }) => (key === null ? AWS_CREDENTIALS : null),
  destinations: () => ["https://route53.amazonaws.com"],
  canForget: false,
};
