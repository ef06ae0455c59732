/**
 * Shares an expensive result between any number of callers.
 *
 * Callers that arrive while it is being computed share the result. The next computation starts after a pause of nine
 * times the last one's duration. Requests therefore take at most a tenth of the witness's time, and a lone caller never
 * waits.
 */

/** The longest pause: a scraper gives up after a few seconds. Unit: ms. */
const PAUSE_MAX_MS = 1000;

/** Wraps `make` so that it is called no more often than the witness can afford. */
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
