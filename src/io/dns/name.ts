/**
 * Domain names: text, wire form, comparison (RFC 1035 section 3.1 and 4.1.4, RFC 4343).
 *
 * A name is held as text in one normal form: labels joined by dots, no trailing dot, "." for the root, a dot or
 * backslash inside a label escaped by a backslash, every byte outside printable ASCII as `\DDD`. The form is a
 * bijection with the wire bytes, so a query's spelling (its 0x20 case bits, bytes that are not UTF-8) comes back
 * exactly, and `a\.b` (one label) never equals `a.b` (two). Case is kept in names and ignored in comparisons.
 *
 * A compression pointer must point before the name that contains it: that alone makes every read terminate. While a
 * message is read, names are remembered by where they start (`KnownNames`): each byte is read as part of a name once,
 * however many pointers lead to it.
 */
import { DnsFormatError } from "./error.js";

/** The longest name on the wire, with its length bytes and the root. Unit: bytes. */
const MAX_NAME_BYTES = 255;
const MAX_LABEL_BYTES = 63;
/** Labels and pointers of one name: a name has at most 127 labels, and legitimate ones have few pointers. */
const MAX_STEPS = 255;
const DOT = 0x2e;
const BACKSLASH = 0x5c;

/** The value of three digits at `at`, or null where there are none. */
function threeDigits(bytes: Buffer, at: number): number | null {
  let value = 0;
  for (let place = at; place < at + 3; place++) {
    const digit = (bytes[place] ?? 0) - 0x30;
    if (digit < 0 || digit > 9) return null;
    value = value * 10 + digit;
  }
  return value;
}

/**
 * A name in text as uncompressed wire form; `lower` returns the canonical form that signatures are made over. Throws
 * `DnsFormatError` that says what is wrong with the name.
 */
export function nameToWire(text: string, lower = false): Buffer {
  if (text === "." || text === "") return Buffer.alloc(1);
  const bytes = Buffer.from(text, "utf8");
  const wire = Buffer.allocUnsafe(bytes.length + 2);
  // The offsets of the current label's length byte and of its next byte.
  let start = 0;
  let end = 1;
  const endLabel = (): void => {
    const length = end - start - 1;
    if (length === 0) throw new DnsFormatError(`name "${text}" has an empty label`);
    if (length > MAX_LABEL_BYTES)
      throw new DnsFormatError(`name "${text}" has a label of ${length} bytes, at most 63 are allowed`);
    wire[start] = length;
    start = end++;
  };
  for (let at = 0; at < bytes.length; at++) {
    let byte = bytes[at] ?? 0;
    if (byte === DOT) {
      endLabel();
      continue;
    }
    if (byte === BACKSLASH) {
      const value = threeDigits(bytes, at + 1);
      if (value !== null && value > 255)
        throw new DnsFormatError(`name "${text}" has the escape \\${value}, past \\255`);
      at += value === null ? 1 : 3;
      if (at >= bytes.length) throw new DnsFormatError(`name "${text}" ends in a lone backslash`);
      byte = value ?? bytes[at] ?? 0;
    }
    wire[end++] = lower && byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte;
  }
  if (end > start + 1) endLabel();
  wire[start] = 0;
  const total = start + 1;
  if (total > MAX_NAME_BYTES)
    throw new DnsFormatError(`name "${text}" takes ${total} bytes, at most ${MAX_NAME_BYTES} are allowed`);
  return wire.subarray(0, total);
}

/** Each byte of a label as text. */
const BYTE_TEXT: readonly string[] = Array.from({ length: 256 }, (_, byte) => {
  if (byte === DOT || byte === BACKSLASH) return `\\${String.fromCharCode(byte)}`;
  if (byte > 0x20 && byte < 0x7f) return String.fromCharCode(byte);
  return `\\${String(byte).padStart(3, "0")}`;
});

/** A label, here from `from` to `end`, as text, with dots, backslashes and unprintable bytes escaped. */
export function labelText(bytes: Uint8Array, from = 0, end = bytes.length): string {
  let text = "";
  for (let at = from; at < end; at++) text += BYTE_TEXT[bytes[at] ?? 0];
  return text;
}

/** The normal form of a name, case kept. Throws `DnsFormatError`. */
export function normalName(text: string): string {
  return readName(nameToWire(text), 0).name;
}

