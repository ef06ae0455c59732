/** How a `powerdns` route is stored. */
import { count, optional, since, text } from "../../../core/model/log/shape.js";
import { type SecretRef, secretRef } from "../../spec.js";
import { limitFields, originOf, type ProviderZone, type RouteSpec } from "../spec.js";

export interface PowerdnsRoute extends ProviderZone {
  readonly kind: "powerdns";
  /** Of the API, without path: `http://10.0.0.53:8081`. */
  readonly url: string;
  /** The API key, as text. */
  readonly secret: SecretRef;
  /** Whose certificates are trusted. Absent: those of the system's authorities. */
  readonly caFile?: string;
}

export const powerdns: RouteSpec<PowerdnsRoute> = {
  since: 0,
  fields: {
    zone: text,
    url: text,
    secret: secretRef,
    caFile: since(3, optional(text)),
    ttlSeconds: count,
    ...limitFields,
  },
  attemptMs: ({ timeoutMs }) => timeoutMs,
  servers: ({ url }) => [originOf(url)],
  secret: ({ secret }) => ({ ref: secret, form: "text", path: ["powerdns"] }),
  canForget: true,
};
