/**
 * The only loop between the core and the outside world: it passes inputs to the witness one at a time and performs the
 * effects in order. It contains no policy, and is kept short because it is the only part that the simulator does not
 * run.
 *
 * Invariants: the witness is never entered twice at once (what arrives meanwhile waits); a message in a
 * write's `release` leaves after that write is durable and never before; a failed write ends the process, and
 * nothing is sent after it.
 */

import { openWindows } from "../config/window.js";

import { Histogram } from "../core/base/histogram.js";
import type { LogIndex } from "../core/base/ids.js";
import {
  type AdminRequest,
  type AdminResponse,
  type ExerciseRequest,
  isWrite,
  refuse,
  type StatusFilter,
} from "../core/model/admin.js";
import type { AgentReply } from "../core/model/agents/agent.js";
import type { AlarmResult, DeliveryResult } from "../core/model/notify.js";
import type { Discovery, ProbeResult } from "../core/model/observation.js";
import type { AuditRecord, State, StepOutcome } from "../core/model/state.js";
import type { Fault } from "../core/model/status/readiness.js";
import { NO_GROUPS } from "../core/model/status/status-filter.js";
import type { Effect, Input, PublishedEvent } from "../core/witness/contract.js";
import type { Witness } from "../core/witness/witness.js";
import { everyBeat } from "../io/aligned-timers.js";
import { reads } from "../io/slices.js";
import { EXIT_SOFTWARE, EXIT_STORAGE } from "../runtime/failure.js";
import { watchCpu } from "../runtime/scheduler.js";
import { withCleanText } from "./outside-text.js";

/** What the effects need of the world. */
export interface World {
  persist(effect: Extract<Effect, { kind: "persist" }>): Promise<void>;
  /** In order with `persist`: later writes wait for it. */
  adopt(effect: Extract<Effect, { kind: "adopt" }>): Promise<void>;
  /** Resolves with the index up to which the log is gone. */
  compact(effect: Extract<Effect, { kind: "compact" }>): Promise<LogIndex>;
  /** Resolves with what is wrong with the disk, or null. */
  checkDisk(): Promise<string | null>;
  peers(effect: Extract<Effect, { kind: "peers" }>): void;
  send(effect: Extract<Effect, { kind: "send" }>): void;
  promptAgent(agent: string): void;
  /** `onClosed`: the target has ended the connection that was kept open afterwards. */
  probe(effect: Extract<Effect, { kind: "probe" }>, onClosed: () => void): Promise<ProbeResult>;
  look(effect: Extract<Effect, { kind: "look" }>): Promise<Discovery>;
  /** Null: no result yet; the core asks again. */
  preflight(effect: Extract<Effect, { kind: "preflight" }>): Promise<readonly Fault[] | null>;
  actuate(effect: Extract<Effect, { kind: "actuate" | "update_records" }>): Promise<StepOutcome>;
  cancel(effect: Extract<Effect, { kind: "cancel" }>): void;
  powerOff(effect: Extract<Effect, { kind: "power_off" }>): Promise<StepOutcome>;
  notify(
    effect: Extract<Effect, { kind: "notify" }>,
    statusOf: (filter: StatusFilter) => AdminResponse,
  ): Promise<DeliveryResult>;
  alarm(effect: Extract<Effect, { kind: "alarm" }>): Promise<AlarmResult>;
  /** Shuts the process down cleanly; called once. `thrown` is the error that caused it, if any. */
  halt(code: number, reason: string, thrown: unknown): void;
}

/** A listener for what the witness publishes. */
export type Listener = (event: PublishedEvent) => void;

/** Maximum number of inputs in one step, so that a flood does not delay the effects of the first. */
const BATCH_MAX = 512;

const LATE_SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

const STOPPING: AdminResponse = refuse("stopping", "this witness is stopping; ask another one");
const STOPPED_IN_WRITE: AdminResponse = refuse(
  "unknown_outcome",
  "this witness stopped before it answered; the request may have been decided: look at status and history",
);

