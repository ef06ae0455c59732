/** What an agent's file says about its host: the addresses, ports, routes and hooks of each group. */
import type { HookOrder } from "../core/agent/contract.js";
import type { WatchRule } from "../core/agent/watches.js";
import { splitHostPort } from "../io/net/host-port.js";
import type { DatabaseConfig } from "../kinds/databases/drivers.js";
import type { ExecHook } from "../kinds/routes/spec.js";

/** An address that goes to whichever site is primary. */
export interface VirtualAddress {
  /** IPv4 or IPv6, without prefix. */
  readonly address: string;
  /** Prefix length, as `ip addr` wants them: 32 or 128 for an address that is reached by a route. */
  readonly prefix: number;
  /** The interface, such as eth0; `lo` or a dummy interface for an address that is reached by a route. */
  readonly interface: string;
}

export interface PortRange {
  readonly protocol: "tcp" | "udp";
  readonly from: number;
  /** Last port of the range; equal to `from` for one port. */
  readonly to: number;
}

export interface Port {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
}

/** Ports of the host's own addresses that answer only while the site is primary. */
export interface PortFence {
  readonly ports: readonly PortRange[];
  /** The single ports among them that `join` has fenced by default. Absent: none. */
  readonly assumed?: readonly PortRange[];
  /** Ports that answer at a standby too, on purpose. Absent: none. */
  readonly open?: readonly PortRange[];
  /** Addresses or networks (CIDR) that always come through: witnesses that probe, the other site's replication. */
  readonly allow: readonly string[];
  /** The witnesses' addresses, which come through too; absent: `allow` lacks the word `witnesses`. */
  readonly witnesses?: readonly string[];
  /**
   * What becomes of connections when the lease is over: `drop`, they hang until they time out; `reset`, they
   * are cut at their next packet, and new ones are refused at once.
   */
  readonly refuse: "drop" | "reset";
}

export type RouteAnnouncement =
  /**
   * A protocol of a BIRD daemon that is enabled while the lease runs. What it announces must depend on the leased
   * address (protocol `direct` over its interface), so that it also goes when nobody disables it.
   */
  | { readonly kind: "bird"; readonly socket: string; readonly protocol: string }
  /** ExaBGP runs our helper (`command` of exabgp-helper.ts), which listens on this socket and withdraws by itself. */
  | {
      readonly kind: "exabgp";
      readonly socket: string;
      /** Such as 10.50.0.1/32. */
      readonly prefix: string;
      /** An address, or `self`. */
      readonly nextHop: string;
    };

export const WATCH_KINDS = ["pidFile", "process", "unit", "container"] as const;

/** A process without which the group cannot be served here. `name`: a path for `pidFile`. */
export interface ProcessWatch extends WatchRule {
  readonly kind: (typeof WATCH_KINDS)[number];
  readonly name: string;
  /** systemd may restart the unit after a crash too, not only after a clean exit. */
  readonly toleratesCrash?: boolean;
}

/** A systemd unit that runs only while the site is primary. */
export interface ServiceConfig {
  readonly unit: string;
  /** The time limit for its whole stop. Unit: ms. */
  readonly stopMs: number;
}

/** What the ticket of one group means on this host. */
export interface GroupResources {
  readonly group: string;
  readonly addresses: readonly VirtualAddress[];
  /** Keepalived adds and announces the addresses, and tracks this file (keepalived.ts). Absent: the agent does. */
  readonly keepalived?: string;
  readonly ports: PortFence | null;
  readonly routes: readonly RouteAnnouncement[];
  readonly hooks: Readonly<Record<HookOrder["name"], ExecHook | null>>;
  /** Absent: none. */
  readonly watches?: readonly ProcessWatch[];
  /** In the order of their start; each also has a watch. Absent: none. */
  readonly services?: readonly ServiceConfig[];
  readonly database?: DatabaseConfig;
  /** The differences from the primary that leave the group ready. Absent: none. */
  readonly intended?: readonly string[];
}

/** The addresses that the agent itself adds and announces. The gate guards all of the group's. */
export function ownAddresses({ addresses, keepalived }: GroupResources): readonly VirtualAddress[] {
  return keepalived === undefined ? addresses : [];
}

/** The ports of the group's database, at any site. */
export function databasePorts({ database }: GroupResources): number[] {
  return Object.values<string | readonly string[]>(database?.hosts ?? {})
    .flat()
    .map((address) => splitHostPort(address))
    .flatMap((address) => (typeof address === "string" ? [] : (address.port ?? [])));
}

export interface HostConfig {
  readonly cluster: string;
  readonly agent: string;
  readonly site: string;
  readonly groups: readonly GroupResources[];
  /** A watchdog device such as /dev/watchdog, or null. */
  readonly watchdog: string | null;
}
