/**
 * One group's services on this host: they run while it has the lease, and for a grace period after it.
 *
 * The host stops them at a deadline, whatever has happened to this process, and refuses to start them after it. This
 * class moves the deadline with the lease, and starts and stops them sooner where it can.
 *
 * Invariants, which docs/internals/protocol.md builds on:
 * - the deadline leaves the services enough time to stop within the ticket's `stop` after the lease's end;
 * - they count as stopped only when the host has confirmed it, and no deadline has been set since;
 * - a deadline that is open because the gate is bypassed ends with that bypass, at the latest.
 */
import type { AgentGroupReport, OrderOutcome } from "../model/agents/agent.js";
import { SERVICES_RETRY_MS, shortStopFault } from "../model/agents/lease.js";
import { cutFaultText, type HostFault } from "../model/status/readiness.js";
import type { AgentContext } from "./agent-context.js";

/** What the rest of the agent knows about the group. */
export interface LeaseState {
  /** When the running lease of the held epoch ends; null: there is none. */
  readonly leaseEndMonoMs: number | null;
  /** The group's `stop`, as the leader last gave it; null: no leader was heard yet. Unit: ms. */
  readonly stopMs: number | null;
  /** The leader has said that this host will not serve under any epoch that it has had. */
  readonly isOver: boolean;
  /** The leader has let this host bypass its gate. */
  readonly isBypassed: boolean;
  /** This host has seen no epoch of the group. */
  readonly isBeforeEpoch: boolean;
  /** The site has been promoted. */
  readonly mayServe: boolean;
  /** The order to promote, once its hook has succeeded. */
  readonly promotion: OrderOutcome | undefined;
}

const PAST = Number.NEGATIVE_INFINITY;

