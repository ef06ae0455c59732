/**
 * A log entry as bytes: one command or several, each in its envelope.
 *
 * JSON in UTF-8 after a format byte: readable in a dump, stable across releases. Decoding is total: anything unknown is
 * refused by name, and never partly applied.
 */
import { isCount } from "../../base/ids.js";
import { decodeUtf8, encodeUtf8 } from "../../base/utf8.js";
import type { Envelope } from "./command.js";
import { COMMAND_FIELDS } from "./command-shape.js";
import { type Release, THIS_RELEASE } from "./log-version.js";

/** First byte of an entry, before its text: one envelope follows, or a list of them. */
const FORMAT = { one: 1, many: 2 } as const;

/** The bytes of a log entry with one command. */
export function encodeEnvelope(envelope: Envelope): Uint8Array {
  return joinEnvelopes([envelopeText(envelope)]);
}

/** The text encoding of one command in an entry. */
export function envelopeText(envelope: Envelope): string {
  return JSON.stringify(envelope);
}

/**
 * The bytes of one log entry with the commands of all these texts, in order. Its size is at most the texts' UTF-8
 * length, plus one byte per text, plus two.
 */
export function joinEnvelopes(texts: readonly string[]): Uint8Array {
  const several = texts.length > 1;
  const list = several ? `[${texts.join()}]` : texts.join();
  return encodeUtf8(String.fromCharCode(several ? FORMAT.many : FORMAT.one) + list);
}

/**
 * The envelopes of a log entry, in the order in which they are applied; `{error}` says why it cannot be applied: no
 * release wrote it, or a newer one than `release`. An entry is applied whole or not at all.
 */
export function decodeEnvelopes(
  bytes: Uint8Array,
  release: Release = THIS_RELEASE,
): readonly Envelope[] | { readonly error: string } {
  const format = bytes[0];
  if (format !== FORMAT.one && format !== FORMAT.many) {
    const known = `${FORMAT.one} or ${FORMAT.many}`;
    return { error: `command format ${format ?? "none"} is not ${known}: written by a newer release?` };
  }
  const text = decodeUtf8(bytes.subarray(1));
  if (text === null) return { error: "command is not UTF-8" };
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return { error: "command is not JSON" };
  }
  const values: unknown = format === FORMAT.one ? [value] : value;
  if (!Array.isArray(values) || values.length === 0) return { error: "commands are not a list, or none" };
  for (const one of values) {
    const error = errorIn(one, release);
    if (error !== null) return { error: error };
  }
  return values as Envelope[];
}

/** Why `value` cannot be handed to `apply`, or null. */
function errorIn(value: unknown, release: Release): string | null {
  const envelope = value as Partial<Envelope> | null;
  if (
    envelope === null ||
    typeof envelope !== "object" ||
    !isCount(envelope.atMs) ||
    typeof envelope.wallMs !== "number" ||
    typeof envelope.leader !== "string" ||
    typeof envelope.command?.kind !== "string"
  ) {
    return "command lacks its stamp, leader or kind";
  }
  const isKnown =
    Object.hasOwn(COMMAND_FIELDS, envelope.command.kind) &&
    !(release.versionOf(envelope.command, release.logVersion) > release.logVersion);
  return isKnown ? null : `command ${envelope.command.kind} is of a newer release: install that one here too`;
}
