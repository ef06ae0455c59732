/**
 * What points at the primary: the ways to move traffic, as plain data.
 *
 * A *zone route* is in charge of the group's names inside its zone, whoever hosts that zone. The others move traffic by
 * their own means and know no names. Each may take `timeoutMs`; the routes of a group run in parallel.
 */

import { type EmbeddedRoute, isEmbedded } from "../../kinds/routes/embedded/spec.js";
import type { ProviderZone } from "../../kinds/routes/spec.js";
import { type Routes, routeSpecOf } from "../../kinds/routes/specs.js";
import type { NeededSecret } from "../../kinds/spec.js";

export type RouteConfig = Routes[keyof Routes];

/** Routes that move the records of the group's sites. */
export type ZoneRoute = Extract<RouteConfig, { readonly zone: string }>;

/** Zones that are not served by the witnesses. */
export type ExternalZoneRoute = Exclude<ZoneRoute, EmbeddedRoute>;

/** Zones that are changed through an HTTP API. */
export type ProviderRoute = Extract<RouteConfig, ProviderZone>;

/** How many switches a server takes at once, unless a route says otherwise. */
export const DEFAULT_CONCURRENCY = 32;

/** True for routes that move records. */
export function isZoneRoute(route: RouteConfig): route is ZoneRoute {
  return "zone" in route;
}

/**
 * True where a switch can be forgotten or undone later: the target has no conditional write, or keeps its state only in
 * memory.
 */
export function canForget(route: RouteConfig): boolean {
  return routeSpecOf(route).canForget;
}

/** The secret that the route needs, or null. */
export function secretOf(route: RouteConfig): NeededSecret | null {
  return routeSpecOf(route).secret?.(route) ?? null;
}

/** Time limit for one attempt of the route. Unit: ms. */
export function routeMs(route: RouteConfig): number {
  return routeSpecOf(route).attemptMs(route);
}

/** Time limit for the routes to drain the old site, in parallel; 0 when none drains. Unit: ms. */
export function routeDrainMs(routes: readonly RouteConfig[]): number {
  return Math.max(0, ...routes.map((route) => ("drain" in route ? (route.drain?.timeoutMs ?? 0) : 0)));
}

/** A server, and how many route steps may use it at once. */
export interface ServerLimit {
  /** The same text for all routes that use it; safe to display. */
  readonly server: string;
  readonly limit: number;
}

/** The servers that the group's route step occupies, each once, with the lowest limit that its routes give it. */
export function serverLimitsOf(group: { readonly route: readonly RouteConfig[] }): readonly ServerLimit[] {
  const limits = new Map<string, number>();
  for (const route of group.route) {
    if (isEmbedded(route)) continue;
    const limit = route.concurrency ?? DEFAULT_CONCURRENCY;
    for (const server of routeSpecOf(route).servers(route))
      limits.set(server, Math.min(limit, limits.get(server) ?? limit));
  }
  return [...limits].map(([server, limit]) => ({ server, limit }));
}

/** The agents that change a balancer for any of the groups, each once. */
export function balancerAgentsOf(
  groups: readonly { readonly route: readonly RouteConfig[] }[],
): readonly string[] {
  const routes = groups.flatMap(({ route }) => route);
  return [...new Set(routes.flatMap((route) => routeSpecOf(route).agents?.(route) ?? []))];
}
