/** The agents' files of `init --witnesses`. It cannot look at their hosts, as `join` does. Pure. */
import { isIP } from "node:net";
import { AGENT_PORT } from "../../config/agent-listen.js";
import { WITNESSES } from "../../config/agent-witnesses.js";
import { siteId } from "../../core/base/ids.js";
import type { ClusterConfig, GroupConfig } from "../../core/model/config.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { checkedPorts } from "../join/guarded.js";
import { needsAgents, type Setup, toYaml } from "./guided-file.js";

export interface Agent {
  readonly name: string;
  readonly site: string;
  readonly host: string;
}

/** A proxy in front of the checked port serves clients at these. HTTP/3 uses UDP. */
const WEB_PORTS = [80, 443, "443/udp"] as const;

/** One for each host of the service. A site's IPv6 addresses are taken for those of its IPv4 hosts. */
export function agentsOf(setup: Setup): Agent[] {
  return (needsAgents(setup) ? setup.sites : []).flatMap(({ id, hosts }) => {
    const family = Math.min(...hosts.map(isIP));
    const own = hosts.filter((host) => isIP(host) === family);
    return own.map((host, at) => ({ name: own.length === 1 ? id : `${id}-${at + 1}`, site: id, host }));
  });
}

/** `sources`: the addresses of the witnesses that have host names, which a firewall cannot hold. */
export function agentFile(
  { name, site, host }: Agent,
  { move, data, units = [], device }: Setup & { readonly device: string },
  { cluster, witnesses, groups }: ClusterConfig,
  sources: readonly string[],
): string {
  const entryOf = (group: GroupConfig): object => {
    // A standby's database is read-only, and replication needs its port.
    const tcp = [...new Set((data ? [] : checkedPorts(group, siteId(site))).map(({ port }) => port))];
    const ports = {
      tcp: tcp.length === 0 ? undefined : tcp,
      assumed: WEB_PORTS.filter((port) => !tcp.some((one) => one === port)),
      allow: [WITNESSES, ...sources],
      refuse: "reset",
    };
    const traffic = move.includes("/") ? { addresses: { address: move, interface: device } } : { ports };
    return { ...traffic, services: units.length === 0 ? undefined : units.map((unit) => ({ unit })) };
  };
  return toYaml(`The agent on ${host}, at site ${site}; docs/reference/agent-file.md explains the keys.`, {
    cluster,
    site,
    agent: name === site ? undefined : name,
    listen: formatHostPort({ host, port: AGENT_PORT }),
    tls: {},
    witnesses: Object.fromEntries(witnesses.map(({ id, peers }) => [id, peers[0]])),
    groups: Object.fromEntries(groups.map((group) => [group.id, entryOf(group)])),
  });
}
