/**
 * Reassembles DNS messages from a TCP stream: two bytes of length, then the message (RFC 1035 section 4.2.2).
 *
 * Each message is copied once into its place, so that a peer which sends single bytes costs no more than one that
 * sends them together.
 */
export class Frames {
  readonly #bytesMax: number;
  #rest: Buffer = Buffer.alloc(0);
  /** The length, then the message: what is being filled, and how far. */
  #part: Buffer = Buffer.alloc(2);
  #filled = 0;
  #isLength = true;

  /** For a longer message `next` returns the first `bytesMax` bytes; the stream cannot be parsed after that. */
  constructor(bytesMax = 0xffff) {
    this.#bytesMax = bytesMax;
  }

  /** Adds received bytes; call `next` until it returns null. */
  add(chunk: Buffer): void {
    this.#rest = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
  }

  /** The next whole message, or null until more has arrived. */
  next(): Buffer | null {
    for (;;) {
      const taken = this.#rest.copy(this.#part, this.#filled);
      this.#rest = this.#rest.subarray(taken);
      this.#filled += taken;
      if (this.#filled < this.#part.length) return null;
      const whole = this.#part;
      const isMessage = !this.#isLength;
      const length = isMessage ? 2 : Math.min(whole.readUInt16BE(0), this.#bytesMax);
      this.#part = Buffer.allocUnsafe(length);
      this.#filled = 0;
      this.#isLength = isMessage;
      if (isMessage) return whole;
    }
  }
}

/** A message framed for TCP, in one piece: some servers do not expect the length to come alone (RFC 7766). */
export function frameOf(message: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(2 + message.length);
  frame.writeUInt16BE(message.length, 0);
  message.copy(frame, 2);
  return frame;
}
