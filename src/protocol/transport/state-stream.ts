/**
 * Converts a state to and from a sequence of chunks, incrementally, so that neither side holds the whole encoding or
 * blocks for long.
 *
 * The byte stream consists of the state's parts (core/model/log/snapshot.ts), each prefixed with its length. Equal
 * states give equal streams, so a transfer can resume midway by encoding again from the start. Each chunk has a
 * checksum (CRC-32C), and the last chunk carries a digest (SHA-256) of the whole stream.
 */
import { createHash } from "node:crypto";
import { crc32c } from "../../core/base/crc32c.js";
import { encodeState, StateDecoder } from "../../core/model/log/snapshot.js";
import type { State } from "../../core/model/state.js";
import type { SnapshotChunk } from "./wire/snapshot.js";

/** The length before each part. Unit: bytes. */
const PREFIX = 4;

/** A chunk without its transfer number, which the caller adds. */
export type StateChunk = Omit<SnapshotChunk, "transfer">;

/** Makes the chunks of one state, in order. */
export class StateWriter {
  readonly #parts: Iterator<Uint8Array>;
  readonly #chunkBytes: number;
  readonly #hash = createHash("sha256");
  readonly #pending = new ByteQueue();
  #offset = 0;
  #hasParts = true;
  #isOver = false;

  constructor(state: State, chunkBytes: number) {
    this.#parts = encodeState(state);
    this.#chunkBytes = chunkBytes;
  }

  /** The offset of the next chunk; the total length once `ended`. */
  get position(): number {
    return this.#offset;
  }

  /** True when the last chunk was made. */
  get ended(): boolean {
    return this.#isOver;
  }

  /** The next chunk; null after the last one. */
  next(): StateChunk | null {
    if (this.#isOver) return null;
    // Buffering more than one chunk shows whether this chunk is the last.
    while (this.#hasParts && this.#pending.length <= this.#chunkBytes) this.#pull();
    const data = this.#pending.take(Math.min(this.#chunkBytes, this.#pending.length));
    this.#hash.update(data);
    this.#isOver = this.#pending.length === 0;
    const offset = this.#offset;
    this.#offset += data.length;
    const digest = this.#isOver ? new Uint8Array(this.#hash.digest()) : null;
    return { offset, data, checksum: crc32c(data), digest };
  }

  #pull(): void {
    const { value, done } = this.#parts.next();
    if (done === true) {
      this.#hasParts = false;
      return;
    }
    const prefix = Buffer.alloc(PREFIX);
    prefix.writeUInt32BE(value.length);
    this.#pending.push(prefix);
    this.#pending.push(value);
  }
}

/** Reads a sequence of chunks whose checksums have been verified. */
export class StateReader {
  readonly #decoder = new StateDecoder();
  readonly #hash = createHash("sha256");
  readonly #pending = new ByteQueue();
  #partBytes: number | null = null;
  #received = 0;

  /** Bytes that were read so far. */
  get position(): number {
    return this.#received;
  }

  /** Consumes the next bytes of the stream; returns an error message, or null. */
  push(data: Uint8Array): string | null {
    this.#hash.update(data);
    this.#received += data.length;
    this.#pending.push(data);
    for (;;) {
      if (this.#partBytes === null) {
        if (this.#pending.length < PREFIX) return null;
        this.#partBytes = Buffer.from(this.#pending.take(PREFIX)).readUInt32BE();
      }
      if (this.#pending.length < this.#partBytes) return null;
      const error = this.#decoder.push(this.#pending.take(this.#partBytes));
      if (error !== null) return error;
      this.#partBytes = null;
    }
  }

  /** SHA-256 of everything read. Call it once, at the end. */
  digest(): Uint8Array {
    return this.#hash.digest();
  }

  /** The state, after the last bytes. */
  finish(): State | { readonly error: string } {
    if (this.#partBytes !== null || this.#pending.length > 0)
      return { error: "the data ends in the middle of a part" };
    return this.#decoder.finish();
  }
}

/** A FIFO of bytes that can be read in any lengths. */
class ByteQueue {
  #items: Uint8Array[] = [];
  #bytes = 0;

  get length(): number {
    return this.#bytes;
  }

  push(bytes: Uint8Array): void {
    if (bytes.length > 0) this.#items.push(bytes);
    this.#bytes += bytes.length;
  }

  /** Removes the first `length` bytes, which must be available. */
  take(length: number): Uint8Array {
    const taken = new Uint8Array(length);
    let filled = 0;
    let whole = 0;
    for (const item of this.#items) {
      if (filled === length) break;
      const part = item.subarray(0, length - filled);
      taken.set(part, filled);
      filled += part.length;
      if (part.length < item.length) this.#items[whole] = item.subarray(part.length);
      else whole += 1;
    }
    this.#items.splice(0, whole);
    this.#bytes -= length;
    return taken;
  }
}
