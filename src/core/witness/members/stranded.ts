/**
 * Notices a stranded witness: one that is cut off from the leader and has therefore missed a new configuration.
 *
 * Another witness still relays its views, but they do not count, because they answer the old checks. A failure that a
 * connected majority sees could then wait until the link is repaired. Only a leader sends the log, so the remedy is to
 * let the relaying witness lead.
 */
import type { WitnessId } from "../../base/ids.js";

/** The wait grows by this factor after each transfer, because no leader can help a witness that receives nothing. */
const BACKOFF_FACTOR = 4;

interface Wait {
  /** The configuration that the witness is stuck at. */
  readonly configVersion: number;
  durationMs: number;
  sinceMonoMs: number;
  heardAtMonoMs: number;
}

export class StrandedWitnesses {
  /** Kept across terms, so that two leaders do not hand over to each other at a steady pace. */
  readonly #waits = new Map<WitnessId, Wait>();
  readonly #viewTimeoutMs: number;

  constructor(viewTimeoutMs: number) {
    this.#viewTimeoutMs = viewTimeoutMs;
  }

  /** Notes an outdated view of a witness that does not answer the leader. Returns whether a transfer is due. */
  onView(witness: WitnessId, configVersion: number, monoMs: number): boolean {
    let wait = this.#waits.get(witness);
    if (wait?.configVersion !== configVersion) {
      wait = { configVersion, durationMs: this.#viewTimeoutMs, sinceMonoMs: monoMs, heardAtMonoMs: monoMs };
      this.#waits.set(witness, wait);
    }
    // A witness that has just come back may not have reconnected to the leader yet.
    if (monoMs - wait.heardAtMonoMs > this.#viewTimeoutMs) wait.sinceMonoMs = monoMs;
    wait.heardAtMonoMs = monoMs;
    return monoMs - wait.sinceMonoMs >= wait.durationMs;
  }

  /** A transfer has begun for the sake of this witness. */
  onTransfer(witness: WitnessId, monoMs: number): void {
    const wait = this.#waits.get(witness);
    if (wait === undefined) return;
    wait.sinceMonoMs = monoMs;
    wait.durationMs *= BACKOFF_FACTOR;
  }
}
