/**
 * What an agent may do to its host, and what it has to be told for that: the interface between the process that
 * talks to the witnesses and the code that touches nftables, addresses, routes and hooks.
 *
 * Addresses, ports and routes belong to a group's ticket. They are in use while a lease runs and at no other time,
 * and the end of a lease needs nobody: the kernel shuts the gate at the armed time, whatever has become of this
 * process.
 */
import type { AgentEffect, HookOrder } from "../../core/agent/contract.js";
import type { StepOutcome } from "../../core/model/state.js";
import type { HostError } from "./host-error.js";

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
