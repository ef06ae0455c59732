/** Keeps the newest reading of a group's source that a process has heard of, by whichever path. */
import type { DataSource, SourceReading } from "./data.js";

/** Ages leave out the time in transit, so they order two readings only if they differ by more than this. Unit: ms. */
const TRANSIT_MS = 10_000;

export class LastReading {
  #kept: { readonly reading: SourceReading; readonly atMonoMs: number } | null = null;
  /** When the source was last seen read-only, and for how long it had gone unread before. */
  #readOnly = { atMonoMs: Number.NEGATIVE_INFINITY, unreadMs: 0 };

  /** The newest reading of `source`, with its present age; undefined if there is none. */
  of(source: DataSource | undefined, monoMs: number): SourceReading | undefined {
    const kept = this.#kept;
    if (kept === null || kept.reading.epoch !== source?.epoch) return undefined;
    return { ...kept.reading, ageMs: Math.max(0, Math.round(monoMs - kept.atMonoMs)) };
  }

  hear(reading: SourceReading | undefined, source: DataSource | undefined, monoMs: number): void {
    if (reading === undefined || reading.epoch !== source?.epoch) return;
    const known = this.of(source, monoMs);
    if (known?.incarnation === reading.incarnation && known.seq === reading.seq)
      this.#widen(reading.unreadMs);
    else if (known === undefined || isNewer(reading, known)) {
      // A reading without a history must not erase the last known one.
      const { branches, durable } = reading.branches === undefined && known !== undefined ? known : reading;
      this.#kept = {
        reading: { ...reading, ...(branches && { branches }), ...(durable && { durable }) },
        atMonoMs: monoMs - reading.ageMs,
      };
    }
  }

  /**
   * Notes that the source was not writable. Without this, one unanswered reading during a restart would count all the
   * downtime as time spent writing.
   */
  onReadOnly(atMonoMs: number): void {
    this.#readOnly = { atMonoMs, unreadMs: this.#kept?.reading.unreadMs ?? 0 };
  }

  /** The source has a lease, and may be writing now. */
  onUnread(monoMs: number): void {
    const kept = this.#kept;
    const readOnly = this.#readOnly;
    if (kept === null) return;
    const sinceMonoMs = Math.max(kept.atMonoMs, readOnly.atMonoMs - readOnly.unreadMs);
    this.#widen(Math.round(monoMs - sinceMonoMs));
  }

  #widen(unreadMs: number): void {
    const kept = this.#kept;
    if (kept !== null && unreadMs > kept.reading.unreadMs)
      this.#kept = { ...kept, reading: { ...kept.reading, unreadMs } };
  }
}

function isNewer(one: SourceReading, other: SourceReading): boolean {
  if (one.incarnation === other.incarnation) return one.seq > other.seq;
  const isByAge = one.position === other.position || Math.abs(one.ageMs - other.ageMs) > TRANSIT_MS;
  return isByAge ? one.ageMs < other.ageMs : one.position > other.position;
}