export class Services {
  readonly #group: string;
  readonly #context: AgentContext;
  /** The longest that they take to stop. */
  readonly #needMs: number;
  /** `unknown`: any of them may be running. */
  #stage: "unknown" | "starting" | "started" | "stopping" | "stopped" = "unknown";
  #untilMonoMs: number;
  /** The deadline that was replaced since the last tick. A paused process may have replaced it too late. */
  #replacedMonoMs = Number.POSITIVE_INFINITY;
  /** The latest start or stop. */
  #op = 0;
  /** The attempt to promote for which they were last started. */
  #attempt = "";
  #failure: {
    readonly verb: "start" | "stop";
    readonly text: string;
    readonly atMonoMs: number;
  } | null = null;
  /** Why they must not be started here. */
  #fault: HostFault | null = null;
  #wasBypassed: boolean;

  /** `wasBypassed`: the disk says so, and the host may therefore have started them at boot. */
  constructor(
    group: string,
    needMs: number,
    { untilMonoMs, wasBypassed }: { readonly untilMonoMs: number; readonly wasBypassed: boolean },
    context: AgentContext,
  ) {
    this.#wasBypassed = wasBypassed;
    this.#group = group;
    this.#needMs = needMs;
    this.#untilMonoMs = untilMonoMs;
    this.#context = context;
  }

  get isStarted(): boolean {
    return this.#stage === "started";
  }

  get isStopped(): boolean {
    return this.#stage === "stopped";
  }

  get isBusy(): boolean {
    return this.#stage === "starting" || this.#stage === "stopping";
  }

  /** The host would let a hook start them. */
  get mayRun(): boolean {
    return this.#untilMonoMs > PAST;
  }

  /** They have never had a lease, and are left alone: they were found running, or the group only observes. */
  get isOpenEnded(): boolean {
    return this.#untilMonoMs === Number.POSITIVE_INFINITY;
  }

  /** They should be running, and could not be started. */
  get trouble(): string | null {
    return this.#failure?.verb === "start" ? this.#failure.text : null;
  }

  get faults(): readonly HostFault[] {
    const fault = this.#fault;
    const failure = this.#failure;
    const stuck =
      failure?.verb === "stop" ? [{ code: "stop_failed", message: failure.text, blocks: false }] : [];
    return fault === null ? stuck : [fault, ...stuck];
  }

  /** `isFound`: the host has found something that serves the group without a lease. */
  claim(isFound: boolean): Pick<AgentGroupReport, "running" | "stopFailure"> {
    if (this.isStopped || (this.isOpenEnded && !isFound)) return { running: false };
    return { running: true, ...(this.#failure?.verb === "stop" ? { stopFailure: this.#failure.text } : {}) };
  }

  /** The outcome of the whole promotion, of which the hook was the first part; none until the start has ended. */
  outcomesOf({ key, outcome }: OrderOutcome): readonly OrderOutcome[] {
    if (this.isStarted)
      return [{ key, outcome: { ...outcome, message: `${outcome.message}; its services run` } }];
    const message = this.#stage === "starting" ? null : this.trouble;
    if (message === null) return [];
    return [{ key, outcome: { ...outcome, kind: "failed", code: "start_failed", message, retriable: true } }];
  }

  /** If the host may have stopped them unnoticed, they are started again. */
  onTick(monoMs: number, hasSlept: boolean): void {
    const hasBegun = this.#stage === "starting" || this.isStarted;
    if (hasBegun && (hasSlept || monoMs >= this.#replacedMonoMs)) this.#stage = "unknown";
    this.#replacedMonoMs = Number.POSITIVE_INFINITY;
  }

  onPerformed(op: number, failure: string | null, monoMs: number): void {
    if (op !== this.#op) return;
    if (this.#stage === "starting") this.#end("start", failure, monoMs);
    else if (this.#stage === "stopping") this.#end("stop", failure, monoMs);
  }

  /** Does what is due after every input. */
  update(monoMs: number, state: LeaseState): void {
    const { leaseEndMonoMs, stopMs, isOver, isBypassed, mayServe, promotion } = state;
    const hasBypassEnded = this.#wasBypassed && !isBypassed;
    this.#wasBypassed = isBypassed;
    this.#fault = stopMs === null ? null : shortStopFault(this.#needMs, stopMs);
    if (this.#stage === "stopping") return;
    if (this.mayRun && (isOver || monoMs >= this.#untilMonoMs)) return this.#stop();
    if (leaseEndMonoMs === null) {
      if (isBypassed && state.isBeforeEpoch) return this.#setDeadline(Number.POSITIVE_INFINITY);
      if (hasBypassEnded && this.isOpenEnded) return this.#stop();
      if (!this.mayRun && !this.isStopped && this.#mayRepeat("stop", monoMs)) this.#stop();
      return;
    }
    this.#setDeadline(leaseEndMonoMs + Math.max(0, (stopMs ?? 0) - this.#needMs));
    const attempt =
      promotion === undefined ? this.#attempt : `${promotion.key.epoch} ${promotion.key.attempt}`;
    const isDue =
      this.#stage === "unknown" && (mayServe || promotion !== undefined) && this.#mayRepeat("start", monoMs);
    if (isDue || attempt !== this.#attempt) this.#start();
    this.#attempt = attempt;
  }

  #mayRepeat(verb: "start" | "stop", monoMs: number): boolean {
    return this.#failure?.verb !== verb || monoMs - this.#failure.atMonoMs >= SERVICES_RETRY_MS;
  }

  #setDeadline(untilMonoMs: number): void {
    if (untilMonoMs === this.#untilMonoMs) return;
    if (this.mayRun) this.#replacedMonoMs = Math.min(this.#replacedMonoMs, this.#untilMonoMs);
    else {
      this.#stage = "unknown";
      this.#failure = null;
    }
    this.#untilMonoMs = untilMonoMs;
    this.#context.emit({ kind: "deadline", group: this.#group, untilMonoMs });
  }

  #start(): void {
    this.#stage = "starting";
    this.#op = this.#context.nextOp();
    this.#context.emit({
      kind: "start",
      op: this.#op,
      group: this.#group,
      refusal: this.#fault?.message ?? null,
    });
  }

  #stop(): void {
    if (this.#failure?.verb === "start") this.#failure = null;
    this.#stage = "stopping";
    this.#untilMonoMs = PAST;
    this.#op = this.#context.nextOp();
    this.#context.emit({ kind: "stop", op: this.#op, group: this.#group });
  }

  #end(verb: "start" | "stop", failure: string | null, atMonoMs: number): void {
    const group = this.#group;
    const context = this.#context;
    const text = failure === null ? null : cutFaultText(failure);
    if (text === null) context.publish({ kind: "services", group, areRunning: verb === "start" });
    else if (text !== this.#failure?.text)
      context.warn(verb === "start" ? "start_failed" : "stop_failed", `${group}: ${text}`);
    this.#failure = text === null ? null : { verb, text, atMonoMs };
    this.#stage = text !== null ? "unknown" : verb === "start" ? "started" : "stopped";
    context.isReportDue = true;
  }
}
