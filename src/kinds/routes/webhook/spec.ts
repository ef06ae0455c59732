/** How a `webhook` route is stored. */
import { optional, orNull, since, text } from "../../../core/model/log/shape.js";
import { type SecretRef, secretRef } from "../../spec.js";
import { type LimitedRoute, limitFields, originOf, type RouteSpec } from "../spec.js";

/** A company's own API: it gets the facts as JSON, once or more for one idempotency key. */
export interface WebhookRoute extends LimitedRoute {
  readonly kind: "webhook";
  readonly url: string;
  /** Sent as a bearer token, or null. */
  readonly secret: SecretRef | null;
  /** Whose certificates are trusted. Absent: those of the system's authorities. */
  readonly caFile?: string;
}

export const webhook: RouteSpec<WebhookRoute> = {
  since: 0,
  fields: { url: text, secret: orNull(secretRef), caFile: since(3, optional(text)), ...limitFields },
  attemptMs: ({ timeoutMs }) => timeoutMs,
  servers: ({ url }) => [originOf(url)],
  secret: ({ secret }) => secret && { ref: secret, form: "text", path: ["webhook"] },
  isCustom: true,
  canForget: false,
};
