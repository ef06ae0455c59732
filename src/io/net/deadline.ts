/**
 * A point in monotonic time by which something must be finished.
 *
 * Connecting, sending, waiting and trying the next server all draw on the same deadline, so a caller's `timeoutMs`
 * means what it says.
 */
export class Deadline {
  readonly #at: number;

  private constructor(at: number) {
    this.#at = at;
  }

  /** The deadline `timeoutMs` from now. */
  static in(timeoutMs: number): Deadline {
    return new Deadline(performance.now() + timeoutMs);
  }

  /** Milliseconds left, never negative. */
  get leftMs(): number {
    return Math.max(0, this.#at - performance.now());
  }

  /** The earlier of this deadline and `timeoutMs` from now. */
  within(timeoutMs: number): Deadline {
    return new Deadline(Math.min(this.#at, performance.now() + timeoutMs));
  }
}
