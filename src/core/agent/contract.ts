/**
 * The whole contract between the agent's pure core and its host: two closed unions.
 *
 * The gate of a group has two **slots**. Each slot is open or closed, and has a kernel timer that runs without any
 * process. Traffic passes while some slot is open *and* its timer runs. `arm` starts the timer of a closed slot; `open`
 * opens that slot without touching the timer, and closes the other one. So a lease's time starts before the lease is
 * requested, and a program paused between any two system calls can never open late: the slot that it then opens has
 * already expired.
 *
 * Suspending the machine must not extend the timer in real time. If the kernel's timers stop during suspend, a second
 * condition that keeps counting (such as nftables' `meta time`) must close the gate too.
 *
 * Ordering: the `arm`, `open`, `close` and `bypass` effects of one group are performed one at a time, in order, and
 * each is answered by `performed`. Each is self-contained and may be repeated.
 */

import type { Epoch } from "../base/ids.js";
import type { AgentReply, AgentReport, PeerAgent } from "../model/agents/agent.js";
import type { FailsafeMessage } from "../model/agents/failsafe.js";
import type { Departure, DepartureReport } from "../model/agents/leave.js";
import type { ServiceChange } from "../model/agents/service-change.js";
import type { DataFacts } from "../model/database/data.js";
import type { PlanKind, StepOutcome } from "../model/state.js";
import type { HostFault } from "../model/status/readiness.js";
import type { DataJob } from "./database/job.js";
import type { LeaveBaseline } from "./database/leave.js";
import type { HandoverState } from "./handover-state.js";

/** One of a gate's two slots. */
export type Slot = 0 | 1;

/** No input is delivered more than this long after the last tick. Unit: ms. */
export const TICK_MAX_MS = 60;

/** A gate that an earlier process left open, and that still lets traffic in. */
export interface OpenGate {
  readonly slot: Slot;
  /** Time until it stops doing so. Unit: ms. */
  readonly leftMs: number;
}

/** What an agent must persist, by group. */
export type Memory = Readonly<Record<string, GroupMemory>>;

export interface GroupMemory {
  /** The highest epoch seen; nothing from a lower one is obeyed. It only grows. */
  readonly seen: Epoch;
  /** The epoch under which this host has the ticket, is about to get it, or had it and is not yet demoted. 0: none. */
  readonly own: Epoch;
  /** True: the leader has let the gate be bypassed. False: never again, which a `seen` above 0 otherwise implies. */
  readonly ungated?: boolean;
  /** While `ungated`: whom to ask for news of a ticket, since this memory may have been restored from an older copy. */
  readonly peers?: readonly PeerAgent[];
}

export interface RecordedDeparture extends DepartureReport {
  readonly baseline?: LeaveBaseline;
}

