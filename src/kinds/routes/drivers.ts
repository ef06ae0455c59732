/** How each kind of route moves traffic. */

import type { ClusterConfig } from "../../core/model/config.js";
import type { RouteConfig } from "../../core/model/route.js";
import { balancer } from "./balancer/driver.js";
import { cloudflare } from "./cloudflare/driver.js";
import type { RouteDriver } from "./driver.js";
import { embedded } from "./embedded/driver.js";
import { exec } from "./exec/driver.js";
import { haproxy } from "./haproxy/driver.js";
import { powerdns } from "./powerdns/driver.js";
import { rfc2136 } from "./rfc2136/driver.js";
import { route53 } from "./route53/driver.js";
import type { Routes } from "./specs.js";
import { webhook } from "./webhook/driver.js";

const ROUTE_DRIVERS: { readonly [K in keyof Routes]: RouteDriver<Routes[K]> } = {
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

export function routeDriverOf({ kind }: RouteConfig): RouteDriver<RouteConfig> {
  return ROUTE_DRIVERS[kind];
}

/** The route's display name. */
export function labelOf(route: RouteConfig): string {
  return routeDriverOf(route).label(route);
}

/** Loads what the routes of `config` need: at the moment of a switch, the program's files may be another release's. */
export async function loadRouteDrivers(config: ClusterConfig): Promise<void> {
  for (const driver of new Set(config.groups.flatMap((group) => group.route.map(routeDriverOf))))
    await driver.load?.();
}
