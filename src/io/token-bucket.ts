/** Allows `perSecond` events a second, and up to `burst` at once after an idle period. */
export class TokenBucket {
  readonly #intervalMs: number;
  readonly #burst: number;
  /** When the bucket is full again. */
  #fullAtMs = Number.NEGATIVE_INFINITY;

  constructor({ perSecond, burst }: { readonly perSecond: number; readonly burst: number }) {
    this.#intervalMs = 1000 / perSecond;
    this.#burst = burst;
  }

  /** The time until the next event is allowed; 0 if it is allowed now. */
  waitMs(nowMs: number): number {
    return Math.max(0, this.#fullAtMs - nowMs - (this.#burst - 1) * this.#intervalMs);
  }

  /** Counts an event, if it is allowed. */
  take(nowMs: number): boolean {
    if (this.waitMs(nowMs) > 0) return false;
    this.#fullAtMs = Math.max(this.#fullAtMs, nowMs) + this.#intervalMs;
    return true;
  }
}
