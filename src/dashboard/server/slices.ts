/**
 * Does the part of the dashboard's work that stays in the main thread, in short slices: a slice ends after
 * `DASHBOARD_TURN_MS`, and the next begins when timers and sockets have had their turn.
 */
import type { Histogram } from "../../core/base/histogram.js";
import { DASHBOARD_RARE_TURN_MS, DASHBOARD_TURN_MS } from "../../io/limits/dashboard.js";
import { threadTimeMs } from "./thread-time.js";

/** A slice that has waited this long gets `DASHBOARD_RARE_TURN_MS`. Unit: ms. */
const LONG_WAIT_MS = 20;

/** Work that can be interrupted wherever it yields. */
export type Work<T> = Iterator<void, T, void>;

/** The length of each slice. Unit: seconds. */
export interface SliceTimes {
  /** Elapsed time. */
  readonly elapsed: Histogram;
  /** The thread's CPU time; empty where the system does not report it. */
  readonly cpu: Histogram;
}

export class Slices {
  readonly #times: SliceTimes;
  /** Each runs one piece of its task, and returns whether the task has finished. */
  readonly #waiting: (() => boolean)[] = [];
  #isDue = false;

  constructor(times: SliceTimes) {
    this.#times = times;
  }

  /** Resolves with the work's result, or rejects with what it throws. Tasks take turns, piece by piece. */
  run<T>(work: Work<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#waiting.push(() => {
        try {
          const step = work.next();
          if (step.done === true) resolve(step.value);
          return step.done === true;
        } catch (thrown) {
          reject(thrown);
          return true;
        }
      });
      this.#schedule();
    });
  }

  /** Like `run`, for work that is one short piece. */
  call<T>(piece: () => T): Promise<T> {
    return this.run({ next: () => ({ done: true, value: piece() }) });
  }

  #schedule(): void {
    if (this.#isDue || this.#waiting.length === 0) return;
    this.#isDue = true;
    const sinceMs = performance.now();
    setImmediate(() =>
      this.#slice(performance.now() - sinceMs < LONG_WAIT_MS ? DASHBOARD_TURN_MS : DASHBOARD_RARE_TURN_MS),
    );
  }

  #slice(turnMs: number): void {
    const cpuFromMs = threadTimeMs();
    const fromMs = performance.now();
    let tookMs = 0;
    while (tookMs < turnMs) {
      const piece = this.#waiting.shift();
      if (piece === undefined) break;
      if (!piece()) this.#waiting.push(piece);
      tookMs = performance.now() - fromMs;
    }
    this.#times.elapsed.observe(tookMs / 1000);
    if (cpuFromMs !== null) this.#times.cpu.observe(((threadTimeMs() ?? cpuFromMs) - cpuFromMs) / 1000);
    this.#isDue = false;
    this.#schedule();
  }
}
