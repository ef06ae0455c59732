/**
 * Shares the event loop between DNS queries and everything else that a witness does.
 *
 * Queries get a short time budget in each turn of the loop, regardless of their sender and number. The rest wait in
 * arrival order, and a client with more queries goes to the back of the queue.
 */

/** Does one piece of work; true: there is more of it. It must not throw. */
export type Work = () => boolean;

export class WorkQueue {
  readonly #turnMs: number;
  readonly #waiting: Work[] = [];
  #usedMs = 0;
  #isWorking = false;
  #isNextScheduled = false;

  /** `turnMs`: the time budget of one turn. The current piece of work is always finished. */
  constructor(turnMs: number) {
    this.#turnMs = turnMs;
  }

  /** How many pieces of work wait for a later turn. */
  get waiting(): number {
    return this.#waiting.length;
  }

  /** Runs the work immediately if this turn has time left and nothing is queued; otherwise later. */
  add(work: Work): void {
    this.#waiting.push(work);
    this.#run();
  }

  #run(): void {
    if (this.#isWorking) return;
    this.#isWorking = true;
    while (this.#usedMs < this.#turnMs) {
      const work = this.#waiting.shift();
      if (work === undefined) break;
      const startedAt = performance.now();
      if (work()) this.#waiting.push(work);
      this.#usedMs += performance.now() - startedAt;
    }
    this.#isWorking = false;
    if (this.#isNextScheduled) return;
    this.#isNextScheduled = true;
    setImmediate(() => {
      this.#isNextScheduled = false;
      this.#usedMs = 0;
      if (this.#waiting.length > 0) this.#run();
    });
  }
}
