/** The keys of a `haproxy` route. */
import { z } from "zod";
import { siteId } from "../../../core/base/ids.js";
import type { GroupConfig } from "../../../core/model/config.js";
import { formatHostPort, readHostPort } from "../../../io/net/host-port.js";
import { named, oneOrMore } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { describe } from "../../../schema/describe.js";
import type { Find } from "../../../schema/draft.js";
import { type Path, repeated } from "../../../schema/problem.js";
import { leaf, Malformed, matching, plainHost, siteName, TEXT } from "../../../schema/values.js";
import {
  adviseStaleRequest,
  buildDrain,
  buildLimits,
  checkSites,
  drain,
  limitKeys,
  type RouteKindConfig,
  type RouteUse,
} from "../config.js";
import type { HaproxyRoute } from "./spec.js";

/** Names in haproxy.cfg. */
const haproxyName = matching(
  "a name as in haproxy.cfg",
  /^[A-Za-z0-9_.:-]{1,128}$/,
  new Malformed(
    "is not a name that HAProxy accepts",
    "Write it as in haproxy.cfg: letters, digits, - _ . and :.",
  ),
  TEXT,
);

const haproxySocket = leaf(
  "a stats socket such as 10.1.0.7:9999",
  (written) => {
    // haproxy.cfg may name the family of the address before it.
    const value =
      typeof written === "string"
        ? written.replace(/^(ipv4|unix)@/, "").replace(/^ipv6@\[?(.*?)\]?(:\d+)$/, "[$1]$2")
        : written;
    if (typeof value === "string" && /^\/[^\0]+$/.test(value)) return value;
    const parsed = typeof value === "string" ? readHostPort(value) : "is not the address of a stats socket";
    if (typeof parsed !== "string") return formatHostPort(parsed);
    return new Malformed(parsed, "Write 10.1.0.7:9999 or /run/haproxy/admin.sock, as in haproxy.cfg.");
  },
  TEXT,
);

const schema = describe(
  z.strictObject({
    socket: describe(
      oneOrMore(haproxySocket),
      "The stats socket of each instance (host:port or an absolute path), with `level admin`. Every witness must reach them all.",
    ),
    backend: describe(haproxyName, "The backend's name in haproxy.cfg. No other group may use this backend."),
    servers: describe(
      named("site", oneOrMore(haproxyName), siteName),
      "For each site, its servers in the backend.",
    ),
    drain,
    ...limitKeys("The time limit for changing all instances.", DEFAULTS.routeTimeoutMs),
  }),
  "Enables the primary site's servers in a HAProxy backend.",
);

export const haproxy: RouteKindConfig<HaproxyRoute, typeof schema> = {
  schema,
  build: (written) => ({
    kind: "haproxy",
    sockets: written.socket,
    backend: written.backend,
    servers: Object.entries(written.servers).map(([site, names]) => ({ site: siteId(site), names })),
    drain: buildDrain(written.drain),
    ...buildLimits(written, DEFAULTS.routeTimeoutMs),
  }),
  check(uses, find, findNew) {
    for (const { route, group, path } of uses) checkServers(route, group, path, find);
    checkSharedBackends(uses, find, findNew);
  },
  advise(use, warn, { witnesses }) {
    adviseStaleRequest(use, warn);
    const local = use.route.sockets.find((socket) => socket.startsWith("/"));
    if (local === undefined || witnesses.length <= 1) return;
    const remedy = "Open a TCP socket to the witnesses only: stats socket ipv4@10.1.0.7:9999 level admin.";
    warn("local_socket", [...use.path, "socket"], `${local} is on the host of one witness`, remedy);
  },
};

/** A site without servers would be switched to, and nobody would answer there. */
function checkServers(route: HaproxyRoute, group: GroupConfig, path: Path, find: Find): void {
  checkSites(route.servers, group, [...path, "servers"], "its servers in the backend", find);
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
function checkSharedBackends(uses: readonly RouteUse<HaproxyRoute>[], find: Find, findNew: Find): void {
  const owners = new Map<string, { readonly group: string; readonly socket: string }>();
  for (const { route, group, path } of uses) {
    for (const socket of route.sockets) {
      const key = `${socket.startsWith("/") ? socket : plainHost(socket)} ${route.backend}`;
      const owner = owners.get(key);
      owners.set(key, { group: group.id, socket });
      if (owner === undefined) continue;
      const remedy = "A backend moves with one group, by one route.";
      const complain = owner.socket === socket ? find : findNew;
      complain(
        "duplicate",
        [...path, "backend"],
        `is already moved by group ${owner.group}`,
        remedy,
        route.backend,
      );
    }
  }
}
