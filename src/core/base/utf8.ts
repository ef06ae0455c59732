/**
 * UTF-8 (RFC 3629) for commands and snapshots, which are stored as bytes.
 * Lone surrogates become U+FFFD, as in the WHATWG encoding standard. Decoding is strict: malformed input is null.
 */

// The core is compiled without Node or DOM types, so it declares the two globals that it needs.
declare const TextEncoder: new () => { encode(text: string): Uint8Array };
declare const TextDecoder: new (
  label: "utf-8",
  options: { readonly fatal: boolean; readonly ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };

const encoder = new TextEncoder();
// `ignoreBOM` keeps a leading byte order mark in the text. By default it would be stripped.
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** The length of `text` in UTF-8. Unit: bytes. */
export function utf8Length(text: string): number {
  return encodeUtf8(text).length;
}

/** The bytes of `text`. */
export function encodeUtf8(text: string): Uint8Array {
  return encoder.encode(text);
}

/** The text of `bytes`, or null if they are not well-formed UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | null {
  try {
    return decoder.decode(bytes);
  } catch (error) {
    // Only a TypeError means malformed input. Other failures must not be reported as corrupt data.
    if (error instanceof TypeError) return null;
    throw error;
  }
}
