/**
 * What an agent may do to its host, and what it has to be told for that: the interface between the process that
 * talks to the witnesses and the code that touches nftables, addresses, routes and hooks.
 *
 * Addresses, ports and routes belong to a group's ticket. They are in use while a lease runs and at no other time,
 * and the end of a lease needs nobody: the kernel shuts the gate at the armed time, whatever has become of this
 * process.
 */
import type { AgentEffect, HookOrder } from "../../core/agent/contract.js";
import type { WatchRule } from "../../core/agent/watches.js";
import type { ExecHook } from "../../core/model/config.js";
import type { StepOutcome } from "../../core/model/state.js";
import type { HostError } from "./host-error.js";

/** An address that goes to whichever site is primary. */
export interface VirtualAddress {
  /** IPv4 or IPv6, without prefix. */
  readonly address: string;
  /** Bits of the network, as `ip addr` wants them: 32 or 128 for an address that is reached by a route. */
  readonly prefix: number;
  /** Where it is put on, such as eth0; `lo` or a dummy interface for an address that is reached by a route. */
  readonly interface: string;
}

/** Ports of the host's own addresses that answer only while the site is primary. */
export interface PortFence {
  readonly ports: readonly {
    readonly protocol: "tcp" | "udp";
    readonly from: number;
    /** Last port of the range; equal to `from` for one port. */
    readonly to: number;
  }[];
  /** Addresses or networks (CIDR) that always come through: witnesses that probe, the other site's replication. */
  readonly allow: readonly string[];
  /**
   * What becomes of connections when the lease is over: `drop`, they hang until their own time is out; `reset`, they
   * are cut at their next packet, and new ones are refused at once.
   */
  readonly refuse: "drop" | "reset";
}

export type RouteAnnouncement =
  /**
   * A protocol of a BIRD daemon that is enabled while the lease runs. What it announces must hang on the leased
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
}

/** The addresses that the agent itself adds and announces. The gate guards all of the group's. */
export function ownAddresses({ addresses, keepalived }: GroupResources): readonly VirtualAddress[] {
  return keepalived === undefined ? addresses : [];
}

export interface HostConfig {
  readonly cluster: string;
  readonly agent: string;
  readonly site: string;
  readonly groups: readonly GroupResources[];
  /** A watchdog device such as /dev/watchdog, or null. */
  readonly watchdog: string | null;
}

/**
 * Something that a person should know, found while nobody waited for an answer: an address that cannot be announced,
 * a table that somebody removed. `group` null: it concerns all.
 */
export type OnProblem = (group: string | null, error: HostError) => void;

type Order<K extends AgentEffect["kind"]> = Omit<Extract<AgentEffect, { readonly kind: K }>, "kind" | "op">;

/**
 * The effects `arm`, `open`, `close` and `hook` of the pure holder, carried out. Operations of one group are done one
 * after the other, in the order of the calls; those of several groups side by side.
 */
export interface Host {
  /**
   * Removes what a former process left behind and shuts every gate. Rejects with a HostError when the host cannot hold
   * a gate at all (no nftables, no right): then nothing may be served.
   */
  start(): Promise<void>;
  /** Resolves when the timer runs in the kernel: only then may the lease be asked for. Null, or what went wrong. */
  arm(order: Order<"arm">): Promise<string | null>;
  /** Null, or what keeps the group from being served here: the gate, an address that another host has, a route. */
  open(order: Order<"open">): Promise<string | null>;
  /** Null as soon as nothing passes any more; what cannot be tidied up behind the gate is a problem, not a failure. */
  close(order: Order<"close">): Promise<string | null>;
  /** Never rejects. A hook that is not configured is done at once. */
  hook(order: HookOrder, signal: AbortSignal): Promise<StepOutcome>;
  /**
   * By group: what would keep it from being served here, seen while nothing is asked of the host. Goes with each
   * report, so that a site is no candidate before it is needed.
   */
  troubles(): ReadonlyMap<string, string>;
  /** Says again to the neighbours where the addresses are: call it when a line has come back. */
  announce(): void;
  /**
   * The end of this process's work: everything is shut, addresses and routes are given up, our tables are removed.
   * Only the fence of ports stays, and stays shut: without a ticket the site must not serve.
   */
  stop(): Promise<void>;
}
