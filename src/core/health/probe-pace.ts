/**
 * How many probes one tick may start. Probes share a thread with votes and leases, so they never all begin at once: not
 * after a start, a stall or a failure elsewhere. While the thread has little time to spare, each tick starts fewer;
 * when it has, more again. Probes that wait make a failure known later, never a false one.
 */

/** About a third of a thread's time, unless the document asks for more all the time. Unit: probes a ms. */
const BURST_RATE = 0.75;
/** So much more than the document asks for, so that a backlog ends. */
const HEADROOM = 1.25;
/** So few hold up nothing, however busy the thread is. */
const ALWAYS = 32;
/** A thread that works for a larger share of its time lets messages wait. */
const TOO_BUSY = 0.8;
/** What is left of the pace after a busy tick, and what share of the most is added after any other. */
const SLOWER = 0.75;
const FASTER = 1 / 16;

export class ProbePace {
  #most = ALWAYS;
  #allowed = Number.POSITIVE_INFINITY;

  /** The document asks for one probe in each of these intervals. Unit: ms. */
  configure(tickMs: number, intervalsMs: readonly number[]): void {
    const rate = intervalsMs.reduce((sum, intervalMs) => sum + 1 / intervalMs, 0);
    this.#most = tickMs * Math.max(BURST_RATE, HEADROOM * rate);
  }

  /** How many probes this tick may start. `busy`: for which share of the time since the last one the thread worked. */
  onTick(busy: number): number {
    const wanted = busy > TOO_BUSY ? SLOWER * this.#allowed : this.#allowed + FASTER * this.#most;
    this.#allowed = Math.max(ALWAYS, Math.min(this.#most, wanted));
    return Math.ceil(this.#allowed);
  }
}