/** A caller that is waiting for a response. */
interface Client {
  /** True for a write, which may have been committed even if no response arrived. */
  readonly mayBeDecided: boolean;
  readonly resolve: (response: AdminResponse) => void;
}

export class Runtime {
  /** How late the clock's timer fired, which is how long this process was paused or busy. Unit: seconds. */
  readonly lateness = new Histogram(LATE_SECONDS);
  readonly #witness: Witness;
  readonly #world: World;
  readonly #waiting: Input[] = [];
  readonly #clients = new Map<string, Client>();
  readonly #listeners = new Set<Listener>();
  readonly #agentListeners = new Set<(reply: AgentReply) => void>();
  readonly #requestPrefix: string;
  #requestCount = 0;
  #clock: { readonly tickMs: number; readonly monoMs: () => number; tickedAtMonoMs: number } | null = null;
  /** This thread's total idle time and recent utilization, as last measured. */
  #waited = { atMs: 0, idleMs: 0, busy: 0 };
  readonly #isShortOfCpu = watchCpu();
  #isStepping = false;
  #isLeader = false;
  /** The queued inputs will be processed at the end of this turn of the event loop. */
  #isRunDue = false;
  #isHalted = false;

  /** `requestPrefix` makes request ids unique across witnesses and their restarts. */
  constructor(witness: Witness, world: World, requestPrefix: string) {
    this.#witness = witness;
    this.#world = world;
    this.#requestPrefix = requestPrefix;
  }

  /**
   * Starts ticking; call it after posting `restored`. The returned function stops it. `monoMs`: this process's
   * monotonic clock, which keeps running while the machine is suspended.
   */
  startClock(tickMs: number, monoMs: () => number): () => void {
    this.#clock = { tickMs, monoMs, tickedAtMonoMs: Number.NEGATIVE_INFINITY };
    let beforeMs = monoMs();
    const tick = (): void => {
      const atMs = monoMs();
      this.lateness.observe(Math.max(0, atMs - beforeMs - tickMs) / 1000);
      beforeMs = atMs;
      this.#postTick(atMs);
    };
    tick();
    const stop = everyBeat(tickMs, tick);
    return () => {
      stop();
      this.#clock = null;
    };
  }

  /** Submits an input, which is processed immediately unless the witness is busy with another one. */
  post(input: Input): void {
    this.#waiting.push(input);
    this.#run();
  }

