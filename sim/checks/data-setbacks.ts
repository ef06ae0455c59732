/**
 * What may be lost when a directory is restored, or an impostor confirms writes (docs/internals/protocol.md, C8 and
 * C9): what a crash can take, up to `loss`, and the window of writes that the witnesses could not know of.
 */
import type { Reached } from "../../src/core/model/database/data.js";
import { WRITE_BYTES, type Write } from "../hosts/database.js";

/** The age of a reading when its report is sent. Unit: ms. */
const READ_MS = 500;

export function isRecorded({ timeline, number, begin }: Write, recorded: Reached | undefined): boolean {
  const branch = recorded?.branches.find(({ id }) => id === timeline);
  return (branch?.length ?? 0) > (number - begin) * WRITE_BYTES;
}

export class SetbackWindow {
  #term = 0;
  #termSinceMs = 0;
  /** The present leader has heard of every write before this time. */
  #heardToMs = 0;

  /** A new leader may have restarted, or have been cut off, and then has only the log. */
  onTerm(term: number, nowMs: number): void {
    if (term <= this.#term) return;
    [this.#term, this.#termSinceMs, this.#heardToMs] = [term, nowMs, 0];
  }

  onNewSource(): void {
    this.#heardToMs = 0;
  }

  /** The leader has granted a lease, for a report that was sent at `askedAtMs` or later. */
  onHeard(askedAtMs: number): void {
    if (askedAtMs > this.#termSinceMs) this.#heardToMs = askedAtMs - READ_MS;
  }

  /** Whether the witnesses knew that one of the lost writes was on disk. */
  hasDurable(lost: readonly Write[], recorded: Reached | undefined, bufferMs: number): boolean {
    const onDisk =
      recorded && (bufferMs === 0 ? recorded : { ...recorded, branches: recorded.durable ?? [] });
    return lost.some((write) => write.atMs + bufferMs < this.#heardToMs || isRecorded(write, onDisk));
  }

  /** The size of those lost writes that are outside the window. */
  bytesOutside(lost: readonly Write[], recorded: Reached | undefined): number {
    return (
      WRITE_BYTES * lost.filter((write) => write.atMs < this.#heardToMs || isRecorded(write, recorded)).length
    );
  }
}
