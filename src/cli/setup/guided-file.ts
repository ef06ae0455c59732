/** The configuration that the guided `init` writes: one witness, and one group that only observes. Pure. */
import { isIP } from "node:net";
import { isMap, parseDocument } from "yaml";
import { formatHostPort } from "../../io/net/host-port.js";
import { formatDuration } from "../../schema/values.js";
import { toYaml, witnessName } from "./first-files.js";
import type { Zone } from "./look-dns.js";
import { CHECK_TIMEOUT_MS } from "./look-service.js";

export const PORTS = { peer: 7400, admin: 7401, metrics: 7402, dashboard: 7403 } as const;

/** Outlasts the restart of a web server. */
export const CONFIRM = "3s";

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

export interface Setup {
  /** The DNS name, or the virtual address with its prefix. */
  readonly move: string;
  readonly cluster: string;
  readonly sites: readonly Site[];
  readonly client?: object | undefined;
  /** Absent for a virtual address. */
  readonly route?: (Zone & { readonly key: KeyFile }) | undefined;
  /** Of the witness; a tie-breaker has no site. */
  readonly host: string;
  readonly site?: string | undefined;
}

/** What `init` was asked to move, if it wrote this text. */
export function movedIn(text: string): string | undefined {
  return /^# Created by `pointsman init (\S+)`/.exec(text)?.[1];
}

export function guidedFile({ move, cluster, sites, client, route, host, site }: Setup): string {
  const ids = sites.map(({ id }) => id);
  const addresses = Object.entries(PORTS).map(([key, port]) => [key, formatHostPort({ host, port })]);
  const witness = witnessName(site, ids);
  const entries = sites.map(({ id, hosts, target }) => [
    id,
    { targets: { service: target }, records: route && { [move]: recordsOf(hosts) } },
  ]);
  const yaml = parseDocument(
    toYaml(
      `Created by \`pointsman init ${move}\`. The cluster stores its configuration itself:\n print it with \`pointsman config show\`, and change it with \`pointsman config apply\`.`,
      {
        cluster,
        version: 1,
        tls: {},
        witnesses: { [witness]: { site, ...Object.fromEntries(addresses) } },
        sites: ids,
        probes: { confirm: CONFIRM, timeout: formatDuration(CHECK_TIMEOUT_MS) },
        groups: {
          [cluster]: {
            mode: "observe",
            fence: route ? "none" : "agent",
            sites: Object.fromEntries(entries),
            client,
            route: route && [{ rfc2136: route }],
          },
        },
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
