/**
 * Codecs for the closed sets in responses, which later releases may extend.
 *
 * They accept unknown values when decoding, so a decoded value may lie outside its type. Requests and peer messages use
 * the strict codecs in protocol/protobuf/codec.ts.
 */
import type { RefusalCode } from "../../core/model/code.js";
import {
  type Cases,
  type Codec,
  enumName,
  type MessageCodec,
  string,
  union,
  wireObject,
} from "../protobuf/codec.js";
import { UNRECOGNIZED, unrecognizedValue } from "../protobuf/unrecognized.js";

/** The enum values that the codecs created here can send, for comparison with the proto file. */
export const ENUM_NAMES: Set<string> = new Set();

/** A proto enum whose names begin with `prefix`. */
export function openEnum<const T extends string>(values: readonly T[], prefix: string): Codec<T> {
  const toWire = new Map<unknown, string>(values.map((value) => [value, enumName(value, prefix)]));
  const fromWire = new Map<unknown, T>(values.map((value) => [enumName(value, prefix), value]));
  for (const name of toWire.values()) ENUM_NAMES.add(name);
  return {
    encode: (value) => toWire.get(value),
    decode: (wire) => fromWire.get(wire) ?? (unrecognizedValue(typeof wire === "number" ? wire : 0) as T),
  };
}

/** A set whose values are sent as strings. */
export function openText<T extends string>(): Codec<T> {
  return {
    encode: (value) => value,
    decode: (wire) => {
      const value = string.decode(wire);
      // Codes and roles are printed without escaping.
      return (/^[\w.-]{1,64}$/.test(value) ? value : UNRECOGNIZED) as T;
    },
  };
}

/** The messages of a stream, as the cases of a `oneof`. */
export function openUnion<T extends { readonly kind: string }>(
  oneof: string,
  cases: Cases<T>,
): MessageCodec<T> {
  const { encode, decode } = union<T>(oneof, cases);
  return {
    encode,
    decode: (wire) => (wireObject(wire)[oneof] === undefined ? ({ kind: UNRECOGNIZED } as T) : decode(wire)),
  };
}

/** Why a request is or would be refused. */
export const openRefusalCode: Codec<RefusalCode> = openText();
