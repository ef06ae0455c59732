/** The registry of routes. configs.ts and drivers.ts do not compile unless they list the same kinds. */

import type { Stored } from "../spec.js";
import { balancer } from "./balancer/spec.js";
import { cloudflare } from "./cloudflare/spec.js";
import { embedded } from "./embedded/spec.js";
import { exec } from "./exec/spec.js";
import { haproxy } from "./haproxy/spec.js";
import { powerdns } from "./powerdns/spec.js";
import { rfc2136 } from "./rfc2136/spec.js";
import { route53 } from "./route53/spec.js";
import type { RouteSpec } from "./spec.js";
import { webhook } from "./webhook/spec.js";

export const ROUTE_SPECS = {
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

/** The stored type of each kind. */
export type Routes = { readonly [K in keyof typeof ROUTE_SPECS]: Stored<(typeof ROUTE_SPECS)[K]> };

export function routeSpecOf({ kind }: Routes[keyof Routes]): RouteSpec<Routes[keyof Routes]> {
  return ROUTE_SPECS[kind];
}
