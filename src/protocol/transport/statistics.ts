/**
 * Round-trip times of one connection, and the fraction of frames that arrived late.
 *
 * TCP hides loss and shows it as delay. If an acknowledgement takes longer than the fastest by more than a
 * retransmission timeout (at least 200 ms on Linux), the frame or its acknowledgement was most likely lost once. If
 * each direction loses a fraction p, then 1 - (1 - p)^2 of frames are late; the estimate solves that for p. It is
 * reported to operators, and tells peer-link.ts when to duplicate small frames.
 */

/** `value`, but at least `min` and at most `max`. */
export function clamp(value: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, value));
}

/** Slack beyond the quickest round trip before one counts as late. Unit: ms. */
const LATE_MS = 150;
const WEIGHT = 1 / 64;

export class RoundTrips {
  #minMs: number | null = null;
  #smoothMs: number | null = null;
  #lateShare = 0;

  /** One acknowledged frame. */
  add(sampleMs: number): void {
    const late = this.#minMs !== null && sampleMs > this.#minMs + LATE_MS;
    this.#lateShare += ((late ? 1 : 0) - this.#lateShare) * WEIGHT;
    this.#smoothMs = this.#smoothMs === null ? sampleMs : this.#smoothMs + (sampleMs - this.#smoothMs) / 8;
    // The floor creeps up, so that it adapts to a slower path within a few hundred frames.
    this.#minMs =
      this.#minMs === null || sampleMs < this.#minMs
        ? sampleMs
        : this.#minMs + (sampleMs - this.#minMs) / 256;
  }

  /** A connection that had to be replaced: what it carried last was lost. */
  addLost(): void {
    this.#lateShare += (1 - this.#lateShare) * WEIGHT;
  }

  /** The minimum round trip, which slowly decays; null before the first sample. Unit: ms. */
  get floorMs(): number | null {
    return this.#minMs;
  }

  /** Smoothed round trip, including retransmission delays; null before the first sample. Unit: ms. */
  get rttMs(): number | null {
    return this.#smoothMs;
  }

  /** Estimated fraction of packets lost in each direction, 0 to 1. */
  get lossEstimate(): number {
    return 1 - Math.sqrt(1 - this.#lateShare);
  }
}

/** Statistics of the link to one peer. Ages and times are in ms. */
export interface PeerFigures {
  readonly peer: string;
  readonly connectionsUp: number;
  readonly rttMs: number | null;
  readonly lossEstimate: number;
  readonly lastHeardAgeMs: number | null;
  readonly sent: number;
  readonly received: number;
  readonly dropped: Readonly<Record<string, number>>;
}
