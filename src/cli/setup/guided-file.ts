/** What the guided `init` and `add` write: a group that only observes, and for `init` one witness. Pure. */
import { isIP } from "node:net";
import { Document, isMap, parseDocument } from "yaml";
import { formatHostPort } from "../../io/net/host-port.js";
import { formatDuration } from "../../schema/values.js";
import { toYaml, witnessName } from "./first-files.js";
import type { Zone } from "./look-dns.js";
import { CHECK_TIMEOUT_MS } from "./look-service.js";

export const PORTS = { peer: 7400, admin: 7401, metrics: 7402, dashboard: 7403 } as const;

/** Outlasts the restart of a web server. */
export const CONFIRM = "3s";

/** Long enough for most web requests, and short enough that new clients only wait. */
const REQUESTS = "2s";

export const PROBES = { confirm: CONFIRM, timeout: formatDuration(CHECK_TIMEOUT_MS) } as const;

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
  /** Absent for a virtual address. */
  readonly route?: (Zone & { readonly key: KeyFile }) | undefined;
  /** The group's `data`, if agents manage its database. */
  readonly data?: object | undefined;
}

export interface Setup extends Service {
  readonly cluster: string;
  /** Of the witness; a tie-breaker has no site. */
  readonly host: string;
  readonly site?: string | undefined;
}

/** What `init` was asked to move, if it wrote this text. */
export function movedIn(text: string): string | undefined {
  return /^# Created by `pointsman init (\S+)`/.exec(text)?.[1];
}

/** Only agents can move an address, or manage a database. */
export function needsAgents({ route, data }: Service): boolean {
  return route === undefined || data !== undefined;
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
  { move, sites, client, probe, route, data }: Service,
  fence: string | object,
  agents?: ReadonlyMap<string, string>,
): object {
  const entries = sites.map(({ id, hosts, target }) => [
    id,
    { agents: agents?.get(id), targets: { service: target }, records: route && { [move]: recordsOf(hosts) } },
  ]);
  return {
    mode: "observe",
    fence,
    data,
    sites: Object.fromEntries(entries),
    client,
    verify: probe && Object.assign(new Document().createNode({ probe }), { commentBefore: PROBE_COMMENT }),
    route: route && [{ rfc2136: route }],
  };
}

export function guidedFile(setup: Setup): string {
  const { move, cluster, sites, host, site } = setup;
  const ids = sites.map(({ id }) => id);
  const addresses = Object.entries(PORTS).map(([key, port]) => [key, formatHostPort({ host, port })]);
  const witness = witnessName(site, ids);
  const yaml = parseDocument(
    toYaml(
      `Created by \`pointsman init ${move}\`. The cluster stores its configuration itself:\n print it with \`pointsman config show\`, and change it with \`pointsman config apply\`.`,
      {
        cluster,
        version: 1,
        tls: {},
        witnesses: { [witness]: { site, ...Object.fromEntries(addresses) } },
        sites: ids,
        probes: PROBES,
        groups: { [cluster]: groupSection(setup, needsAgents(setup) ? agentFence(setup, {}) : "none") },
      },
    ),
  );
  const probes = yaml.get("probes");
  if (isMap(probes)) probes.comment = " a restart that is shorter than `confirm` causes no failover";
  return yaml.toString({ lineWidth: 0 });
}

function recordsOf(hosts: readonly string[]): object {
  const ofFamily = (family: number): unknown => {
    const found = hosts.filter((host) => isIP(host) === family);
    return found.length > 1 ? found : found[0];
  };
  return { A: ofFamily(4), AAAA: ofFamily(6), CNAME: ofFamily(0) };
}