/** The form for comparisons and map keys: normal and in lower case (RFC 4343: ASCII letters only). */
export function canonicalName(text: string): string {
  return normalName(text).toLowerCase();
}

/** A name, or a suffix of one, as it was read from a message. */
interface KnownName {
  readonly name: string;
  /** The offset after it in the message. */
  readonly next: number;
  /** Its length on the wire without compression. */
  readonly bytes: number;
}

/** The names of one message by the offsets of their labels and pointers. */
export type KnownNames = Map<number, KnownName>;

/** `start` is where the labels before this one begin, `steps` how many labels and pointers were passed. */
function nameAt(bytes: Buffer, at: number, start: number, steps: number, known?: KnownNames): KnownName {
  const before = known?.get(at);
  if (before !== undefined) return before;
  const length = bytes[at];
  if (length === undefined) throw new DnsFormatError(`name at byte ${start} runs past the end`);
  if (steps > MAX_STEPS) throw new DnsFormatError(`name at byte ${start} has too many labels and pointers`);
  let found: KnownName;
  if (length === 0) {
    found = { name: ".", next: at + 1, bytes: 1 };
  } else if ((length & 0xc0) === 0xc0) {
    const low = bytes[at + 1];
    if (low === undefined) throw new DnsFormatError(`pointer at byte ${at} runs past the end`);
    const target = ((length & 0x3f) << 8) | low;
    if (target >= start) throw new DnsFormatError(`pointer at byte ${at} does not point backwards`);
    found = { ...nameAt(bytes, target, target, steps + 1, known), next: at + 2 };
  } else if ((length & 0xc0) === 0) {
    const end = at + 1 + length;
    if (end > bytes.length) throw new DnsFormatError(`label at byte ${at} runs past the end`);
    const rest = nameAt(bytes, end, start, steps + 1, known);
    const total = rest.bytes + length + 1;
    if (total > MAX_NAME_BYTES) throw new DnsFormatError(`name at byte ${start} is longer than 255 bytes`);
    const label = labelText(bytes, at + 1, end);
    found = { name: rest.name === "." ? label : `${label}.${rest.name}`, next: rest.next, bytes: total };
  } else {
    throw new DnsFormatError(`label type ${length >> 6} at byte ${at} is not in use`);
  }
  known?.set(at, found);
  return found;
}

/**
 * Reads a name at `offset`, following pointers; `next` is the offset after it. What is in `known` is not read again,
 * what is read is added to it. Throws `DnsFormatError`.
 */
export function readName(
  bytes: Buffer,
  offset: number,
  known?: KnownNames,
): { readonly name: string; readonly next: number } {
  const { name, next } = nameAt(bytes, offset, offset, 0, known);
  return { name, next };
}

/** The uncompressed bytes of a name that `readName` could read at `offset`. */
export function copyName(bytes: Buffer, offset: number): Buffer {
  const wire = Buffer.allocUnsafe(MAX_NAME_BYTES);
  let length = 0;
  for (let at = offset; ;) {
    const head = bytes[at] ?? 0;
    if (head >= 0xc0) {
      at = ((head & 0x3f) << 8) | (bytes[at + 1] ?? 0);
      continue;
    }
    for (const end = at + head; at <= end; at++) wire[length++] = bytes[at] ?? 0;
    if (head === 0) return wire.subarray(0, length);
  }
}

/** The parent of a name in normal form: "b.test" for "a.b.test", "." for "test", null for ".". */
export function parentName(name: string): string | null {
  if (name === ".") return null;
  for (let at = 0; at < name.length; at++) {
    const char = name.charCodeAt(at);
    if (char === BACKSLASH) at++;
    else if (char === DOT) return name.slice(at + 1);
  }
  return ".";
}

/** True when `name` is `zone` itself or below it; both canonical. */
export function isWithin(name: string, zone: string): boolean {
  if (zone === "." || name === zone) return true;
  if (!name.endsWith(`.${zone}`)) return false;
  // The dot before the zone is an escaped one, inside a label, after an odd number of backslashes.
  const dot = name.length - zone.length - 1;
  let before = dot;
  while (name.charCodeAt(before - 1) === BACKSLASH) before--;
  return (dot - before) % 2 === 0;
}
