/**
 * Which values a client can read, and what it gets instead of the others.
 *
 * A client's vocabulary is the number of rows of `ADDED` that it knows. It sends that number with every call. Clients
 * that send none, such as those of 0.1.0 and 0.2.0, get only the values in first-values.ts.
 */
import type { Metadata } from "@grpc/grpc-js";
import type { Reader } from "../protobuf/codec.js";
import { FIRST_VALUES, type SetName } from "./first-values.js";

export interface AddedValue {
  readonly set: SetName;
  readonly value: string;
  /** An earlier value of the set, which older clients get instead. Null for a stream message: they do not get it. */
  readonly nearest: string | null;
}

/**
 * Every value that a set has gained, oldest first, such as `{ set: "AUDIT_KIND", value: "access", nearest: "note" }`.
 * Only append: clients count these rows.
 */
export const ADDED: readonly AddedValue[] = [{ set: "MODE", value: "observe", nearest: "hold" }];

/** Request metadata: a number, or "all". */
export const VOCABULARY_KEY = "pointsman-vocabulary";

/** The client that sent this metadata; undefined if it states no valid vocabulary. */
export function readerOf(metadata: Metadata): Reader | undefined {
  const stated = String(metadata.get(VOCABULARY_KEY)[0]);
  if (stated === "all") return { vocabulary: Number.POSITIVE_INFINITY };
  return /^\d{1,9}$/.test(stated) ? { vocabulary: Number(stated) } : undefined;
}

/** The value if the reader can read it, or else the nearest one that it can. Null: do not send the message. */
export function nearestValue(
  set: SetName,
  value: string,
  reader: Reader | undefined,
  added = ADDED,
): string | null {
  const { values, fallback } = FIRST_VALUES[set];
  if (values.has(value)) return value;
  const at = added.findIndex((row) => row.set === set && row.value === value);
  const row = added[at];
  // A client that states a vocabulary also passes unknown values through.
  if (row === undefined) return reader === undefined ? fallback : value;
  if (at < (reader?.vocabulary ?? 0)) return value;
  return row.nearest === null ? null : nearestValue(set, row.nearest, reader, added.slice(0, at));
}
