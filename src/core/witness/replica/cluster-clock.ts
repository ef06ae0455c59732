/**
 * Cluster time: the only time that the replicated state uses (docs/internals/decisions.md, "Cluster time").
 *
 * It is the timestamp of the last entry that this witness learnt plus the monotonic time since then. It survives leader
 * changes, is unaffected by changes to the wall clock, and never runs backwards: a leader issues
 * `max(last issued, estimate)`, and `apply` takes the maximum again.
 *
 * A leader does not rebase on its own entries: they come back one commit later, and each would set its clock back by
 * that delay.
 */
export class ClusterClock {
  #stampMs = 0;
  #learntAtMonoMs = 0;
  #issuedMs = 0;

  /** An entry with `stampMs` was learnt at `monoMs`; `own`: this witness issued it during its current leadership. */
  onEntry(stampMs: number, monoMs: number, own: boolean): void {
    if (own || stampMs < this.#stampMs) return;
    this.#stampMs = stampMs;
    this.#learntAtMonoMs = monoMs;
  }

  /** A takeover has replaced the log, whose time may have run ahead of the new one's. */
  restart(stampMs: number, monoMs: number): void {
    this.#stampMs = stampMs;
    this.#learntAtMonoMs = monoMs;
  }

  /** Cluster time at `monoMs`. Unit: whole ms. */
  now(monoMs: number): number {
    const estimate = this.#stampMs + Math.max(0, Math.floor(monoMs - this.#learntAtMonoMs));
    return Math.max(estimate, this.#issuedMs);
  }

  /**
   * Called when this witness loses leadership. Forgets timestamps that it issued but that were never committed.
   * Otherwise a first leader that had been up for months and immediately lost leadership would, once re-elected, move
   * cluster time forward by months and expire every wait.
   */
  onLeadLost(): void {
    this.#issuedMs = 0;
  }

  /** The timestamp for a new entry; never smaller than one issued before in this leadership. */
  issue(monoMs: number): number {
    this.#issuedMs = this.now(monoMs);
    return this.#issuedMs;
  }
}
