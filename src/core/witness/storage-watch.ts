/** Warns about a stalled disk, and about log entries that a disk must have lost. */
import type { WitnessContext } from "./witness-context.js";

/** Interval between warnings about an ongoing anomaly. */
const REPEAT_MS = 10_000;

export class StorageWatch {
  private readonly context: WitnessContext;
  private isStalled = false;
  /** The last anomaly warning. */
  private anomaly: { readonly text: string; readonly atMonoMs: number } | null = null;

  constructor(context: WitnessContext) {
    this.context = context;
  }

  /** A write that takes longer than an election: one warning when that begins and one when it ends. */
  onTick(): void {
    const ticks = this.context.raft.storageStalledTicks;
    if ((ticks !== null) === this.isStalled) return;
    this.isStalled = ticks !== null;
    const ms = (ticks ?? 0) * this.context.timings.tickMs;
    const message = this.isStalled
      ? `the disk has not finished a write for ${ms} ms: this witness neither votes nor acknowledges, and does not lead`
      : "the disk writes again";
    this.context.warn("disk_stalled", message);
  }

  /** Raft saw something that is impossible if every disk keeps what it confirmed. `count`: occurrences so far. */
  onAnomaly(anomaly: string, count: number): void {
    const { monoMs } = this.context;
    const text = `${anomaly} (${count} so far)`;
    const last = this.anomaly;
    if (last !== null && (last.text === text || monoMs - last.atMonoMs < REPEAT_MS)) return;
    this.anomaly = { text, atMonoMs: monoMs };
    const remedy =
      "look for a data directory that was removed, restored or copied; what this witness shows may be wrong";
    this.context.warn("log_anomaly", `${text}: ${remedy}`);
  }
}
