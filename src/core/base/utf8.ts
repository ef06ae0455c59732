/**
 * UTF-8 (RFC 3629) without the platform: the core has no TextEncoder, and commands are bytes in the Raft log.
 * Lone surrogates become U+FFFD, as in the WHATWG encoding standard. Decoding is strict: malformed input is null.
 */

/** How many bytes `encodeUtf8` makes of `text`. */
export function utf8Length(text: string): number {
  let length = text.length;
  // Nearly all that we store is ASCII, which a pattern skips many times faster than a loop.
  const first = text.search(/[\u0080-\uffff]/);
  for (let i = first < 0 ? length : first; i < text.length; i++) {
    const c = text.charCodeAt(i);
    if (c < 0x80) continue;
    // Of a surrogate pair each half counts two: together they take four.
    length += c < 0x800 || isPaired(text, i, c) ? 1 : 2;
  }
  return length;
}

/** Whether the UTF-16 unit `c` at `i` is half of a pair. */
function isPaired(text: string, i: number, c: number): boolean {
  if (c < 0xd800 || c > 0xdfff) return false;
  const other = c < 0xdc00 ? text.charCodeAt(i + 1) : text.charCodeAt(i - 1);
  return c < 0xdc00 ? other >= 0xdc00 && other <= 0xdfff : other >= 0xd800 && other < 0xdc00;
}

/** The bytes of `text`. */
export function encodeUtf8(text: string): Uint8Array {
  // Written in place: a list that grows would take seconds for a state of 50 MB.
  const out = new Uint8Array(utf8Length(text));
  let at = 0;
  for (let i = 0; i < text.length; i++) {
    let c = text.charCodeAt(i);
    if (c < 0x80) {
      out[at++] = c;
      continue;
    }
    if (c >= 0xd800 && c <= 0xdfff) {
      c = text.codePointAt(i) ?? 0;
      if (c > 0xffff) i++;
      else c = 0xfffd;
    }
    if (c < 0x800) out[at++] = 0xc0 | (c >> 6);
    else {
      if (c < 0x10000) out[at++] = 0xe0 | (c >> 12);
      else {
        out[at++] = 0xf0 | (c >> 18);
        out[at++] = 0x80 | ((c >> 12) & 63);
      }
      out[at++] = 0x80 | ((c >> 6) & 63);
    }
    out[at++] = 0x80 | (c & 63);
  }
  return out;
}

/** Most characters that become text in one call: more arguments would exhaust the stack. */
const RUN = 4096;

/** The text of `bytes`, or null if they are not well-formed UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | null {
  let text = "";
  // Characters that wait to be added together: a string for each would keep the garbage collector busy.
  const points: number[] = [];
  let i = 0;
  while (i < bytes.length) {
    // Nearly all that we store is ASCII: taken in runs, a state of 50 MB is not a matter of seconds.
    const run = points.length === 0 ? asciiEnd(bytes, i) : i;
    if (run > i) {
      // Spread over the arguments of a call, the bytes would go through an iterator, at eight times the cost.
      text += Reflect.apply(String.fromCharCode, null, bytes.subarray(i, run));
      i = run;
      continue;
    }
    const point = pointAt(bytes, i);
    if (point === null) return null;
    points.push(point);
    i += point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x10000 ? 3 : 4;
    if (points.length === RUN || i === bytes.length)
      text += Reflect.apply(String.fromCodePoint, null, points.splice(0));
  }
  return text;
}

/** The code point that begins at `i`; null unless it is written in its shortest form. */
function pointAt(bytes: Uint8Array, i: number): number | null {
  const lead = bytes[i] ?? 0;
  if (lead < 0x80) return lead;
  const extra =
    lead >= 0xc2 && lead < 0xe0 ? 1 : (lead & 0xf0) === 0xe0 ? 2 : (lead & 0xf8) === 0xf0 ? 3 : -1;
  if (extra < 0 || i + extra >= bytes.length) return null;
  let c = lead & (0x3f >> extra);
  for (let k = 1; k <= extra; k++) {
    const next = bytes[i + k] ?? 0;
    if ((next & 0xc0) !== 0x80) return null;
    c = (c << 6) | (next & 63);
  }
  const least = extra === 2 ? 0x800 : extra === 3 ? 0x10000 : 0;
  return c < least || c > 0x10ffff || (c >= 0xd800 && c <= 0xdfff) ? null : c;
}

/** Where the run of ASCII from `from` on ends, cut at `RUN`. */
function asciiEnd(bytes: Uint8Array, from: number): number {
  const end = Math.min(bytes.length, from + RUN);
  let at = from;
  while (at < end && (bytes[at] ?? 0x80) < 0x80) at++;
  return at;
}
