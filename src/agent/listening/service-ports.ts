/**
 * Which listeners belong to a group that is fenced by its ports, and which are never part of a fence. `join` and the
 * running agent share these rules, so that a host which has just joined has nothing to report. Pure.
 */
import type { AgentConfig } from "../../config/agent-file.js";
import { databasePorts, type GroupResources, type PortRange } from "../../config/host-config.js";
import { covers, type Port } from "../../config/ports.js";
import { splitHostPort } from "../../io/net/host-port.js";
import { plain } from "../host/addresses/neighbours.js";
import type { Listener } from "./owners.js";

/** Clients of a name try these, whatever its check asks, and a local proxy passes the gate by loopback. */
export const WEB_PORTS: readonly Port[] = [
  { protocol: "tcp", port: 80 },
  { protocol: "tcp", port: 443 },
  { protocol: "udp", port: 443 },
];
export const SSH_PORT = 22;

/** Each matches the name of a process or of a unit. */
const SSH = /^(sshd?|dropbear|tinysshd)(@.*)?(\.service|\.socket)?$/;
const POINTSMAN = /^pointsman(@.*|-agent)?\.service$/;
const DATABASE =
  /^(postgres(ql)?(-[\d.]+)?|postmaster|patroni|(mysql|mariadb)d?|(redis|valkey|keydb)(-server|-sentinel)?|mongo[ds]|etcd|cassandra|scylla(-server)?|cockroach(db)?|clickhouse-serv(er)?|(elastic|open)search|couchdb|mssql-server|sqlservr)(@.*)?(\.service)?$/;
/** For a database in a container, or one that is not running. */
const DATABASE_PORTS: readonly number[] = [1433, 1521, 2380, 3306, 5432, 6379, 9300, 26379, 27017];

/** What the rules need of an agent's file. */
export type HostPorts = Pick<AgentConfig, "listen"> & {
  readonly witnesses: readonly { readonly addresses: readonly string[] }[];
  readonly groups: readonly GroupResources[];
};

export function isWeb({ protocol, port }: Port): boolean {
  return WEB_PORTS.some((one) => one.protocol === protocol && one.port === port);
}

/** The owners of the listeners at these ports. */
export function ownersAt(listeners: readonly Listener[], ports: readonly PortRange[]): Set<string | null> {
  return new Set(listeners.flatMap((one) => (covers(ports, one) ? (one.owner ?? []) : [])));
}

/** Whether a fence of this port would lock the operator out, or cut the cluster apart. */
export function isForControl(host: HostPorts, listeners: readonly Listener[], port: Port): boolean {
  const own = tcpPorts(
    [host.listen ?? [], ...host.witnesses.map(({ addresses }) => addresses)]
      .flat()
      .map((address) => splitHostPort(address))
      .flatMap((address) => (typeof address === "string" ? [] : (address.port ?? []))),
  );
  const owners = ownersAt(listeners, own);
  return (
    covers([...own, ...tcpPorts([SSH_PORT])], port) ||
    at(listeners, port).some((one) => owners.has(one.owner) || isNamed(one, SSH) || isNamed(one, POINTSMAN))
  );
}

/** Whether replication may use this port. `managed`: the ports of the databases that this host's agent manages. */
export function isOfDatabase(
  managed: readonly number[],
  listeners: readonly Listener[],
  port: Port,
): boolean {
  const owners = ownersAt(listeners, tcpPorts(managed));
  return (
    covers(tcpPorts([...managed, ...DATABASE_PORTS]), port) ||
    (!isWeb(port) && at(listeners, port).some((one) => owners.has(one.owner) || isNamed(one, DATABASE)))
  );
}

/** The listeners at which a standby would serve the group's clients, although its gate is shut. */
export function unfencedOf(
  host: HostPorts,
  listeners: readonly Listener[],
  group: GroupResources,
): Listener[] {
  if (group.ports === null) return [];
  const others = host.groups.flatMap((one) => (one === group ? [] : (one.ports ?? [])));
  const [theirs, theirOpen] = [others.flatMap(({ ports }) => ports), others.flatMap(({ open = [] }) => open)];
  const decided = [...group.ports.ports, ...(group.ports.open ?? []), ...theirs];
  const [own, foreign] = [ownersAt(listeners, group.ports.ports), ownersAt(listeners, theirs)];
  // Another group's `open` only says that a port is not that group's, unless both have the same server.
  const isOwn = (one: Listener): boolean =>
    own.has(one.owner) && !(foreign.has(one.owner) && covers(theirOpen, one));
  const virtual = host.groups.flatMap(({ addresses }) => addresses.map(({ address }) => plain(address)));
  const managed = host.groups.flatMap(databasePorts);
  const units = new Set<string | null>(
    host.groups.flatMap(({ services = [] }) => services.map(({ unit }) => unit)),
  );
  // A managed unit runs at no standby. On a host with a virtual address, a web server may be there for that.
  const isInFront = (one: Listener): boolean =>
    isWeb(one) &&
    !foreign.has(one.owner) &&
    !units.has(one.owner) &&
    !covers(theirOpen, one) &&
    virtual.length === 0;
  return listeners.filter(
    (one) =>
      (isOwn(one) || isInFront(one)) &&
      !covers(decided, one) &&
      !virtual.includes(plain(one.address)) &&
      !isForControl(host, listeners, one) &&
      !isOfDatabase(managed, listeners, one),
  );
}

export function at(listeners: readonly Listener[], { protocol, port }: Port): Listener[] {
  return listeners.filter((one) => one.protocol === protocol && one.port === port);
}

function isNamed({ owner, program }: Listener, pattern: RegExp): boolean {
  return pattern.test(owner ?? "") || pattern.test(program ?? "");
}

function tcpPorts(ports: readonly number[]): PortRange[] {
  return ports.map((port) => ({ protocol: "tcp", from: port, to: port }));
}
