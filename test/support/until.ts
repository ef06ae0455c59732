/**
 * Waiting in tests of real processes: ask until it holds, or fail with the words of what did not happen and
 * what was seen last.
 */
import { setTimeout as sleep } from "node:timers/promises";

const PAUSE_MS = { least: 50, most: 500 };
/** Between those limits, the pause is this share of the wait so far, so it lengthens a wait by no more than that. */
const PAUSE_SHARE = 0.05;

export interface UntilOptions {
  /** Default 90 s: far more than anything takes on a machine that is not overloaded. */
  readonly timeoutMs?: number;
  /**
   * A fixed pause, for a state that passes or a time that is measured. By default the pause grows if `look` returns a
   * promise, because asking another process loads the machine.
   */
  readonly everyMs?: number | undefined;
}

/**
 * Asks until `look` gives something other than false, null or undefined, and returns that. A look that throws
 * is asked again.
 */
export async function until<T>(
  what: string,
  look: () => Promise<T | false | null | undefined> | T | false | null | undefined,
  options: UntilOptions = {},
): Promise<T> {
  const { timeoutMs = 90_000, everyMs } = options;
  const startMs = performance.now();
  let mostMs = PAUSE_MS.least;
  let last: unknown;
  for (;;) {
    try {
      const pending = look();
      if (pending instanceof Promise) mostMs = PAUSE_MS.most;
      const seen = await pending;
      if (seen !== false && seen !== null && seen !== undefined) return seen;
      last = seen;
    } catch (error) {
      last = error;
    }
    const waitedMs = performance.now() - startMs;
    if (waitedMs > timeoutMs) {
      throw new Error(`within ${timeoutMs / 1000} s it did not happen: ${what} (last: ${String(last)})`);
    }
    await sleep(everyMs ?? Math.min(mostMs, Math.max(PAUSE_MS.least, PAUSE_SHARE * waitedMs)));
  }
}

/** Looks for so long, and throws at the first moment at which it does not hold. */
export async function always(
  what: string,
  forMs: number,
  holds: () => Promise<boolean>,
  everyMs = 100,
): Promise<void> {
  const endMs = performance.now() + forMs;
  while (performance.now() < endMs) {
    if (!(await holds())) throw new Error(`it should have stayed so: ${what}`);
    await sleep(everyMs);
  }
}
