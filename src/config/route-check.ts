/**
 * What must hold between the routes of a group and the rest of the configuration: every name has a zone that moves it,
 * every site has servers behind each balancer.
 */
import type { SiteId } from "../core/base/ids.js";
import type { GroupConfig } from "../core/model/config.js";
import { type HaproxyRoute, isZoneRoute } from "../core/model/route.js";
import { epochRecordName } from "../kinds/routes/zone/epoch.js";
import { routeFinder } from "../kinds/routes/zone/zone-names.js";
import type { Draft, Find } from "../schema/draft.js";
import { listNames, nearest, type Path, repeated } from "../schema/problem.js";
import { plainHost } from "../schema/values.js";

/** Unit: s. */
const CLOUDFLARE_TTL_MIN = 30;
/** The longest name has 253 characters. */
const movedNameMax = (name: string): number => 253 - (epochRecordName(name).length - name.length);
const CLOUDFLARE_TTL_MAX = 86_400;

/** Everything that contradicts itself in the routes of one group. */
export function checkRoutes(group: GroupConfig, path: Path, draft: Draft, find: Find): void {
  const names = [...new Set(group.sites.flatMap((at) => at.records.map((set) => set.name)))];
  const zones = group.route.filter(isZoneRoute);
  if (zones.length > 0 && names.length === 0) {
    const remedy =
      "Write `records:` at each site: the names that move, and where they point while the site is primary.";
    find("missing", [...path, "route"], "has no records to move", remedy);
  }
  // A company's own API gets the records, too.
  const isOwn = group.route.some(({ kind }) => kind === "webhook" || kind === "exec");
  if (zones.length === 0 && names.length > 0 && !isOwn) {
    const remedy = "Write `route:` with an entry whose zone holds these names, such as rfc2136 or embedded.";
    const message =
      group.route.length === 0
        ? "is missing although the sites have records"
        : "moves no zone although the sites have records";
    find("missing", [...path, "route"], message, remedy);
  }
  const inCharge = routeFinder(zones);
  const atWork = new Set(names.flatMap(inCharge));
  const homes = new Map(
    group.sites.toReversed().flatMap((at) => at.records.map(({ name }) => [name, at.site])),
  );
  const managed = listNames(zones.map((route) => route.zone));
  for (const name of zones.length === 0 ? [] : names) {
    if (inCharge(name).length > 0) continue;
    const place = [...path, "sites", homes.get(name) ?? "", "records", name];
    const remedy = `The routes manage ${managed}.`;
    find("contradiction", place, "lies in no zone of the group's routes", remedy);
  }
  group.route.forEach((route, at) => {
    const place = [...path, "route", at, route.kind];
    if (route.kind === "haproxy") checkHaproxy(route, group, place, find);
    for (const [twice, agent] of route.kind === "balancer" ? repeated(route.agents) : [])
      find("duplicate", [...place, "agents", twice], "appears twice", "Name each agent once.", agent);
    if (!isZoneRoute(route)) return;
    if (route.kind === "cloudflare" && !route.proxied && route.ttlSeconds < CLOUDFLARE_TTL_MIN) {
      const remedy = `Cloudflare accepts ${CLOUDFLARE_TTL_MIN}s (Enterprise) or 60s and more.`;
      find("out_of_range", [...place, "ttl"], "is too short", remedy, `${route.ttlSeconds}s`);
    }
    if (names.length > 0 && !atWork.has(route)) {
      find(
        "contradiction",
        [...place, "zone"],
        "holds none of the group's names",
        "Correct the zone, or drop this route.",
        route.zone,
      );
    }
    if (route.kind === "embedded") checkEmbedded(route.zone, place, draft, find);
  });
}

/** Beside each name that a route changes stands its epoch record, at a longer name (kinds/routes/zone/epoch.ts). */
export function checkLongNames({ id, sites, route }: GroupConfig, findNew: Find): void {
  const inCharge = routeFinder(route);
  const found = new Map<string, SiteId>();
  for (const { site, records } of sites.toReversed())
    for (const { name } of records) if (name.length > movedNameMax(name)) found.set(name, site);
  for (const [name, site] of found) {
    if (inCharge(name).every(({ kind }) => kind === "embedded")) continue;
    const message = `has ${name.length} characters: no room is left for _pointsman.NAME, which is written with it`;
    const remedy = `Use a name of at most ${movedNameMax(name)} characters.`;
    findNew("out_of_range", ["groups", id, "sites", site, "records", name], message, remedy);
  }
}

/** Cloudflare would refuse every move. */
export function checkLongTtl({ id, route }: GroupConfig, findNew: Find): void {
  route.forEach((one, at) => {
    if (one.kind !== "cloudflare" || one.proxied || one.ttlSeconds <= CLOUDFLARE_TTL_MAX) return;
    const path = ["groups", id, "route", at, "cloudflare", "ttl"];
    findNew("out_of_range", path, "is too long", "Cloudflare accepts at most 1d.", `${one.ttlSeconds}s`);
  });
}

function checkEmbedded(zone: string, path: Path, { dns, witnesses }: Draft, find: Find): void {
  if (dns === null) return;
  const zones = dns === "absent" ? [] : dns.zones.map((one) => one.name);
  if (!zones.includes(zone)) {
    const near = nearest(zone, zones);
    const remedy = near === null ? `Add it under \`dns.zones\`.` : `Did you mean ${near}?`;
    find("unknown_reference", path, "is not a zone of the embedded name server", remedy, zone);
  }
  if (witnesses?.every((witness) => witness.dns === null) === true) {
    const remedy = "Give each witness that shall answer a `dns: host:port`.";
    find("contradiction", path, "no witness has a name server to answer it", remedy, zone);
  }
}

/** A site without servers would be switched to, and nobody would answer there. */
function checkHaproxy(route: HaproxyRoute, group: GroupConfig, path: Path, find: Find): void {
  const sites = group.sites.map(({ site }) => site);
  const named = route.servers.map(({ site }) => site);
  for (const site of named) {
    if (sites.includes(site)) continue;
    const remedy = `Name the sites of the group: ${sites.join(", ")}.`;
    find("unknown_reference", [...path, "servers", site], "is not a site of this group", remedy, site);
  }
  const missing = sites.filter((site) => !named.includes(site));
  if (missing.length > 0) {
    const remedy = "Every site of the group needs its servers in the backend.";
    find("contradiction", [...path, "servers"], `lacks site ${missing.join(", ")}`, remedy);
  }
  const names = route.servers.flatMap((one) => one.names);
  const [twice] = repeated(names);
  if (twice === undefined) return;
  find(
    "duplicate",
    [...path, "servers"],
    "names a server twice",
    "A server can belong to only one site.",
    twice[1],
  );
}

/** A backend belongs to one group: two would take it from each other. */
export function checkSharedBackends({ groups }: Draft, find: Find, findNew: Find): void {
  const owners = new Map<string, { readonly group: string; readonly socket: string }>();
  for (const group of groups) {
    group.route.forEach((route, at) => {
      if (route.kind !== "haproxy") return;
      for (const socket of route.sockets) {
        const key = `${socket.startsWith("/") ? socket : plainHost(socket)} ${route.backend}`;
        const owner = owners.get(key);
        owners.set(key, { group: group.id, socket });
        if (owner === undefined) continue;
        const path = ["groups", group.id, "route", at, "haproxy", "backend"];
        const remedy = "A backend moves with one group, by one route.";
        const report = owner.socket === socket ? find : findNew;
        report("duplicate", path, `is moved by group ${owner.group} already`, remedy, route.backend);
      }
    });
  }
}