export type AgentInput =
  /**
   * First input of an incarnation, once no earlier process can change the gate any more. `memory`: the data that the
   * last `persist` wrote; empty on a blank disk. `openGates`: by group; the gates of all other groups are closed.
   * `note`: the handover state of the process just before this one, if it handed over and nothing has touched the gate
   * since.
   */
  | {
      readonly kind: "restored";
      readonly monoMs: number;
      readonly memory: Memory;
      readonly openGates?: Readonly<Record<string, OpenGate>>;
      /** The groups whose gates are bypassed instead (bypass.ts). */
      readonly bypassed?: readonly string[];
      /** Those of them that a cluster about to be founded will only observe. They wait for it without a time limit. */
      readonly observed?: readonly string[];
      readonly note?: HandoverState;
      /** What the `leave` effects of earlier processes have recorded. */
      readonly left?: readonly RecordedDeparture[];
      /** By group: the services' deadline, on the clock of `monoMs`; infinite if they ran before any lease. */
      readonly deadlines?: Readonly<Record<string, number>>;
      /**
       * For each group that has a database here: its last `data_deadline`. In the past after a `stop` job or a reboot;
       * infinite if it has never had either a deadline or a job.
       */
      readonly databases?: Readonly<Record<string, number>>;
    }
  /**
   * Time. `monoMs`: monotonic, excluding suspend. `asleepMs`: the total time that the machine has been suspended
   * (CLOCK_BOOTTIME minus CLOCK_MONOTONIC). A due tick is delivered before any other input.
   */
  | {
      readonly kind: "tick";
      readonly monoMs: number;
      readonly asleepMs: number;
      /** Wall clock minus `monoMs`. Like `isShortOfCpu`, it only explains gaps. */
      readonly wallOffsetMs?: number;
      readonly isShortOfCpu?: boolean;
    }
  /** The leader's reply, passed on by a witness. */
  | { readonly kind: "reply"; readonly reply: AgentReply }
  /** From another agent, including copies that took another path. `isDirect`: no witness relayed it. */
  | { readonly kind: "message"; readonly message: FailsafeMessage; readonly isDirect: boolean }
  /** A link to a witness or an agent works again: what was sent over it may have been lost. */
  | { readonly kind: "reconnected" }
  /** A witness is waiting for a report. `running`: by group, the watched processes that were seen since it asked. */
  | { readonly kind: "prompted"; readonly running?: Readonly<Record<string, readonly number[]>> }
  /** The effect with that number has ended. `failure`: the error message, if it failed. */
  | { readonly kind: "performed"; readonly op: number; readonly failure: string | null }
  | { readonly kind: "persisted"; readonly write: number }
  | { readonly kind: "hooked"; readonly run: number; readonly outcome: StepOutcome }
  /** Several times a second. A reading that began before a job ended is never delivered after its `data_done`. */
  | { readonly kind: "data_read"; readonly group: string; readonly facts: DataFacts }
  /** A job has ended, even a cancelled one. `facts` were read after that. */
  | {
      readonly kind: "data_done";
      readonly run: number;
      readonly outcome: StepOutcome;
      readonly facts: DataFacts;
    }
  /** By group: what serves it on this host without the agent. Replaces what was found before. */
  | { readonly kind: "found"; readonly found: Readonly<Record<string, string>> }
  /** The latest result of the host's preflight check for the group. */
  | { readonly kind: "checked"; readonly group: string; readonly faults: readonly HostFault[] }
  /** A watched process of the group, by index. `absent`: why it is considered absent; null if it is running. */
  | {
      readonly kind: "watched";
      readonly group: string;
      readonly watch: number;
      readonly absent: string | null;
      /** For an absent managed unit: what is happening to it. */
      readonly change?: ServiceChange;
    }
  /** What the host has found that would explain the group's failing checks; null: nothing. */
  | { readonly kind: "service"; readonly group: string; readonly change: ServiceChange | null }
  /** The host has begun to shut down, and keeps everything running until `let_shut_down`. */
  | { readonly kind: "shutdown" }
  /** The process was asked to stop: everything is closed, then `halt`. */
  | { readonly kind: "stop" }
  /** A successor is about to start: renew the open gates once more, leave them open, and `halt` with handover state. */
  | { readonly kind: "hand_over" };

