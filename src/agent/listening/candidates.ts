/** The ports that clients of a group may use at its moving addresses. */
import type { GroupPorts } from "../../config/endpoints.js";
import type { GroupResources } from "../../config/host-config.js";
import { splitHostPort } from "../../io/net/host-port.js";
import { plain } from "../host/addresses/neighbours.js";
import { SSH_PORT } from "./service-ports.js";
import { type Destination, keyOf, type Port } from "./sockets.js";

export interface Candidate extends Destination {
  readonly resources: GroupResources;
  /** A check, or the database's `verify`, connects to exactly this address and port. */
  readonly isUsed: boolean;
  readonly isDatabase: boolean;
  /** What may change the listeners when the site becomes primary; null: nothing. */
  readonly changer: string | null;
}

interface KnownPort extends Port {
  readonly usedAt?: string | undefined;
}

/** `checked`: what the witnesses have said about the group, if anything. */
export function candidatesOf(resources: GroupResources, site: string, checked?: GroupPorts): Candidate[] {
  const { addresses, ports: fence } = resources;
  const ofDatabase = databasePorts(resources, site);
  const ports = [
    ...ofDatabase.map((port): KnownPort => ({ protocol: "tcp", port, usedAt: addresses[0]?.address })),
    ...(checked?.ports ?? []).map(
      ({ port, usesUdp, address }): KnownPort => ({
        protocol: usesUdp ? "udp" : "tcp",
        port,
        usedAt: address,
      }),
    ),
    // A range is for sockets that come and go, as with FTP or RTP.
    ...(fence?.ports ?? [])
      .filter(({ from, to }) => from === to)
      .map(({ protocol, from }): KnownPort => ({ protocol, port: from })),
  ];
  const candidates = new Map<string, Candidate>();
  for (const { address } of addresses)
    for (const { protocol, port, usedAt } of ports) {
      const to = { protocol, port, address };
      const isUsed = plain(usedAt) === plain(address);
      // A check of SSH stands for the host, not for the service.
      if (!isUsed && (port === SSH_PORT || candidates.has(keyOf(to)))) continue;
      const isDatabase = ofDatabase.includes(port);
      const changer = changerOf(resources, checked?.hasPromote === true, isDatabase);
      candidates.set(keyOf(to), { ...to, resources, isUsed, isDatabase, changer });
    }
  return [...candidates.values()];
}

/** None if the site's servers differ in their ports, since this host has only one of them. */
export function databasePorts({ database }: GroupResources, site: string): number[] {
  const ports = [database?.hosts[site] ?? []]
    .flat()
    .map((host) => splitHostPort(host))
    .flatMap((host) => (typeof host === "string" ? [] : host.port));
  return new Set(ports).size === 1 ? ports.slice(0, 1) : [];
}

function changerOf(resources: GroupResources, hasPromote: boolean, isDatabase: boolean): string | null {
  const { hooks, keepalived, watches = [] } = resources;
  if (hasPromote || hooks.promote !== null) return "the promote hook";
  // The agent manages the database, and does not restart it for a new address.
  if (isDatabase) return null;
  if (watches.some(({ isOnlyAtPrimary }) => isOnlyAtPrimary)) return "a service that starts at the primary";
  return keepalived === undefined ? null : "a script of Keepalived";
}
