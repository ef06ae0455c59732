/**
 * Watches this witness's disk. A quiet cluster writes nothing to its log, so without a regular test a full or stalled
 * disk would first show during a failover.
 */
import { DISK_FAULT } from "../../model/status/readiness.js";
import type { WitnessContext } from "../witness-context.js";

/** Interval between warnings about an ongoing anomaly. */
const REPEAT_MS = 10_000;
/** As fractions of `preflightMs`: the disk is tested every 5 s, and a write that takes over 3 s is a fault. */
const SHARES = { every: 1 / 6, late: 1 / 10 };
const LATE = "does not finish writes in time: check the device";
const STARVED = "seems slow, but its host is short of CPU: reduce the load there first";

export class StorageWatch {
  readonly #context: WitnessContext;
  readonly #onFault: (message: string | null) => void;
  #isStalled = false;
  #fault: string | null = null;
  #checkDueAtMonoMs = Number.NEGATIVE_INFINITY;
  /** The age of the running test; null: none runs. In ticks, so that a paused process does not blame its disk. */
  #checkTicks: number | null = null;
  /** The last anomaly warning. */
  #anomaly: { readonly text: string; readonly atMonoMs: number } | null = null;

  /** `onFault` is called when the disk's fault changes; null: it has none any more. */
  constructor(context: WitnessContext, onFault: (message: string | null) => void) {
    this.#context = context;
    this.#onFault = onFault;
  }

  onTick(): void {
    this.#warnOfStall();
    if (this.#checkTicks !== null) this.#checkTicks++;
    else if (this.#context.monoMs >= this.#checkDueAtMonoMs) {
      this.#checkTicks = 0;
      this.#context.emit({ kind: "check_disk" });
    }
    if (this.#isLate) this.#setFault(this.#context.isShortOfCpu ? STARVED : LATE);
  }

  onChecked(fault: string | null): void {
    const { monoMs, preflightMs } = this.#context;
    // Only a test that ends in time clears a stall.
    if (!this.#isLate) this.#setFault(fault);
    this.#checkDueAtMonoMs = monoMs + SHARES.every * preflightMs;
    this.#checkTicks = null;
  }

  get #isLate(): boolean {
    const { raft, timings, preflightMs } = this.#context;
    const ticks = Math.max(this.#checkTicks ?? 0, raft.storageStalledTicks ?? 0);
    return ticks * timings.tickMs > SHARES.late * preflightMs;
  }

  #setFault(fault: string | null): void {
    if (fault === this.#fault) return;
    this.#fault = fault;
    const message = fault === null ? null : `the disk of ${this.#context.self} ${fault}`;
    if (message !== null) this.#context.warn(DISK_FAULT, message);
    this.#onFault(message);
  }

  /** A write that takes longer than an election: one warning when that begins and one when it ends. */
  #warnOfStall(): void {
    const ticks = this.#context.raft.storageStalledTicks;
    if ((ticks !== null) === this.#isStalled) return;
    this.#isStalled = ticks !== null;
    const ms = (ticks ?? 0) * this.#context.timings.tickMs;
    const message = this.#isStalled
      ? `the disk has not finished a write for ${ms} ms: this witness neither votes nor acknowledges, and does not lead`
      : "the disk writes again";
    this.#context.warn("disk_stalled", message);
  }

  /** Raft saw something that is impossible if every disk keeps what it confirmed. `count`: occurrences so far. */
  onAnomaly(anomaly: string, count: number): void {
    const { monoMs } = this.#context;
    const text = `${anomaly} (${count} so far)`;
    const last = this.#anomaly;
    if (last !== null && (last.text === text || monoMs - last.atMonoMs < REPEAT_MS)) return;
    this.#anomaly = { text, atMonoMs: monoMs };
    const remedy =
      "look for a data directory that was removed, restored or copied; what this witness shows may be wrong";
    this.#context.warn("log_anomaly", `${text}: ${remedy}`);
  }
}
