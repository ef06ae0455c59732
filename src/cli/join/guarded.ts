/** What an agent holds for a group, as far as the cluster's configuration tells. Pure. */
import { isIP } from "node:net";
import { checkedEndpoints, endpointsOf } from "../../config/endpoints.js";
import type { SiteId } from "../../core/base/ids.js";
import { agentsAt } from "../../core/model/agents/lease.js";
import type { GroupConfig } from "../../core/model/config.js";
import { formatBytes } from "../../core/model/database/text.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { DEFAULTS } from "../../schema/defaults.js";
import { listed } from "../../text/words.js";
import type { Guarded, Managed, Traffic } from "./messages.js";

/** What the operator has said, or the status shows. */
export interface Wishes {
  readonly virtualAddress?: string;
  readonly ports?: readonly number[];
  readonly units?: readonly string[];
  /** Default: the group's first site. */
  readonly serving?: string | undefined;
}

/** Fencing it would lock the operator out of the standby. */
const SSH_PORT = 22;
const NO_TRAFFIC: Traffic = { address: null, tcp: [], udp: [] };

export function guardedOf(group: GroupConfig, site: SiteId, wishes: Wishes): Guarded {
  const nothing = {
    group: group.id,
    ...NO_TRAFFIC,
    hosts: checkedEndpoints(group, site).map(({ host }) => host),
  };
  const database = databaseOf(group, wishes);
  if (hasHooks(group) || (group.data !== undefined && database === undefined)) return nothing;
  const traffic = trafficOf(group, site, wishes);
  const units =
    group.fence.kind === "agent" && group.fence.stopMs !== undefined ? (wishes.units ?? []) : undefined;
  if (database === undefined && units === undefined) return { ...nothing, ...traffic };
  return { ...nothing, managed: { ...traffic, ...(units && { units }), ...(database && { database }) } };
}

/** Whether the configuration has time limits for hooks, which only the operator can write into the agent's file. */
function hasHooks({ fence, data }: GroupConfig): boolean {
  if (fence.kind !== "agent") return false;
  const forData = data === undefined ? null : DEFAULTS.data.stepMs + data.applyMs;
  const forUnits = fence.stopMs === undefined ? forData : DEFAULTS.agent.servicesStartMs;
  return fence.drainMs !== forData || fence.promoteMs !== forUnits;
}

/** Undefined unless each site has one agent, and one server that is checked. */
function databaseOf(group: GroupConfig, { serving }: Wishes): Managed["database"] {
  const { data, sites } = group;
  const hosts = sites.flatMap(({ site }) => {
    const [server, ...others] = checkedEndpoints(group, site);
    const isSingle = server !== undefined && others.length === 0 && agentsAt(group, site).length === 1;
    return isSingle ? [[site, formatHostPort(server)] as const] : [];
  });
  if (data === undefined || hosts.length < sites.length) return undefined;
  return {
    hosts: Object.fromEntries(hosts),
    serving: serving ?? sites[0]?.site ?? "",
    loss: data.lossBytes === null ? "none" : formatBytes(data.lossBytes),
  };
}

function trafficOf(group: GroupConfig, site: SiteId, { virtualAddress, ports }: Wishes): Traffic {
  if (virtualAddress !== undefined || ports !== undefined)
    return { ...NO_TRAFFIC, address: virtualAddress ?? null, tcp: ports ?? [] };
  const clients = endpointsOf(group.client?.probe);
  // With a route, the address that clients use belongs to a balancer or a provider.
  const virtual = clients.find(({ host }) => group.route.length === 0 && isIP(host) !== 0);
  if (virtual !== undefined) return { ...NO_TRAFFIC, address: virtual.host };
  // A standby's database is read-only, and replication needs its port.
  if (group.data !== undefined) return NO_TRAFFIC;
  const isDirect = group.sites.some(({ records }) => records.length > 0);
  const used = [...checkedEndpoints(group, site), ...(isDirect ? clients : [])].filter(
    ({ port }) => port !== SSH_PORT,
  );
  const portsOf = (all: typeof used): number[] => [...new Set(all.map(({ port }) => port))];
  return { address: null, tcp: portsOf(used), udp: portsOf(used.filter(({ usesUdp }) => usesUdp)) };
}

export function describeGuarded(guarded: Guarded, site: SiteId): string {
  const { address, tcp } = guarded.managed ?? guarded;
  const { units, database } = guarded.managed ?? {};
  const when = `only while site ${site} is primary`;
  const parts = [
    address !== null && `The host will have the address ${address} ${when}.`,
    tcp.length > 0 &&
      `Port ${tcp.join(" and ")} will answer clients ${when}, and witnesses always. Other ports stay open (see --ports).`,
    units !== undefined && `${listed(units) || "The units that you name there"} will run ${when}.`,
    database !== undefined && `The database will take writes ${when}.`,
  ].filter(Boolean);
  return `${guarded.group}: ${parts.join(" ") || "First write the group into /etc/pointsman/agent.yaml on the host (docs/guides/agents.md)."}`;
}
