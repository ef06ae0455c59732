/**
 * Codecs for the closed sets in responses, which later releases may extend.
 *
 * They encode the nearest value that the reader knows (vocabulary.ts) and accept unknown values when decoding, so a
 * decoded value may lie outside its type. Requests and peer messages use the strict codecs in
 * protocol/protobuf/codec.ts.
 */
import { REFUSAL_CODE_LIST } from "../../core/model/code.js";
import {
  type Cases,
  type Codec,
  enumName,
  type MessageCodec,
  type Reader,
  string,
  union,
  wireObject,
} from "../protobuf/codec.js";
import { UNRECOGNIZED, unrecognizedValue } from "../protobuf/unrecognized.js";
import type { SetName } from "./first-values.js";
import { nearestValue } from "./vocabulary.js";

/** The values that each codec created here can send, for comparison with what each release can read. */
export const OPEN_SETS: {
  readonly set: SetName;
  readonly values: readonly string[];
  /** For an enum, the prefix of its names in the proto file. */
  readonly prefix?: string;
}[] = [];

/** A proto enum whose names begin with `prefix`. */
export function openEnum<const T extends string>(
  values: readonly T[],
  set: SetName,
  prefix: string = set,
): Codec<T> {
  OPEN_SETS.push({ set, values, prefix });
  const toWire = new Map<unknown, string>(values.map((value) => [value, enumName(value, prefix)]));
  const fromWire = new Map<unknown, T>(values.map((value) => [enumName(value, prefix), value]));
  return {
    // A value that is not listed has no number, so no client can get it.
    encode: (value, reader) => toWire.get(nearestValue(set, value, toWire.has(value) ? reader : undefined)),
    decode: (wire) => fromWire.get(wire) ?? (unrecognizedValue(typeof wire === "number" ? wire : 0) as T),
  };
}

/** A set whose values are sent as strings. */
export function openText<const T extends string>(values: readonly T[], set: SetName) {
  OPEN_SETS.push({ set, values });
  return {
    encode: (value: T, reader?: Reader): T => nearestValue(set, value, reader) as T,
    decode: (wire: unknown): T => {
      const value = string.decode(wire);
      // Codes and roles are printed without escaping.
      return (/^[\w.-]{1,64}$/.test(value) ? value : UNRECOGNIZED) as T;
    },
  };
}

export interface StreamCodec<T> extends MessageCodec<T> {
  /** False: the reader does not know this kind of message, which must be left out. */
  readonly isReadable: (value: T, reader: Reader | undefined) => boolean;
}

/** The messages of a stream, as the cases of a `oneof`. */
export function openUnion<T extends { readonly kind: string }>(
  oneof: string,
  set: SetName,
  cases: Cases<T>,
): StreamCodec<T> {
  OPEN_SETS.push({ set, values: Object.keys(cases) });
  const { encode, decode } = union<T>(oneof, cases);
  return {
    encode,
    decode: (wire) => (wireObject(wire)[oneof] === undefined ? ({ kind: UNRECOGNIZED } as T) : decode(wire)),
    isReadable: ({ kind }, reader) => Object.hasOwn(cases, kind) && nearestValue(set, kind, reader) === kind,
  };
}

/** Why a request is or would be refused. */
export const openRefusalCode = openText(REFUSAL_CODE_LIST, "REFUSAL_CODE");
