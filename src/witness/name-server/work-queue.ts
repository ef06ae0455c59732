/**
 * Shares the event loop between questions and everything else that a witness does.
 *
 * Questions are worked on for a short while in each turn of the loop, whoever sent them and however many there are. The
 * rest waits in the order in which it came, and who has more to ask goes to the end of the line.
 */

/** Does one piece of work; true: there is more of it. It must not throw. */
export type Work = () => boolean;

export class WorkQueue {
  readonly #turnMs: number;
  readonly #waiting: Work[] = [];
  #usedMs = 0;
  #isWorking = false;
  #isNextAsked = false;

  /** `turnMs`: how long a turn may last before the others go on. The piece in hand is always finished. */
  constructor(turnMs: number) {
    this.#turnMs = turnMs;
  }

  /** How many pieces of work wait for a later turn. */
  get waiting(): number {
    return this.#waiting.length;
  }

  /** Does it at once where this turn has time left and nobody came before, else later. */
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
    if (this.#isNextAsked) return;
    this.#isNextAsked = true;
    setImmediate(() => {
      this.#isNextAsked = false;
      this.#usedMs = 0;
      if (this.#waiting.length > 0) this.#run();
    });
  }
}
