/** A rate limit for the transport's log: a message that repeats is logged once a minute, with a count. */
import type { StructuredLog } from "../../io/log/levels.js";

const QUIET_MS = 60_000;

/** Logs each key at most once a minute. Memory is bounded: keys are reasons and peers, never unauthenticated input. */
export class RateLimitedLog {
  readonly #log: StructuredLog;
  readonly #nowMs: () => number;
  readonly #last = new Map<string, { atMs: number; held: number }>();

  constructor(log: StructuredLog, nowMs: () => number) {
    this.#log = log;
    this.#nowMs = nowMs;
  }

  /** Warns unless `key` was logged within the last minute; the next line reports how many were suppressed. */
  warn(key: string, fields: object, message: string): void {
    const nowMs = this.#nowMs();
    const before = this.#last.get(key);
    if (before !== undefined && nowMs - before.atMs < QUIET_MS) {
      before.held += 1;
      return;
    }
    this.#last.set(key, { atMs: nowMs, held: 0 });
    this.#log.warn(before === undefined ? fields : { ...fields, repeated: before.held }, message);
  }
}
