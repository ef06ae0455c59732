/** Does long work in short slices: the next one begins when timers and sockets have had their turn. */
import type { Work } from "../core/base/work.js";
import { ADMIN_TURN_MS, READ_TURN_MAX_MS } from "./limits/tcp-ports.js";

/** Runs one slice by calling `work` with its length. `waitedMs`: how long other things have had the thread. */
type Pace = (waitedMs: number, work: (turnMs: number) => void) => void;

export class Slices {
  readonly #pace: Pace;
  /** Each runs one piece of its task, and returns whether the task has finished. */
  readonly #waiting: (() => boolean)[] = [];
  #isDue = false;

  constructor(pace: Pace) {
    this.#pace = pace;
  }

  /** Resolves with the work's result, or rejects with what it throws. Tasks take turns, piece by piece. */
  run<T>(work: Pick<Work<T>, "next">): Promise<T> {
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
    setImmediate(() => {
      this.#pace(performance.now() - sinceMs, (turnMs) => this.#slice(turnMs));
      this.#isDue = false;
      this.#schedule();
    });
  }

  #slice(turnMs: number): void {
    const fromMs = performance.now();
    do {
      const piece = this.#waiting.shift();
      if (piece === undefined) return;
      if (!piece()) this.#waiting.push(piece);
    } while (performance.now() - fromMs < turnMs);
  }
}

/**
 * For answers that grow with the configuration. They share one allowance, as they share one event loop. A busy witness
 * gives them as long as they have waited, or their callers would time out just when they need an answer.
 */
export const reads: Slices = new Slices((waitedMs, work) =>
  work(Math.min(READ_TURN_MAX_MS, Math.max(ADMIN_TURN_MS, waitedMs))),
);
