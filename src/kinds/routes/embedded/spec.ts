/** How an `embedded` route is stored. */
import { text } from "../../../core/model/log/shape.js";
import type { RouteSpec } from "../spec.js";

/** The witnesses' own name server answers from the replicated state; routing is the commit itself. */
export interface EmbeddedRoute {
  readonly kind: "embedded";
  readonly zone: string;
}

export const embedded: RouteSpec<EmbeddedRoute> = {
  since: 0,
  fields: { zone: text },
  attemptMs: () => 0,
  servers: () => [],
  canForget: false,
};

/** The witnesses serve such a zone themselves, so nothing is sent to it. */
export function isEmbedded(route: { readonly kind: string }): route is EmbeddedRoute {
  return route.kind === "embedded";
}
