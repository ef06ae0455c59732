/** How an `rfc2136` route is stored. */
import { count, list, oneOf, orNull, shape, text } from "../../../core/model/log/shape.js";
import { type SecretRef, secretRef } from "../../spec.js";
import { type LimitedRoute, limitFields, type RouteSpec } from "../spec.js";

export interface Rfc2136Route extends LimitedRoute {
  readonly kind: "rfc2136";
  readonly zone: string;
  /** `host:port` of the primary server; further ones are tried in order. */
  readonly servers: readonly string[];
  readonly key: TsigKeyRef | null;
  readonly ttlSeconds: number;
}

export interface TsigKeyRef {
  readonly name: string;
  readonly algorithm: "hmac-sha256" | "hmac-sha512";
  /** The secret is base64. */
  readonly secret: SecretRef;
}

export const rfc2136: RouteSpec<Rfc2136Route> = {
  since: 0,
  fields: {
    zone: text,
    servers: list(text),
    key: orNull(
      shape<TsigKeyRef>({ name: text, algorithm: oneOf(["hmac-sha256", "hmac-sha512"]), secret: secretRef }),
    ),
    ttlSeconds: count,
    ...limitFields,
  },
  // The servers are tried in turn.
  attemptMs: ({ timeoutMs, servers }) => timeoutMs * Math.max(1, servers.length),
  // All of them: when the first is lost with its site, every group goes to the next.
  servers: ({ servers }) => servers.map((server) => `name server ${server}`),
  secret: ({ key }) => key && { ref: key.secret, form: "base64", path: ["rfc2136", "key"], key },
  destinations: ({ servers }) => servers,
  sharesUpdates: true,
  canForget: false,
};
