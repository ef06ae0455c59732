/**
 * Limits how many probes one tick may start. Probes share a thread with votes and leases, so they never all start at
 * once, not even after a start, a stall or a failure elsewhere. The limit falls while the thread is busy, and rises
 * again afterwards. Delaying probes can delay the detection of a failure, but never causes a false alarm.
 */

/** About a third of a thread's time; exceeded only if the configured steady rate needs more. Unit: probes per ms. */
const BURST_RATE = 0.75;
/** The factor by which the rate may exceed the configured one, so that a backlog clears. */
const HEADROOM = 1.25;
/** This many probes are always allowed: they delay nothing, however busy the thread is. */
const ALWAYS = 32;
/** Above this utilization, the thread delays messages. */
const TOO_BUSY = 0.8;
/** The factor applied to the limit after a busy tick, and the fraction of the maximum added after any other. */
const SLOWER = 0.75;
const FASTER = 1 / 16;

export class ProbePace {
  #most = ALWAYS;
  #allowed = Number.POSITIVE_INFINITY;

  /** The configuration requires one probe in each of these intervals. Unit: ms. */
  configure(tickMs: number, intervalsMs: readonly number[]): void {
    const rate = intervalsMs.reduce((sum, intervalMs) => sum + 1 / intervalMs, 0);
    this.#most = tickMs * Math.max(BURST_RATE, HEADROOM * rate);
  }

  /** How many probes this tick may start. `busy`: the thread's utilization since the last tick. */
  onTick(busy: number): number {
    const wanted = busy > TOO_BUSY ? SLOWER * this.#allowed : this.#allowed + FASTER * this.#most;
    this.#allowed = Math.max(ALWAYS, Math.min(this.#most, wanted));
    return Math.ceil(this.#allowed);
  }
}
