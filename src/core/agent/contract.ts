/**
 * The whole contract between the pure holder of leases and its host: two closed unions.
 *
 * The gate of a group has two **slots**. Each slot has a timer in the kernel, which runs without any process, and a
 * door. Traffic passes while some slot's door is open *and* that slot's timer runs. `arm` starts the timer of a slot
 * whose door is shut; `open` opens that door without touching the timer, and shuts the other slot's. So a lease's time
 * begins before the lease is asked for, and a program that is stopped between any two system calls can never open late:
 * what it then opens has run out.
 *
 * The timer must not be longer in true time because the machine was suspended meanwhile: where the kernel's own timers
 * stand still during sleep, a second condition that does not (such as nftables' `meta time`) has to close the gate too.
 *
 * Order: `arm`, `open` and `close` of one group are performed one after the other, in the order in which they were
 * given, each answered by `performed`. Every one may be repeated and is whole in itself.
 */
import type { Epoch } from "../base/ids.js";
import type { AgentReply, AgentReport } from "../model/agent.js";
import type { HostFault } from "../model/readiness.js";
import type { PlanKind, StepOutcome } from "../model/state.js";

/** One of a gate's two. */
export type Slot = 0 | 1;

/** What an agent may never forget, by group. */
export type Memory = Readonly<Record<string, GroupMemory>>;

export interface GroupMemory {
  /** The highest epoch that was heard of: nothing is obeyed that comes from a lower one. Only grows. */
  readonly seen: Epoch;
  /** Under which this host has the ticket, is to get it, or had it and has not undone that yet. 0: none. */
  readonly own: Epoch;
}

export type AgentInput =
  /** First input of an incarnation. `memory`: what the last `persist` wrote; empty on a blank disk. */
  | { readonly kind: "restored"; readonly monoMs: number; readonly memory: Memory }
  /**
   * Time. `monoMs`: monotonic, and does not count the machine's sleep; `asleepMs`: for how long the machine has slept
   * in all, by a clock that counts it (CLOCK_BOOTTIME less CLOCK_MONOTONIC). Before any other input when a tick is due.
   */
  | { readonly kind: "tick"; readonly monoMs: number; readonly asleepMs: number }
  /** The leader's reply, passed on by a witness. */
  | { readonly kind: "reply"; readonly reply: AgentReply }
  /** `arm`, `open` or `close` of that number has ended; `failure`: in words, when it did not do what it should. */
  | { readonly kind: "performed"; readonly op: number; readonly failure: string | null }
  | { readonly kind: "persisted"; readonly write: number }
  | { readonly kind: "hooked"; readonly run: number; readonly outcome: StepOutcome }
  /** What the host's preflight check of the group finds from now on. */
  | { readonly kind: "checked"; readonly group: string; readonly faults: readonly HostFault[] }
  /** One of the group's watched processes, by its place among them. `absent`: why, in words; null: it runs. */
  | {
      readonly kind: "watched";
      readonly group: string;
      readonly watch: number;
      readonly absent: string | null;
    }
  /** The process was asked to stop: everything is closed, then `halt`. */
  | { readonly kind: "stop" };

export type AgentEffect =
  /** Shut the slot's door, if it is open, and start its timer: it runs out `forMs` from now. */
  | {
      readonly kind: "arm";
      readonly op: number;
      readonly group: string;
      readonly slot: Slot;
      readonly forMs: number;
    }
  /**
   * Open the slot's door and shut the other one, in one step; the timer goes on as it was armed. `fresh`: nothing was
   * open before: take the addresses and announce them. Else they are kept, and their lifetimes prolonged.
   */
  | {
      readonly kind: "open";
      readonly op: number;
      readonly group: string;
      readonly slot: Slot;
      readonly epoch: Epoch;
      readonly fresh: boolean;
    }
  /** Shut both doors, end both timers, give up addresses and routes, also those that a former incarnation left. */
  | { readonly kind: "close"; readonly op: number; readonly group: string; readonly reason: string }
  /** Write the highest epochs durably, all groups at once; the newest write wins. */
  | { readonly kind: "persist"; readonly write: number; readonly memory: Memory }
  /** To every witness, over every connection; a newer report replaces one that still waits to be sent. */
  | { readonly kind: "report"; readonly report: AgentReport }
  /** Run a hook of the agent's own, if it has one of that name; one that has none is done at once. */
  | { readonly kind: "hook"; readonly run: number; readonly hook: HookOrder }
  /** Stop that hook, as far as it can be stopped: what it was for is over. */
  | { readonly kind: "cancel"; readonly run: number }
  | { readonly kind: "publish"; readonly event: AgentEvent }
  /** Stop the process: all is closed, or could not be closed and closes by itself. */
  | { readonly kind: "halt"; readonly reason: string };

/** What a hook is told, as its environment. */
export interface HookOrder {
  /** `demote` runs on the agent's own account, after the gate was closed, and nothing waits for it. */
  readonly name: "drain" | "promote" | "demote";
  readonly group: string;
  readonly epoch: Epoch;
  readonly attempt: number;
  /** Null for `demote`: the agent may be cut off, and knows no plan. */
  readonly plan: {
    readonly kind: PlanKind;
    readonly from: string | null;
    readonly to: string;
    readonly reason: string;
  } | null;
  readonly deadlineMs: number;
}

export type AgentEvent =
  /** The gate of the group opened or closed, or its epoch changed; `epoch` null: closed. */
  | {
      readonly kind: "gate";
      readonly group: string;
      readonly epoch: Epoch | null;
      readonly reason: string;
    }
  | { readonly kind: "warning"; readonly code: string; readonly message: string };
