/** What an agent holds for a group, as far as the cluster's configuration tells. Pure. */
import { isIP } from "node:net";
import { SSH_PORT } from "../../agent/listening/service-ports.js";
import { checkedEndpoints, endpointsOf } from "../../config/endpoints.js";
import { covers, formatPort, formatRanges, type Port, rangeOf } from "../../config/ports.js";
import type { SiteId } from "../../core/base/ids.js";
import type { ReportedPorts } from "../../core/model/agents/agent.js";
import { agentsAt } from "../../core/model/agents/lease.js";
import type { GroupConfig } from "../../core/model/config.js";
import { formatBytes } from "../../core/model/database/text.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { DEFAULTS } from "../../schema/defaults.js";
import { listed } from "../../text/words.js";
import type { ByPorts, Guarded, Managed, Traffic } from "./messages.js";

/** What the operator has said, or the status shows. */
export interface Wishes {
  readonly virtualAddress?: string;
  /** To fence besides those that `join` finds. */
  readonly ports?: readonly Port[];
  /** To leave open. */
  readonly open?: readonly Port[];
  /** What the group's other agents fence. */
  readonly known?: ReportedPorts | undefined;
  readonly units?: readonly string[];
  /** Default: the group's first site. */
  readonly serving?: string | undefined;
}

const NO_TRAFFIC: Traffic = { address: null, tcp: [], udp: [] };

export function guardedOf(group: GroupConfig, site: SiteId, wishes: Wishes): Guarded {
  const nothing = {
    group: group.id,
    ...NO_TRAFFIC,
    hosts: checkedEndpoints(group, site).map(({ host }) => host),
  };
  const database = databaseOf(group, site, wishes);
  if (hasHooks(group) || (group.data !== undefined && database === undefined)) return nothing;
  const traffic = trafficOf(group, site, wishes);
  const units =
    group.fence.kind === "agent" && group.fence.stopMs !== undefined ? (wishes.units ?? []) : undefined;
  const isByPorts =
    traffic.tcp.length + traffic.udp.length > 0 || (traffic.address === null && isDirect(group));
  const common = { ...nothing, ...(isByPorts && { byPorts: byPortsOf(group, site, wishes) }) };
  if (database === undefined && units === undefined) return { ...common, ...traffic };
  return { ...common, managed: { ...traffic, ...(units && { units }), ...(database && { database }) } };
}

/** Whether a name leads clients to the sites' own addresses. */
function isDirect({ sites }: GroupConfig): boolean {
  return sites.some(({ records }) => records.length > 0);
}

function byPortsOf(group: GroupConfig, site: SiteId, { ports, open = [], known, serving }: Wishes): ByPorts {
  const peers = group.sites.flatMap((at) => checkedEndpoints(group, at.site).map(({ host }) => host));
  return {
    open: open.map(formatPort),
    peers: [...new Set(peers)],
    ...(known && { known }),
    ...(serving !== undefined && serving !== site && ports === undefined && { servedAt: serving }),
  };
}

/** The ports that the checks of a group use on its hosts at this site. */
export function checkedPorts(group: GroupConfig, site: SiteId): Port[] {
  // With another route, the address that clients use belongs to a balancer or a provider.
  const clients = endpointsOf(group.client?.probe).filter(
    ({ host }) => isDirect(group) || (group.route.length === 0 && isIP(host) !== 0),
  );
  return (
    [...checkedEndpoints(group, site), ...clients]
      // A check of SSH stands for the host, not for the service.
      .filter(({ port }) => port !== SSH_PORT)
      .flatMap(({ port, usesUdp }): Port[] => [
        { protocol: "tcp", port },
        ...(usesUdp ? [{ protocol: "udp" as const, port }] : []),
      ])
  );
}

/** Whether the configuration has time limits for hooks, which only the operator can write into the agent's file. */
function hasHooks({ fence, data }: GroupConfig): boolean {
  if (fence.kind !== "agent") return false;
  const forData = data === undefined ? null : DEFAULTS.data.stepMs + data.applyMs;
  const forUnits = fence.stopMs === undefined ? forData : DEFAULTS.agent.servicesStartMs;
  return fence.drainMs !== forData || fence.promoteMs !== forUnits;
}

/** Undefined unless each site has one agent, and one server that is checked. */
function databaseOf(group: GroupConfig, own: SiteId, { serving }: Wishes): Managed["database"] {
  const { data, sites } = group;
  const hosts = sites.flatMap(({ site }) => {
    const [server, ...others] = checkedEndpoints(group, site);
    const isSingle = server !== undefined && others.length === 0 && agentsAt(group, site).length === 1;
    return isSingle ? [[site, formatHostPort(server)] as const] : [];
  });
  if (data === undefined || hosts.length < sites.length) return undefined;
  const sets = sites.find(({ site }) => site === own)?.records ?? [];
  const records = sets.flatMap(({ values }) => values).filter((value) => isIP(value) !== 0);
  return {
    hosts: Object.fromEntries(hosts),
    serving: serving ?? sites[0]?.site ?? "",
    ...(records.length > 0 && { records }),
    loss: data.lossBytes === null ? "none" : formatBytes(data.lossBytes),
  };
}

function trafficOf(group: GroupConfig, site: SiteId, wishes: Wishes): Traffic {
  const { ports = [], open = [] } = wishes;
  // With a route, the address that clients use belongs to a balancer or a provider.
  const virtual = endpointsOf(group.client?.probe).find(
    ({ host }) => group.route.length === 0 && isIP(host) !== 0,
  );
  const address = wishes.virtualAddress ?? (ports.length === 0 ? virtual?.host : undefined) ?? null;
  // A standby's database is read-only, and replication needs its port.
  const checked = address !== null || group.data !== undefined ? [] : checkedPorts(group, site);
  const used = [...checked, ...ports].filter((one) => !covers(open.map(rangeOf), one));
  const numbersOf = (protocol: Port["protocol"]): number[] => [
    ...new Set(used.flatMap((one) => (one.protocol === protocol ? one.port : []))),
  ];
  return { address, tcp: numbersOf("tcp"), udp: numbersOf("udp") };
}

export function describeGuarded(guarded: Guarded, site: SiteId): string {
  const { address, tcp, udp } = guarded.managed ?? guarded;
  const ports = formatRanges([
    ...tcp.map((port) => rangeOf({ protocol: "tcp", port })),
    ...udp.map((port) => rangeOf({ protocol: "udp", port })),
  ]);
  const { units, database } = guarded.managed ?? {};
  const when = `only while site ${site} is primary`;
  const parts = [
    address !== null && `The host will have the address ${address} ${when}.`,
    ports !== "" && `Port ${ports} will answer clients ${when}, and witnesses always.`,
    units !== undefined && `${listed(units) || "The units that you name there"} will run ${when}.`,
    database !== undefined && `The database will take writes ${when}.`,
  ].filter(Boolean);
  if (parts.length > 0 && guarded.byPorts !== undefined)
    parts.push("`join` also fences ports 80 and 443 and the service's other ports, and asks about the rest.");
  return `${guarded.group}: ${parts.join(" ") || "First write the group into /etc/pointsman/agent.yaml on the host (docs/guides/agents.md)."}`;
}
