/** What `init` and `add` write: a group that only observes, and for `init` the witnesses. Pure. */
import { isIP, isIPv6 } from "node:net";
import { Document, isMap, isScalar, parseDocument, visit } from "yaml";
import { formatHostPort } from "../../io/net/host-port.js";
import { DEFAULTS } from "../../schema/defaults.js";
import { formatDuration } from "../../schema/values.js";
import type { Zone } from "./look-dns.js";

export const PORTS = { peer: 7400, admin: 7401, metrics: 7402, dashboard: 7403 } as const;

/** Outlasts the restart of a web server. */
export const CONFIRM = "3s";

/** Long enough for most web requests, and short enough that new clients only wait. */
const REQUESTS = "2s";

/** Added to the units' own time, so that a short lapse of the lease stops none of them. Unit: ms. */
const GRACE_MS = 10_000;

export const PROBES = { confirm: CONFIRM } as const;

/** Marks the probe as the guided setup's own. */
export const PROBE_COMMENT = " `pointsman enable` removes this unless every witness reaches the address";

export interface KeyFile {
  readonly name: string;
  readonly algorithm: string;
  readonly secretFile: string;
}

export interface Site {
  readonly id: string;
  /** Addresses, or one name for a CNAME. */
  readonly hosts: readonly string[];
  readonly target: object;
}

export interface Service {
  /** The DNS name, or the virtual address with its prefix. */
  readonly move: string;
  readonly sites: readonly Site[];
  readonly client?: object | undefined;
  /** The check of a virtual address that answers already. A move that fails it is rolled back. */
  readonly probe?: object | undefined;
  /** Absent for a virtual address, and for a name that the witnesses serve themselves. */
  readonly route?: (Zone & { readonly key: KeyFile }) | undefined;
  /** The group's `data`, if agents manage its database. */
  readonly data?: object | undefined;
  /** The systemd units that may run only at the primary. */
  readonly units?: readonly string[];
  /** The operator has said that two sites may serve at once. */
  readonly isStateless?: boolean;
}

export interface Setup extends Service {
  readonly cluster: string;
  /** Only this machine, or all of them. A tie-breaker has no site. */
  readonly witnesses: readonly { readonly host: string; readonly site?: string | undefined }[];
}

/** What `init` was asked to move, if it wrote this text. */
export function movedIn(text: string): string | undefined {
  return /^# Created by `pointsman init (\S+)`/.exec(text)?.[1];
}

export const NO_FENCE =
  "There is no fence: without agents, a site that is cut off keeps serving the clients that reach it.";

/** With the path that the DNS key has at the witnesses. */
export function withKeyAt<T extends Service>(service: T, secretFile: string): T {
  const { route } = service;
  return { ...service, route: route && { ...route, key: { ...route.key, secretFile } } };
}

/** Only a name whose service stores nothing does without them. */
export function needsAgents({ move, isStateless }: Service): boolean {
  return move.includes("/") || isStateless !== true;
}

/** A witness is named after its site, and the tie-breaker after none of them. */
export function witnessName(site: string | undefined, sites: readonly string[]): string {
  const spare = sites.length === 2 ? ["c", "third", "tie"] : [..."cdefghijklmnopqrstuvwxyz"];
  return `w-${site ?? spare.find((name) => !sites.includes(name))}`;
}

/** The group's `fence.agent.stop`. Unit: ms. */
export function stopMsFor(units: readonly string[]): number {
  return units.length * DEFAULTS.agent.serviceStopMs + GRACE_MS;
}

/** The group's `fence`, given the agents' other time limits. A database's clients are never held back. */
export function agentFence(
  { data }: Pick<Service, "data">,
  limits: { readonly stop?: string },
): string | object {
  const hasRequests = data === undefined || limits.stop !== undefined;
  const agent = { ...(hasRequests && { requests: REQUESTS }), ...limits };
  return Object.keys(agent).length === 0 ? "agent" : { agent };
}

