/**
 * How many probes one tick may start. Probes share a thread with votes and leases, so they never all begin at once: not
 * after a start, a stall or a failure elsewhere. A tick that comes late shows that the machine has too much to do, and
 * halves the number; each punctual one raises it again. Probes that wait make a failure known later, never a false one.
 */

/** About a third of a thread's time, unless the document asks for more all the time. Unit: probes a ms. */
const BURST_RATE = 0.75;
/** So few hold up nothing, however late the tick is. */
const ALWAYS = 32;
/** So much more than the document asks for, so that a backlog ends. */
const HEADROOM = 1.25;
/** A tick is late after so many times its length. */
const LATE = 1.5;
/** The pace moves between one of so many steps and all of them. */
const STEPS = 8;

export class ProbePace {
  readonly #tickMs: number;
  #most = 0;
  #steps = STEPS;
  #tickedAtMs: number | null = null;

  constructor(tickMs: number) {
    this.#tickMs = tickMs;
  }

  /** The document asks for one probe in each of these intervals. Unit: ms. */
  configure(intervalsMs: readonly number[]): void {
    const rate = intervalsMs.reduce((sum, intervalMs) => sum + 1 / intervalMs, 0);
    this.#most = this.#tickMs * Math.max(BURST_RATE, HEADROOM * rate);
  }

  /** How many probes the tick at `nowMs` may start. */
  onTick(nowMs: number): number {
    const isLate = nowMs - (this.#tickedAtMs ?? nowMs) > LATE * this.#tickMs;
    this.#tickedAtMs = nowMs;
    this.#steps = isLate ? Math.max(1, this.#steps / 2) : Math.min(STEPS, this.#steps + 1);
    return Math.max(ALWAYS, Math.ceil((this.#most * this.#steps) / STEPS));
  }
}
