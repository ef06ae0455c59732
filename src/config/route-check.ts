/** What must hold between the routes of a group and the rest of the configuration. */

import type { SiteId } from "../core/base/ids.js";
import type { GroupConfig } from "../core/model/config.js";
import { isZoneRoute } from "../core/model/route.js";
import { routeConfigOf } from "../kinds/routes/configs.js";
import { isEmbedded } from "../kinds/routes/embedded/spec.js";
import { epochRecordName } from "../kinds/routes/zone/epoch.js";
import { routeFinder } from "../kinds/routes/zone/zone-names.js";
import type { Draft, Find } from "../schema/draft.js";
import { listNames, type Path } from "../schema/problem.js";

/** The longest name has 253 characters. */
const movedNameMax = (name: string): number => 253 - (epochRecordName(name).length - name.length);

/** Everything that contradicts itself in the routes of one group. */
export function checkRoutes(group: GroupConfig, path: Path, find: Find): void {
  const names = [...new Set(group.sites.flatMap((at) => at.records.map((set) => set.name)))];
  const zones = group.route.filter(isZoneRoute);
  if (zones.length > 0 && names.length === 0) {
    const remedy =
      "Write `records:` at each site: the names that move, and where they point while the site is primary.";
    find("missing", [...path, "route"], "has no records to move", remedy);
  }
  const arePassedOn = group.route.some(({ kind }) => routeConfigOf(kind).passesRecords);
  if (zones.length === 0 && names.length > 0 && !arePassedOn) {
    const remedy = "Write `route:` with an entry whose zone holds these names, such as rfc2136 or embedded.";
    const message =
      group.route.length === 0
        ? "is missing although the sites have records"
        : "moves no zone although the sites have records";
    find("missing", [...path, "route"], message, remedy);
  }
  const routesFor = routeFinder(zones);
  const usedRoutes = new Set(names.flatMap(routesFor));
  const homes = new Map(
    group.sites.toReversed().flatMap((at) => at.records.map(({ name }) => [name, at.site])),
  );
  const managed = listNames(zones.map((route) => route.zone));
  for (const name of zones.length === 0 ? [] : names) {
    if (routesFor(name).length > 0) continue;
    const place = [...path, "sites", homes.get(name) ?? "", "records", name];
    const remedy = `The routes manage ${managed}.`;
    find("contradiction", place, "is not in any zone of the group's routes", remedy);
  }
  group.route.forEach((route, at) => {
    if (!isZoneRoute(route) || names.length === 0 || usedRoutes.has(route)) return;
    const place = [...path, "route", at, route.kind, "zone"];
    find(
      "contradiction",
      place,
      "holds none of the group's names",
      "Correct the zone, or drop this route.",
      route.zone,
    );
  });
}

/** The errors that only a route's own kind knows. */
export function checkRouteKinds(draft: Draft, find: Find, findNew: Find): void {
  const uses = draft.groups.flatMap((group) =>
    group.route.map((route, at) => ({ route, group, path: ["groups", group.id, "route", at, route.kind] })),
  );
  for (const kind of new Set(uses.map(({ route }) => route.kind)))
    routeConfigOf(kind).check?.(
      uses.filter(({ route }) => route.kind === kind),
      find,
      findNew,
      draft,
    );
}

/** Each name that a route changes has an epoch record, at a longer name (kinds/routes/zone/epoch.ts). */
export function checkLongNames({ id, sites, route }: GroupConfig, findNew: Find): void {
  const routesFor = routeFinder(route);
  const found = new Map<string, SiteId>();
  for (const { site, records } of sites.toReversed())
    for (const { name } of records) if (name.length > movedNameMax(name)) found.set(name, site);
  for (const [name, site] of found) {
    if (routesFor(name).every(isEmbedded)) continue;
    const message = `has ${name.length} characters: no room is left for _pointsman.NAME, which is written with it`;
    const remedy = `Use a name of at most ${movedNameMax(name)} characters.`;
    findNew("out_of_range", ["groups", id, "sites", site, "records", name], message, remedy);
  }
}