  /**
   * Submits a high-volume input, such as a message or a request. It is processed with the others from this turn of the
   * event loop once all sockets have been read, or before the next posted input. The writes of one turn therefore share
   * a log entry.
   */
  postSoon(input: Input): void {
    this.#waiting.push(input);
    if (this.#isRunDue) return;
    this.#isRunDue = true;
    setImmediate(() => {
      this.#isRunDue = false;
      this.#run();
    });
  }

  #run(): void {
    if (this.#isStepping) return;
    this.#isStepping = true;
    try {
      while (this.#waiting.length > 0 && !this.#isHalted) {
        const late = this.#waiting[0]?.kind === "tick" ? null : this.#lateTick();
        const inputs = this.#waiting.splice(0, BATCH_MAX).map(withCleanText);
        if (late !== null) inputs.unshift(late);
        for (const effect of this.#witness.step(...inputs)) this.#perform(effect);
      }
    } catch (thrown) {
      this.#halt(
        EXIT_SOFTWARE,
        "this witness found a bug in itself and stopped: restart it, and report this",
        thrown,
      );
    } finally {
      this.#isStepping = false;
    }
  }

  /** Asks the witness; resolves with its answer. An aborted signal means that nobody wants the answer any more. */
  request(request: AdminRequest | ExerciseRequest, signal: AbortSignal): Promise<AdminResponse> {
    if (request.kind === "status" && request.filter !== NO_GROUPS) return this.#report(request, signal);
    // The listeners close a moment after the witness; a request in between never reaches it.
    if (this.#isHalted) return Promise.resolve(STOPPING);
    const id = `${this.#requestPrefix}-${++this.#requestCount}`;
    return new Promise((resolve) => {
      const onAbort = (): void => {
        if (this.#clients.delete(id)) this.post({ kind: "abandoned", id });
      };
      signal.addEventListener("abort", onAbort, { once: true });
      this.#clients.set(id, {
        mayBeDecided: isWrite(request),
        resolve: (response) => {
          signal.removeEventListener("abort", onAbort);
          resolve(response);
        },
      });
      this.postSoon({ kind: "request", id, request });
    });
  }

  /**
   * Evaluating every group would make a step too long. So the step only confirms the read, and the report is made
   * afterwards, in slices, from a state that is at least as new.
   */
  async #report(
    request: Extract<AdminRequest, { kind: "status" }>,
    signal: AbortSignal,
  ): Promise<AdminResponse> {
    const confirmed = await this.request({ ...request, filter: NO_GROUPS }, signal);
    if (confirmed.kind !== "status") return confirmed;
    const work = this.#witness.statusInPieces(request.filter);
    return await reads.run({
      next: () => (this.#isHalted || signal.aborted ? { done: true, value: STOPPING } : work.next()),
    });
  }

  /** What a request for this witness's own status would answer, without waiting for a step. */
  status(filter: StatusFilter): AdminResponse {
    return this.#isHalted ? STOPPING : this.#witness.status(filter);
  }

  /** The audit records that the state keeps, oldest first. */
  history(): readonly AuditRecord[] {
    return this.#witness.state.history;
  }

  /** Until then there is no state to read. */
  get hasStarted(): boolean {
    return this.#clock !== null;
  }

  /** The replicated state as it is applied here. */
  state(): State {
    return this.#witness.state;
  }

  /** Whether this witness leads, according to the last role that the core published. */
  get isLeader(): boolean {
    return this.#isLeader;
  }

  /** Calls `listener` with every published event until the returned function is called. */
  subscribe(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Calls `listener` with every reply to an agent until the returned function is called. */
  onAgentReply(listener: (reply: AgentReply) => void): () => void {
    this.#agentListeners.add(listener);
    return () => void this.#agentListeners.delete(listener);
  }

  /** The tick goes ahead of what is waiting, which may have been read long after the last one. */
  #postTick(monoMs: number): void {
    this.#waiting.unshift(this.#tick(monoMs));
    this.#run();
  }

  #wakeAt(atMonoMs: number): void {
    const onTimer = (): void => {
      const clock = this.#clock;
      if (clock === null || clock.tickedAtMonoMs >= atMonoMs) return;
      // A timer may fire a moment early.
      if (clock.monoMs() < atMonoMs) this.#wakeAt(atMonoMs);
      else this.#postTick(clock.monoMs());
    };
    if (this.#clock !== null) setTimeout(onTimer, Math.max(1, atMonoMs - this.#clock.monoMs())).unref();
  }

  #tick(monoMs: number): Input {
    if (this.#clock !== null) this.#clock.tickedAtMonoMs = monoMs;
    const [before, atMs, idleMs] = [this.#waited, performance.now(), performance.nodeTiming.idleTime];
    const spanMs = atMs - before.atMs;
    // The moment between two close ticks says nothing about the load.
    if (spanMs >= (this.#clock?.tickMs ?? 0) / 2)
      this.#waited = { atMs, idleMs, busy: 1 - Math.min(1, (idleMs - before.idleMs) / Math.max(1, spanMs)) };
    const { busy } = this.#waited;
    const wallMs = Date.now();
    const { config } = this.#witness;
    const open = config === null ? [] : openWindows(config, wallMs);
    const windows = open.length === 0 ? {} : { openWindows: open };
    const isShortOfCpu = this.#isShortOfCpu(monoMs);
    return { kind: "tick", monoMs, awakeMs: Math.floor(atMs), wallMs, busy, isShortOfCpu, ...windows };
  }

  /**
   * After this process was paused, sockets may be read before the timer fires, but the witness must learn the time
   * first.
   */
  #lateTick(): Input | null {
    if (this.#clock === null) return null;
    const { tickMs, tickedAtMonoMs } = this.#clock;
    const monoMs = this.#clock.monoMs();
    return monoMs - tickedAtMonoMs >= tickMs ? this.#tick(monoMs) : null;
  }

  #perform(effect: Effect): void {
    switch (effect.kind) {
      case "persist":
        void this.#persist(effect);
        return;
      case "adopt":
        void this.#world.adopt(effect).catch((thrown: unknown) => this.#diskFailed(thrown));
        return;
      case "compact":
        void this.#world.compact(effect).then(
          (base) => this.post({ kind: "compacted", base }),
          (thrown: unknown) => this.#diskFailed(thrown),
        );
        return;
      case "check_disk":
        void this.#world.checkDisk().then((fault) => this.post({ kind: "disk_checked", fault }));
        return;
      case "peers":
        return this.#world.peers(effect);
      case "send":
        return this.#world.send(effect);
      case "probe": {
        const { target, probe } = effect;
        void this.#world
          .probe(effect, () => this.postSoon({ kind: "probe_closed", target }))
          .then((result) => this.post({ kind: "probed", target, probe, result }));
        return;
      }
      case "look":
        void this.#world.look(effect).then((look) => this.post({ kind: "looked", look }));
        return;
      case "preflight": {
        const { group, epoch, configVersion } = effect;
        void this.#world.preflight(effect).then((faults) => {
          if (faults === null) return;
          this.postSoon({ kind: "preflighted", result: { group: group.id, epoch, configVersion, faults } });
        });
        return;
      }
      case "actuate":
      case "update_records":
        void this.#world
          .actuate(effect)
          .then((outcome) => this.post({ kind: "actuated", key: effect.key, outcome }));
        return;
      case "cancel":
        return this.#world.cancel(effect);
      case "power_off":
        void this.#world
          .powerOff(effect)
          .then((outcome) => this.post({ kind: "powered_off", group: effect.group.id, outcome }));
        return;
      case "notify":
        void this.#world
          .notify(effect, (filter) => this.status(filter))
          .then((result) => this.post({ kind: "notified", result }));
        return;
      case "alarm":
        void this.#world
          .alarm(effect)
          .then((result) => this.post({ kind: "alarmed", alarm: effect.alarm, result }));
        return;
      case "reply": {
        const client = this.#clients.get(effect.id);
        this.#clients.delete(effect.id);
        return client?.resolve(effect.response);
      }
      case "agent_reply":
        for (const listener of this.#agentListeners) listener(effect.reply);
        return;
      case "wake":
        return this.#wakeAt(effect.atMonoMs);
      case "prompt_agent":
        return this.#world.promptAgent(effect.agent);
      case "publish":
        if (effect.event.kind === "role") this.#isLeader = effect.event.role === "leader";
        for (const listener of this.#listeners) listener(effect.event);
        return;
      case "halt":
        return this.#halt(effect.code, effect.reason, null);
    }
  }

  async #persist(effect: Extract<Effect, { kind: "persist" }>): Promise<void> {
    try {
      await this.#world.persist(effect);
    } catch (thrown) {
      return this.#diskFailed(thrown);
    }
    if (this.#isHalted) return;
    for (const { to, message } of effect.release)
      this.#world.send({ kind: "send", to, message, urgent: true });
    this.postSoon({ kind: "persisted", write: effect.write });
  }

  #diskFailed(thrown: unknown): void {
    this.#halt(
      EXIT_STORAGE,
      "the disk failed and nothing was acknowledged after that: check it, then start this witness again",
      thrown,
    );
  }

  #halt(code: number, reason: string, thrown: unknown): void {
    if (this.#isHalted) return;
    this.#isHalted = true;
    for (const [id, { mayBeDecided, resolve }] of this.#clients) {
      this.#clients.delete(id);
      resolve(mayBeDecided ? STOPPED_IN_WRITE : STOPPING);
    }
    this.#world.halt(code, reason, thrown);
  }
}
