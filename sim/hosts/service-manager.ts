/**
 * One group's services under a host's service manager (src/core/agent/contract.ts). It stops them at their deadline,
 * on the host's clock, even if the agent is frozen or dead.
 */
import type { Dice } from "../dice.js";
import type { Agenda } from "../world/agenda.js";
import type { MachineClock } from "../world/clock.js";

/** The longest that simulated services take to stop, unless the group's first `stop` is shorter. Unit: ms. */
export const SERVICES_STOP_MS = 600;
const START_MS = 300;
const POLL_MS = 10;
const PAST = Number.NEGATIVE_INFINITY;

type Done = (failure: string | null) => void;

interface Machine {
  readonly agenda: Agenda;
  readonly clock: MachineClock;
  readonly dice: Dice;
  isAsleep(): boolean;
  /** A service has begun to run. */
  changed(): void;
}

export class ServiceManager {
  /** The longest that a stop takes, on the host's clock. */
  readonly needMs: number;
  /** `partial`: a start is under way or has failed. `stuck`: a stop has failed. */
  state: "stopped" | "partial" | "started" | "stuck" = "stopped";
  /** The operations that fail at present. */
  readonly failing = new Set<"start" | "stop">();
  /** Resets the host when a stop has failed; null: it has no watchdog. */
  watchdog: (() => void) | null = null;
  hasFailedStart = false;
  /** They start at boot, unless the deadline forbids it. */
  isEnabled = false;
  boots = 0;
  readonly #machine: Machine;
  #untilUptimeMs = PAST;
  /** Who waits for the stop that is under way; null: none is. */
  #stopping: Done[] | null = null;
  /** Counts the agent's stops, each of which cancels the starts before it. */
  #cancels = 0;
  #writesSinceSleep = Number.POSITIVE_INFINITY;

  constructor(needMs: number, machine: Machine) {
    this.needMs = needMs;
    this.#machine = machine;
  }

  /** All of them run, and no stop has begun. */
  get isUp(): boolean {
    return this.state === "started" && this.#stopping === null;
  }

  /** The deadline may be from before a sleep. Even the first one written afterwards may have been decided before. */
  get hasSlept(): boolean {
    return this.#writesSinceSleep < 2;
  }

  /** Something runs, and neither a sleep nor a failed stop would excuse it for outlasting the lease. */
  get runsUnderLease(): boolean {
    return (this.state === "partial" || this.state === "started") && !this.hasSlept;
  }

  get runsWithoutLease(): boolean {
    return this.state !== "stopped" && this.#untilUptimeMs === Number.POSITIVE_INFINITY;
  }

  /** The deadline, as a new process reads it. */
  get untilMonoMs(): number {
    const { clock, agenda } = this.#machine;
    return clock.monoMs(agenda.nowMs) + Math.max(0, this.#leftMs);
  }

  setDeadline(untilMonoMs: number): void {
    const { clock, agenda } = this.#machine;
    this.#writesSinceSleep++;
    this.#untilUptimeMs = untilMonoMs + clock.uptimeMs(agenda.nowMs) - clock.monoMs(agenda.nowMs);
    this.#enforce(this.#untilUptimeMs);
  }

  start(refusal: string | null, done: Done): void {
    const cancels = this.#cancels;
    const end: Done = (failure) => {
      this.hasFailedStart = failure !== null;
      done(failure);
    };
    const begin = (): void => {
      if (cancels !== this.#cancels) return;
      if (this.#stopping !== null) return void this.#stopping.push(begin);
      if (this.isUp) return end(null);
      if (refusal !== null || this.#leftMs <= 0) return end(refusal ?? "this host has no lease");
      this.state = "partial";
      this.#machine.changed();
      this.#after(this.#machine.dice.spread(1, START_MS), () => {
        if (cancels !== this.#cancels) return;
        if (this.state === "partial" && !this.failing.has("start")) this.state = "started";
        end(this.isUp ? null : "the worker did not start");
      });
    };
    this.#after(this.#machine.dice.between(1, POLL_MS), begin);
  }

  stop(done: Done): void {
    this.#cancels++;
    this.#untilUptimeMs = PAST;
    this.hasFailedStart = false;
    this.#beginStop().push(done);
  }

  /** The host boots from a disk that says that the group's gate is bypassed. */
  bootBypassed(): void {
    if (!this.isEnabled) return;
    this.setDeadline(Number.POSITIVE_INFINITY);
    this.state = "started";
  }

  onSleep(): void {
    this.#writesSinceSleep = 0;
  }

  powerOff(): void {
    this.boots++;
    this.state = "stopped";
    this.#untilUptimeMs = PAST;
    this.#stopping = null;
  }

  get #leftMs(): number {
    return this.#untilUptimeMs - this.#machine.clock.uptimeMs(this.#machine.agenda.nowMs);
  }

  #enforce(untilUptimeMs: number): void {
    if (untilUptimeMs !== this.#untilUptimeMs || untilUptimeMs === Number.POSITIVE_INFINITY) return;
    if (this.#leftMs <= 0) this.#beginStop();
    else this.#after(this.#leftMs, () => this.#enforce(untilUptimeMs));
  }

  #beginStop(): Done[] {
    if (this.#stopping !== null) return this.#stopping;
    const { dice } = this.#machine;
    const waiting: Done[] = [];
    this.#stopping = waiting;
    const takesMs = dice.chance(0.5) ? this.needMs : dice.between(1, this.needMs);
    this.#after(this.state === "stopped" ? 1 : takesMs, () => {
      const isStuck = this.state !== "stopped" && this.failing.has("stop");
      if (isStuck && this.watchdog !== null) return this.watchdog();
      this.state = isStuck ? "stuck" : "stopped";
      this.#stopping = null;
      for (const done of waiting) done(isStuck ? "the disk is still mounted" : null);
    });
    return waiting;
  }

  /** After that time on the host's clock, once it is awake, unless it has lost power. */
  #after(ms: number, work: () => void): void {
    const { agenda, clock, isAsleep } = this.#machine;
    const { boots } = this;
    agenda.in(Math.max(1, Math.floor(ms / clock.rate)), () => {
      if (boots !== this.boots) return;
      if (isAsleep()) this.#after(POLL_MS, work);
      else work();
    });
  }
}
