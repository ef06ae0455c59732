/** Which servers of a backend can get traffic, including those that a switch does not touch. */
import { oneLine } from "../../../io/log/printable.js";
import type { HaproxyServer, HaproxyView } from "./api.js";
import type { HaproxyRoute } from "./spec.js";

/** How long a session at a server in maintenance is reported. Unit: s. */
const RECENT_S = 3600;
/** HAProxy counts in whole seconds, and may still retry a connection just after a switch. Unit: s. */
const SLACK_S = 3;

/** One that is only down counts: it gets traffic again when its site returns. */
function unlistedOf({ servers }: HaproxyRoute, view: HaproxyView): [string, HaproxyServer][] {
  const listed = new Set(servers.flatMap(({ names }) => names));
  return [...view.servers].filter(
    ([name, { ordered, status, hasWeight }]) =>
      !listed.has(name) && ordered === "ready" && hasWeight && status !== "MAINT (resolution)",
  );
}

/** The unlisted servers that would get clients while those in `ready` work, with the remedy; null: none. */
export function findUnlisted(
  route: HaproxyRoute,
  ready: readonly string[],
  view: HaproxyView,
): string | null {
  const all = [...view.servers.keys()];
  // Without an active server, HAProxy uses the first backup server.
  const goesFirst = (backup: string): boolean =>
    ready.every(
      (name) => view.servers.get(name)?.isBackup === true && all.indexOf(backup) < all.indexOf(name),
    );
  const names = unlistedOf(route, view)
    .filter(([name, { isBackup }]) => !isBackup || goesFirst(name))
    // A server that tracks a listed one follows it into maintenance.
    .filter(
      ([, { tracked }]) =>
        !route.servers.some((at) => at.names.some((name) => tracked === `${route.backend}/${name}`)),
    )
    .map(([name]) => name);
  return names.length === 0
    ? null
    : `backend ${route.backend} can also send clients to ${oneLine(names.join(", "))}, which the route does not list: add each server to its site in \`servers\`, or remove it from haproxy.cfg`;
}

/** Signs that some clients may reach a site that is not primary, each with its remedy. */
export function findLeaks(route: HaproxyRoute, view: HaproxyView): string[] {
  const listed = route.servers.flatMap(({ names }) => names);
  const hosts = listed.flatMap((name) => view.servers.get(name)?.address?.host ?? []);
  const backups = unlistedOf(route, view).filter(
    ([, { isBackup, address }]) => isBackup && hosts.includes(address?.host ?? ""),
  );
  const forced = listed.filter((name) => {
    const server = view.servers.get(name);
    return server?.ordered === "maint" && server.idleS < Math.min(RECENT_S, server.statusAgeS - SLACK_S);
  });
  return [
    ...backups.map(
      ([name]) =>
        `the backup server ${oneLine(name)} of backend ${route.backend} is on a site's host, and can get clients while that site is not primary: add it to its site in \`servers\``,
    ),
    ...forced.map(
      (name) =>
        `server ${name} of backend ${route.backend} gets new sessions while in maintenance, so a switch does not move every client: remove \`option persist\` and \`force-persist\` from haproxy.cfg`,
    ),
  ];
}