/** The group's section. `agents`: by site; without them, a site's agent has the site's name. */
export function groupSection(
  service: Service,
  agents?: ReadonlyMap<string, string | readonly string[]>,
): object {
  const { move, sites, client, probe, route, data, units = [] } = service;
  const isName = !move.includes("/");
  const entries = sites.map(({ id, hosts, target }) => [
    id,
    {
      agents: agents?.get(id),
      targets: { service: target },
      records: isName ? { [move]: recordsOf(hosts) } : undefined,
    },
  ]);
  const limits = units.length === 0 ? {} : { stop: formatDuration(stopMsFor(units)) };
  return {
    mode: "observe",
    fence: needsAgents(service) ? agentFence(service, limits) : "none",
    data,
    sites: Object.fromEntries(entries),
    client,
    verify: probe && Object.assign(new Document().createNode({ probe }), { commentBefore: PROBE_COMMENT }),
    route: isName ? [route === undefined ? { embedded: move } : { rfc2136: route }] : undefined,
  };
}

export function guidedFile(setup: Setup, agents?: ReadonlyMap<string, readonly string[]>): string {
  const { move, cluster, sites, witnesses } = setup;
  const ids = sites.map(({ id }) => id);
  const zone = embeddedZone(setup);
  const entries = witnesses.map(({ host, site }) => {
    const ports = Object.entries({ ...PORTS, ...(zone && { dns: 53 }) });
    const addresses = ports.map(([key, port]) => [key, formatHostPort({ host, port })]);
    return [witnessName(site, ids), { site, ...Object.fromEntries(addresses) }];
  });
  // `movedIn` must not take a file that the operator keeps for the guided setup's own.
  const origin =
    witnesses.length === 1
      ? `Created by \`pointsman init ${move}\`.`
      : "The same file goes to every witness, and founds the cluster.";
  const yaml = parseDocument(
    toYaml(
      `${origin} The cluster stores its configuration itself:\n print it with \`pointsman config show\`, and change it with \`pointsman config apply\`.`,
      {
        cluster,
        version: 1,
        tls: {},
        witnesses: Object.fromEntries(entries),
        sites: ids,
        probes: PROBES,
        dns: zone && { zones: { [move]: zone } },
        groups: { [cluster]: groupSection(setup, agents) },
      },
    ),
  );
  const probes = yaml.get("probes");
  if (isMap(probes)) probes.comment = " a restart that is shorter than `confirm` causes no failover";
  return yaml.toString({ lineWidth: 0 });
}

interface EmbeddedZone {
  readonly nameServers: readonly string[];
  readonly contact: string;
  readonly records: Readonly<Record<string, object>>;
}

/** Undefined unless the witnesses serve the name themselves. */
export function embeddedZone({ move, route, witnesses }: Setup): EmbeddedZone | undefined {
  if (route !== undefined || move.includes("/")) return undefined;
  const nameServers = witnesses.map(({ host }, at) => (isIP(host) === 0 ? host : `ns${at + 1}.${move}`));
  const glue = witnesses.flatMap(({ host }, at) =>
    isIP(host) === 0 ? [] : [[nameServers[at], { [isIPv6(host) ? "AAAA" : "A"]: host }]],
  );
  return { nameServers, contact: `hostmaster@${move}`, records: Object.fromEntries(glue) };
}

/** Collections that hold only scalars go on one line, as in the examples. */
export function toYaml(comment: string, value: object): string {
  const document = new Document(value);
  document.commentBefore = ` ${comment}`;
  visit(document, {
    Map: (_, map) => {
      map.flow = map.items.every((pair) => isScalar(pair.value));
    },
    Seq: (_, list) => {
      list.flow = list.items.every(isScalar);
    },
  });
  return document.toString({ lineWidth: 120 });
}

function recordsOf(hosts: readonly string[]): object {
  const ofFamily = (family: number): unknown => {
    const found = hosts.filter((host) => isIP(host) === family);
    return found.length > 1 ? found : found[0];
  };
  return { A: ofFamily(4), AAAA: ofFamily(6), CNAME: ofFamily(0) };
}
