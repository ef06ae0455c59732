/** What the groups of a cluster say about a new service: where its hosts are, and which agents they have. Pure. */
import { isIPv6 } from "node:net";
import { checkedEndpoints, endpointsOf } from "../../config/endpoints.js";
import { siteId } from "../../core/base/ids.js";
import { ipv6Hex } from "../../core/base/ipv6.js";
import { agentsAt } from "../../core/model/agents/lease.js";
import type { ClusterConfig, GroupConfig } from "../../core/model/config.js";
import type { HostPort } from "../../io/net/host-port.js";
import { hostOf } from "../join/addresses.js";
import { guardedOf } from "../join/guarded.js";

/** The group that moves this name or virtual address. */
export function groupMoving({ groups }: ClusterConfig, move: string): GroupConfig | undefined {
  const [name = ""] = move.split("/");
  const plain = (host: string): string => (isIPv6(host) ? ipv6Hex(host) : host);
  return groups.find(({ sites, client }) =>
    name === move
      ? sites.some(({ records }) => records.some((record) => record.name === name))
      : endpointsOf(client?.probe).some(({ host }) => plain(host) === plain(name)),
  );
}

/** The site of a host, if the witnesses and checks name exactly one. */
export function siteOfHost({ witnesses, groups }: ClusterConfig, host: string): string | undefined {
  const sites = new Set([
    ...witnesses.flatMap(({ site, peers }) =>
      peers.some((one) => hostOf(one) === host) ? (site ?? []) : [],
    ),
    ...groups.flatMap((group) =>
      group.sites.flatMap(({ site }) => (runsOn(group, site, [host]) ? site : [])),
    ),
  ]);
  return sites.size === 1 ? [...sites][0] : undefined;
}

/** The agents of a site; with `hosts`, only those of the groups that run there. */
export function agentsOf({ groups }: ClusterConfig, site: string, hosts?: readonly string[]): string[] {
  const near = groups.filter((group) => hosts === undefined || runsOn(group, site, hosts));
  return [...new Set(near.flatMap((group) => agentsAt(group, siteId(site))))];
}

/**
 * Another group that has a port of this one on the same host, if either is fenced by its ports. That fence would block
 * both groups wherever one of them is a standby.
 */
export function sharedPort(
  { groups }: ClusterConfig,
  group: GroupConfig,
): (HostPort & { readonly other: string }) | undefined {
  for (const other of groups.filter(({ id }) => id !== group.id))
    for (const { site } of group.sites) {
      const fenced = [group, other].flatMap((one) => {
        if (one.fence.kind !== "agent") return [];
        const guarded = guardedOf(one, site, {});
        return (guarded.managed ?? guarded).tcp;
      });
      const theirs = checkedEndpoints(other, site);
      const shared = checkedEndpoints(group, site).find(
        ({ host, port }) =>
          fenced.includes(port) && theirs.some((one) => one.host === host && one.port === port),
      );
      if (shared !== undefined) return { host: shared.host, port: shared.port, other: other.id };
    }
  return undefined;
}

function runsOn(group: GroupConfig, site: string, hosts: readonly string[]): boolean {
  return checkedEndpoints(group, siteId(site)).some(({ host }) => hosts.includes(host));
}
