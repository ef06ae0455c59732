/**
 * Counts the fields of a frame before protobuf unpacks it.
 *
 * An empty nested message costs two bytes on the wire and a hundred times that as an object, so a frame of the allowed
 * size could still take a gigabyte. This walks the tags of a message and all nested messages (wire format:
 * protobuf.dev, "Encoding") without building anything. It checks only quantity, and leaves the values to the decoder.
 * But it must parse exactly like the decoder, which reads each field as the type in the proto file regardless of its
 * tag. Input in which the two types differ, or that is truncated, is therefore refused here.
 */
import protobuf, { type Type } from "protobufjs";
import { FRAME_FIELDS_MAX } from "../../io/limits/tcp-ports.js";
import { FRAME, type WireType } from "./wire/types.js";

/** A field's wire encoding. */
interface Field {
  /** 0: a varint, 1: eight bytes, 2: length-delimited, 5: four bytes. */
  readonly wire: number;
  /** A varint of which the decoder reads five bytes, or ten. */
  readonly isShort: boolean;
  /** A packed list of numbers, each of which becomes a value. */
  readonly isPacked: boolean;
  /** The fields of a nested message, by number; null for everything else. */
  readonly inner: Shape | null;
}

type Shape = readonly (Field | undefined)[];

const SHORT = ["int32", "uint32", "sint32", "bool"];
const WIRE: Readonly<Record<string, number>> = protobuf.types.basic;

const shapes = new Map<Type, Shape>();

function shapeOf(message: Type): Shape {
  const known = shapes.get(message);
  if (known !== undefined) return known;
  const shape: (Field | undefined)[] = [];
  shapes.set(message, shape);
  for (const { id, repeated, type, resolvedType } of message.fieldsArray) {
    const inner = resolvedType instanceof protobuf.Type ? shapeOf(resolvedType) : null;
    const wire = inner === null ? (WIRE[type] ?? 0) : 2;
    const isPacked = wire !== 2 && repeated;
    const isShort = SHORT.includes(type) || resolvedType instanceof protobuf.Enum;
    shape[id] = { wire: isPacked ? 2 : wire, isShort, isPacked, inner };
  }
  return shape;
}

/** True if the message has more than `FRAME_FIELDS_MAX` fields, including nested ones, or cannot be counted. */
export function hasTooManyFields(bytes: Uint8Array, type: WireType = FRAME): boolean {
  // A field takes at least two bytes, so nearly every legitimate frame skips the walk.
  return bytes.length > 2 * FRAME_FIELDS_MAX && !new Walk(bytes).isWithin(shapeOf(type.type), bytes.length);
}

class Walk {
  readonly #bytes: Uint8Array;
  #at = 0;
  #fieldsLeft = FRAME_FIELDS_MAX;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Counts the fields from here to `end`. */
  isWithin(shape: Shape, end: number): boolean {
    while (this.#at < end) {
      const tag = this.#varint();
      const field = shape[Math.floor(tag / 8)];
      const wire = tag & 7;
      if (--this.#fieldsLeft < 0 || tag < 8 || tag > 0xffff_ffff) return false;
      if (field !== undefined && field.wire !== wire) return false;
      if (wire === 0) {
        const from = this.#at;
        if (this.#varint(10) < 0) return false;
        const length = this.#at - from;
        if (field?.isShort === true && length > 5 && length < 10) return false;
      } else if (wire === 1) this.#at += 8;
      else if (wire === 5) this.#at += 4;
      else if (wire === 2) {
        const length = this.#varint();
        const next = this.#at + length;
        if (length < 0 || next > end) return false;
        if (field?.isPacked === true) this.#fieldsLeft -= length;
        if (field?.inner && !this.isWithin(field.inner, next)) return false;
        this.#at = next;
      } else return false;
    }
    return this.#at === end && this.#fieldsLeft >= 0;
  }

  /** The next varint; -1 if it is longer than `most` bytes. Tags and lengths take at most five. */
  #varint(most = 5): number {
    let value = 0;
    let unit = 1;
    for (let count = 0; count < most; count++) {
      // Reading past the end yields zeros; the caller detects the overrun.
      const byte = this.#bytes[this.#at++] ?? 0;
      value += (byte & 0x7f) * unit;
      if (byte < 0x80) return value;
      unit *= 128;
    }
    return -1;
  }
}