export type AgentEffect =
  /** Shut the slot, if it is open, and start its timer: it runs out `forMs` from now. */
  | {
      readonly kind: "arm";
      readonly op: number;
      readonly group: string;
      readonly slot: Slot;
      readonly forMs: number;
    }
  /**
   * Open the slot and close the other one atomically, leaving the timer as armed. `fresh`: nothing was open
   * before, so add the addresses and announce them. Otherwise keep them and extend their lifetimes.
   */
  | {
      readonly kind: "open";
      readonly op: number;
      readonly group: string;
      readonly slot: Slot;
      readonly epoch: Epoch;
      readonly fresh: boolean;
    }
  /**
   * Close both slots, stop both timers, and remove addresses and routes, including an earlier incarnation's. `isFinal`:
   * the group has left this site, so reset its connections too, after answering.
   */
  | {
      readonly kind: "close";
      readonly op: number;
      readonly group: string;
      readonly reason: string;
      readonly isFinal?: true;
    }
  /** Hold back new connections until `forMs` from now, by a kernel timer; 0 ends that. In order with the gate's. */
  | { readonly kind: "hold_back"; readonly group: string; readonly forMs: number }
  /** Wait until the connections that are open after the last `hold_back` have ended. Answered by `hooked`. */
  | {
      readonly kind: "await_requests";
      readonly run: number;
      readonly group: string;
      readonly limitMs: number;
    }
  /** Let all traffic pass, as if there were no gate, until the next `open` or `close`. */
  | { readonly kind: "bypass"; readonly op: number; readonly group: string }
  /** From that time on, the host stops the group's services by itself, and refuses to start them. Set at once. */
  | { readonly kind: "deadline"; readonly group: string; readonly untilMonoMs: number }
  /** Start the services that are not running, in order. With a `refusal`, fail with it instead of starting any. */
  | { readonly kind: "start"; readonly op: number; readonly group: string; readonly refusal: string | null }
  /** End the deadline now, cancel any start, and stop the services. Succeeds only if none of them runs any more. */
  | { readonly kind: "stop"; readonly op: number; readonly group: string }
  /**
   * At that time the host stops the group's database by itself, whatever has happened to this process, and from then on
   * refuses to promote it. Set at once. It ends when a `stop` job succeeds. Infinite: the host leaves it alone again.
   */
  | { readonly kind: "data_deadline"; readonly group: string; readonly untilMonoMs: number }
  /** A `stop` cancels the running job, and is done only once that one can no longer undo it. */
  | { readonly kind: "data_job"; readonly run: number; readonly group: string; readonly job: DataJob }
  /**
   * Record the departure, and let go of the group for good: a standby can never serve it again, and a primary serves it
   * without a lease. `together`: all groups that leave this host, including this one. Answered by `performed`.
   */
  | {
      readonly kind: "leave";
      readonly op: number;
      readonly group: string;
      readonly together: readonly Departure[];
      /**
       * The core has yet to release a primary's database. So only record the departure, with `baseline`, and lift the
       * other time limits. The effect is repeated without this field once the `release` job is done.
       */
      readonly pendingDatabase?: { readonly baseline: LeaveBaseline | undefined };
    }
  /** Remove what remains of the groups that have left. That may end this process. Answered by `performed`. */
  | { readonly kind: "finish_leave"; readonly op: number }
  /** Write the highest epochs durably, all groups at once; the newest write wins. */
  | { readonly kind: "persist"; readonly write: number; readonly memory: Memory }
  /** To every witness, over every connection; a newer report replaces one that still waits to be sent. */
  | { readonly kind: "report"; readonly report: AgentReport }
  /**
   * To another agent, over every path: through each witness, and directly. A lease request goes to `address` unless
   * that is null, and a promise returns over the connections that its holder has opened. It may be lost.
   */
  | { readonly kind: "send"; readonly message: FailsafeMessage; readonly address: string | null }
  /** Run the agent's hook of that name; if it has none, report success at once. */
  | { readonly kind: "hook"; readonly run: number; readonly hook: HookOrder }
  /** Stop that hook or job if possible: it is no longer needed. */
  | { readonly kind: "cancel"; readonly run: number }
  | { readonly kind: "publish"; readonly event: AgentEvent }
  /** The shutdown need not wait any longer. */
  | { readonly kind: "let_shut_down" }
  /**
   * Stop the process. Without handover state (`note`), every gate is closed, or could not be closed and will expire.
   * With it, finish the kernel operations already given, leave gates, addresses and routes in place, and save the state
   * last of all.
   */
  | { readonly kind: "halt"; readonly reason: string; readonly note?: HandoverState };

/** What is passed to a hook in its environment. */
export interface HookOrder {
  /** The agent runs `demote` on its own initiative after closing the gate, and nothing waits for it. */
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
    readonly leavesDownSite?: boolean;
  } | null;
  readonly deadlineMs: number;
  /** Only for a group with a database here: the source's last reading, if any, and the synced sites. */
  readonly data?: {
    readonly position: number | null;
    readonly ageMs: number | null;
    readonly synced: readonly string[];
  };
}

export type AgentEvent =
  /** The gate of the group opened or closed, or its epoch changed; `epoch` null: closed. */
  | {
      readonly kind: "gate";
      readonly group: string;
      readonly epoch: Epoch | null;
      readonly reason: string;
    }
  | { readonly kind: "bypassed"; readonly group: string }
  /** A gate that never had a lease was shut. It is no `gate` event, which would read as a lost lease. */
  | { readonly kind: "bypass_ended"; readonly group: string; readonly reason: string }
  | { readonly kind: "services"; readonly group: string; readonly areRunning: boolean }
  | { readonly kind: "warning"; readonly code: string; readonly message: string };
