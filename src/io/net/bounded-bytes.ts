/**
 * Collects incoming bytes up to a limit. They are copied into one buffer at once; otherwise a sender that writes single
 * bytes would cost us an object of a hundred bytes for each.
 */
export class BoundedBytes {
  readonly #max: number;
  #room = Buffer.alloc(0);
  #length = 0;

  /** `max`: unit: bytes. */
  constructor(max: number) {
    this.#max = max;
  }

  /** False when the limit is exceeded; the excess is dropped. */
  add(chunk: Buffer): boolean {
    const length = Math.min(this.#max, this.#length + chunk.length);
    if (length > this.#room.length) {
      const room = Buffer.allocUnsafe(Math.min(this.#max, Math.max(length, 2 * this.#room.length)));
      this.#room.copy(room, 0, 0, this.#length);
      this.#room = room;
    }
    // No more is copied than there is room for, up to the limit.
    const copied = chunk.copy(this.#room, this.#length, 0, length - this.#length);
    this.#length = length;
    return copied === chunk.length;
  }

  get bytes(): Buffer {
    return this.#room.subarray(0, this.#length);
  }
}
