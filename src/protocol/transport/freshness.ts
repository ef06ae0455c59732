/**
 * Detects duplicate and stale frames.
 *
 * The same frame travels over several connections, and a stalled connection delivers its whole backlog when it
 * recovers. Raft tolerates both, but a view or heartbeat from before the outage says nothing about the present.
 *
 * Lateness is measured without a shared clock. `received - sent` is an unknown offset plus the transit time. Its
 * minimum on a connection, allowed to rise by the drift between two healthy clocks, serves as the offset; any excess is
 * time that the frame spent waiting. A clock jump (a suspended virtual machine) would make every frame late. The
 * receiver then ends the stream, and the next stream starts with a new offset.
 */

const WINDOW = 4096;
/** How much faster one clock may run than the other: stock chrony corrects a clock by running it 8.3 % off. */
const DRIFT = 0.1;

/** Remembers the last `WINDOW` sequence numbers of one sender incarnation. */
export class SeenWindow {
  readonly #ring = new Float64Array(WINDOW);
  #highest = 0;

  /** True when `admit` would refuse it. */
  knows(seq: number): boolean {
    return seq <= this.#highest - WINDOW || this.#ring[seq % WINDOW] === seq;
  }

  /** True the first time `seq` (from 1) is seen; false for duplicates and for numbers older than the window. */
  admit(seq: number): boolean {
    if (this.knows(seq)) return false;
    this.#ring[seq % WINDOW] = seq;
    this.#highest = Math.max(this.#highest, seq);
    return true;
  }
}

/** Measures how late the frames of one connection are. */
export class LatenessGauge {
  #floorMs = Number.POSITIVE_INFINITY;
  #floorAtMs = 0;

  /** A frame's delay beyond that of the fastest one. Both times are in ms, each on its own side's monotonic clock. */
  latenessMs(sentMs: number, receivedMs: number): number {
    const delayMs = receivedMs - sentMs;
    const risenMs = this.#floorMs + DRIFT * (receivedMs - this.#floorAtMs);
    if (delayMs <= risenMs) {
      this.#floorMs = delayMs;
      this.#floorAtMs = receivedMs;
      return 0;
    }
    return delayMs - risenMs;
  }
}
