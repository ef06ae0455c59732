/**
 * What an agent may do to its host, and the input that this needs: the interface between the process that talks to the
 * witnesses and the code that touches nftables, addresses, routes and hooks.
 *
 * Addresses, ports and routes belong to a group's ticket. They are in use while a lease runs and at no other time, and
 * the end of a lease needs no action: the kernel shuts the gate at the armed time, whatever has happened to this
 * process.
 */

import type { AgentEffect, HookOrder } from "../../core/agent/contract.js";
import type { ServiceState } from "../../core/model/agents/service-change.js";
import type { StepOutcome } from "../../core/model/state.js";
import type { HostError } from "./host-error.js";
import type { AdoptedGate } from "./nftables/adoption.js";

/**
 * Reports a problem that the operator should know about, found outside any request: an address that cannot be
 * announced, a table that somebody removed. `group` null: it concerns all.
 */
export type OnProblem = (group: string | null, error: HostError) => void;

/** What a process that hands over tells its successor about the host. */
export interface HostHandover {
  /** The turn that it left in the gate's table. */
  readonly turn: number;
  /** The watchdog device that it left running. */
  readonly watchdog: string | null;
  /** Its protocols of BIRD, which stay enabled until somebody disables them. */
  readonly bird: readonly { readonly socket: string; readonly protocol: string }[];
}

/** What a new process found on its host. */
export interface HostStart {
  /** The turn that it took over; null: there was no table. */
  readonly turn: number | null;
  /** The open gates that this process adopted, by group. */
  readonly openGates: ReadonlyMap<string, AdoptedGate>;
  /** The groups whose traffic it leaves alone. */
  readonly bypassed?: readonly string[];
}

/** What a look for a watched process has found. */
export type Found =
  /** `pid` null: there is no single process, as with a unit that only set something up. */
  | { readonly kind: "running"; readonly pid: number | null }
  /** systemd is restarting the unit by design. */
  | { readonly kind: "restarting" }
  /** `state`: for a unit, what is happening to it. */
  | { readonly kind: "absent"; readonly why: string; readonly state?: ServiceState }
  /** This host could not tell. */
  | { readonly kind: "unknown"; readonly why: string };

type Order<K extends AgentEffect["kind"]> = Omit<Extract<AgentEffect, { readonly kind: K }>, "kind" | "op">;

/**
 * Carries out the pure holder's effects `arm`, `open`, `close` and `hook`. Operations of one group run one at a time,
 * in call order; those of different groups run concurrently.
 */
export interface Host {
  /** Rejects as `start` would, as far as that can be checked while another process still serves. Changes nothing. */
  rehearse(): Promise<void>;
  /**
   * Adopts the open gates of unchanged groups, shuts all others, and begins to remove what was behind those. Rejects
   * with a HostError when the host cannot hold a gate at all (no nftables, no permission): then nothing may be served.
   * `fresh`: the groups whose gates are bypassed instead, unless they are in effect already.
   */
  start(fresh?: readonly string[]): Promise<HostStart>;
  /** After `start`: ends what the previous process left running and this one's file no longer names. */
  inherit(note: HostHandover): void;
  /** Resolves when the timer runs in the kernel: only then may the lease be requested. Null, or what went wrong. */
  arm(order: Order<"arm">): Promise<string | null>;
  /** Null, or what keeps the group from being served here: the gate, an address that another host has, a route. */
  open(order: Order<"open">): Promise<string | null>;
  /**
   * Null as soon as nothing passes any more; failed cleanup behind the gate is reported as a problem, not a failure.
   */
  close(order: Order<"close">): Promise<string | null>;
  /** A failure is only reported as a problem, because the move continues without it. */
  holdBack(order: Order<"hold_back">): void;
  /** Never rejects, and never fails: what is left after the limit is reset when the gate shuts. */
  awaitRequests(order: Order<"await_requests">, signal: AbortSignal): Promise<StepOutcome>;
  /** Null, or what went wrong. */
  bypass(order: Order<"bypass">): Promise<string | null>;
  /** Moves the deadline of a group's services, or starts or stops them. Null, or what went wrong. */
  runServices(
    effect: Extract<AgentEffect, { readonly kind: "deadline" | "start" | "stop" }>,
  ): Promise<string | null>;
  /** Never rejects. A hook that is not configured is done at once. */
  hook(order: HookOrder, signal: AbortSignal): Promise<StepOutcome>;
  /**
   * By group: what would keep it from being served here, detected while the host is idle. Sent with each report, so
   * that a site is ruled out as a candidate before it is needed.
   */
  troubles(): ReadonlyMap<string, string>;
  /** Announces the addresses to the neighbours again. Call it when a link has recovered. */
  announce(): void;
  /**
   * Shuts down: shuts every gate, releases addresses and routes, and removes our tables. Only the fence of ports stays,
   * and stays shut: without a ticket the site must not serve.
   */
  stop(): Promise<void>;
  /** Resolves when the operations called so far have ended, also behind the gates. */
  idle(): Promise<void>;
  /**
   * Instead of `stop`: finishes the changes of the gate, and leaves gates, addresses and routes to a successor or to
   * the end of their leases. Null: this agent has no gate.
   */
  leave(): Promise<HostHandover | null>;
}
