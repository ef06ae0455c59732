/**
 * gRPC's framing of messages on a stream: one byte that says whether it is compressed, four for the length, the rest.
 * We neither send nor accept compressed messages: ours are small, and compressed data can expand to any size.
 */

const PREFIX = 5;

/** The message in wire format. */
export function frameMessage(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(PREFIX + message.length);
  framed[0] = 0;
  framed.writeUInt32BE(message.length, 1);
  framed.set(message, PREFIX);
  return framed;
}

/** Why a stream cannot be read any further. */
export type FrameError = "compressed" | "too_large";

/**
 * Reassembles messages from the chunks in which they arrive. Invariant: the memory kept for an incomplete message is
 * that message's size, at most `limit`, however small the chunks are.
 */
export class MessageReader {
  /** The first thing that was wrong; nothing is read after it. */
  error: FrameError | null = null;
  /** The largest message accepted; may be changed between messages. Unit: bytes. */
  limit: number;
  /** The message that has begun to arrive, or the prefix of one, and how much of it is here. */
  #begun: Buffer | null = null;
  #begunBytes = 0;

  constructor(limit: number) {
    this.limit = limit;
  }

  /** Consumes a chunk and calls `take` for each completed message, which may be a view of the chunk. */
  read(piece: Buffer, take: (message: Buffer) => void): void {
    let at = 0;
    while (this.error === null && at < piece.length) {
      const left = piece.length - at;
      if (this.#begun === null && left >= PREFIX) {
        const length = this.#lengthAt(piece, at);
        if (length === null) return;
        if (left >= PREFIX + length) {
          take(piece.subarray(at + PREFIX, at + PREFIX + length));
          at += PREFIX + length;
          continue;
        }
      }
      at = this.#keep(piece, at, take);
    }
  }

  /** Appends to the incomplete message; returns the offset up to which the chunk was consumed. */
  #keep(piece: Buffer, from: number, take: (message: Buffer) => void): number {
    this.#begun ??= Buffer.allocUnsafeSlow(PREFIX);
    const at = from + piece.copy(this.#begun, this.#begunBytes, from);
    this.#begunBytes += at - from;
    if (this.#begunBytes < this.#begun.length) return at;
    const begun = this.#begun;
    if (begun.length === PREFIX) {
      const length = this.#lengthAt(begun, 0);
      if (length === null) return at;
      if (length > 0) {
        this.#begun = Buffer.allocUnsafeSlow(PREFIX + length);
        begun.copy(this.#begun);
        return at;
      }
    }
    this.#begun = null;
    this.#begunBytes = 0;
    take(begun.subarray(PREFIX));
    return at;
  }

  /** The length in a prefix; null when the prefix is invalid. */
  #lengthAt(bytes: Buffer, at: number): number | null {
    const length = bytes.readUInt32BE(at + 1);
    if (bytes[at] !== 0) this.error = "compressed";
    else if (length > this.limit) this.error = "too_large";
    return this.error === null ? length : null;
  }
}
