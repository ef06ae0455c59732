/**
 * An answer that costs the witness something, for any number of askers.
 *
 * Whoever asks while it is made gets the same one; the next is made after a pause of nine times what the last one cost.
 * So questions take a tenth of the witness's time, however many there are, and a single asker never waits.
 */

/** The longest pause: a scraper gives up after some seconds. Unit: ms. */
const PAUSE_MAX_MS = 1000;

/** `make`, called no more often than it can be afforded. */
export function throttled<T>(make: () => Promise<T>): () => Promise<T> {
  let next: Promise<T> | null = null;
  let freeAtMs = 0;

  async function run(): Promise<T> {
    const waitMs = freeAtMs - performance.now();
    if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs));
    const fromMs = performance.now();
    try {
      return await make();
    } finally {
      const untilMs = performance.now();
      freeAtMs = untilMs + Math.min(PAUSE_MAX_MS, 9 * (untilMs - fromMs));
      next = null;
    }
  }

  return () => {
    next ??= run();
    return next;
  };
}
