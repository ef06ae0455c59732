/** How each kind of route is read, in the order in which messages list them. */

import { balancer } from "./balancer/config.js";
import { cloudflare } from "./cloudflare/config.js";
import type { RouteKindConfig } from "./config.js";
import { embedded } from "./embedded/config.js";
import { exec } from "./exec/config.js";
import { haproxy } from "./haproxy/config.js";
import { powerdns } from "./powerdns/config.js";
import { rfc2136 } from "./rfc2136/config.js";
import { route53 } from "./route53/config.js";
import type { Routes } from "./specs.js";
import { webhook } from "./webhook/config.js";

export const ROUTE_CONFIGS: { readonly [K in keyof Routes]: RouteKindConfig<Routes[K]> } = {
  rfc2136,
  embedded,
  haproxy,
  balancer,
  powerdns,
  cloudflare,
  route53,
  webhook,
  exec,
};

export function routeConfigOf(kind: keyof Routes): RouteKindConfig<Routes[keyof Routes]> {
  return ROUTE_CONFIGS[kind];
}
