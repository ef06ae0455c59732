/**
 * Which route is in charge of which name. Names and zones as the configuration has them: lower case, no trailing dot.
 */
import { isZoneRoute, type RouteConfig, type ZoneRoute } from "../../../core/model/route.js";

/** True when `name` is the zone's apex or below it. */
export function isInside(name: string, zone: string): boolean {
  return name === zone || name.endsWith(`.${zone}`);
}

/** The wildcards that may answer for a name, the nearest first: `*.b.example` and `*.example` for `a.b.example`. */
export function wildcardsOver(name: string): string[] {
  const labels = name.split(".");
  return labels.slice(1).map((_, at) => ["*", ...labels.slice(at + 1)].join("."));
}

/** The routes in charge of a name: those of the most specific zone. Several when they have the same zone. */
export function routesOf(name: string, routes: readonly RouteConfig[]): readonly ZoneRoute[] {
  return routeFinder(routes)(name);
}

/** The same for many names: looks at the labels of a name, not at every route. */
export function routeFinder(routes: readonly RouteConfig[]): (name: string) => readonly ZoneRoute[] {
  const zones = new Map<string, ZoneRoute[]>();
  for (const route of routes.filter(isZoneRoute)) {
    const same = zones.get(route.zone) ?? [];
    zones.set(route.zone, same);
    same.push(route);
  }
  return (name) => {
    for (let zone = name; ; zone = zone.slice(zone.indexOf(".") + 1)) {
      const found = zones.get(zone);
      if (found !== undefined) return found;
      if (!zone.includes(".")) return [];
    }
  };
}
