/**
 * Decompresses a body. The probe asks for no compression, but some servers and proxies compress anyway.
 *
 * Node does it outside the thread that votes, piece by piece, and no more of it than is read of a plain body: a small
 * answer that would unpack to gigabytes costs as much as a page of 64 KiB.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { Transform } from "node:stream";
import { constants, createBrotliDecompress, createGunzip, createInflate, createInflateRaw } from "node:zlib";
import { BODY_MAX, MATCH_WAIT_MS } from "../../../io/limits/probes.js";
import { BoundedBytes } from "../../../io/net/bounded-bytes.js";

/** A body that was cut off is unpacked as far as it goes. */
const ALLOW_TRUNCATED = { finishFlush: constants.Z_SYNC_FLUSH };

const gunzip = (): Transform => createGunzip(ALLOW_TRUNCATED);

const DECODERS: Readonly<Record<string, (bytes: Buffer) => Transform>> = {
  gzip: gunzip,
  "x-gzip": gunzip,
  // The standard means zlib's format; some servers send the bare data.
  deflate: (bytes) => (hasZlibHeader(bytes) ? createInflate : createInflateRaw)(ALLOW_TRUNCATED),
  br: () => createBrotliDecompress({ finishFlush: constants.BROTLI_OPERATION_FLUSH }),
};

/** The body's content encoding, as the server names it; "" for none. */
export function codingOf(headers: IncomingHttpHeaders): string {
  return `${headers["content-encoding"] ?? ""},${headers["transfer-encoding"] ?? ""}`
    .toLowerCase()
    .split(",")
    .map((coding) => coding.trim())
    .filter((coding) => !["", "identity", "chunked"].includes(coding))
    .join(", ");
}

/** The first `BODY_MAX` decoded bytes; null: the encoding is unknown, or the bytes are not valid in it. */
export async function decode(
  bytes: Buffer,
  coding: string,
): Promise<{ readonly bytes: Buffer; readonly cut: boolean } | null> {
  const decoder = Object.hasOwn(DECODERS, coding) ? DECODERS[coding]?.(bytes) : undefined;
  if (decoder === undefined) return null;
  const text = new BoundedBytes(BODY_MAX);
  // Node's threads may be busy with other work.
  const timer = setTimeout(() => decoder.destroy(new Error("it took too long")), MATCH_WAIT_MS);
  try {
    decoder.end(bytes);
    for await (const piece of decoder) if (!text.add(piece)) return { bytes: text.bytes, cut: true };
    return { bytes: text.bytes, cut: false };
  } catch {
    return null;
  } finally {
    clearTimeout(timer);
  }
}

/** RFC 1950: the method in the first byte, and both bytes as a number are a multiple of 31. */
function hasZlibHeader(bytes: Buffer): boolean {
  return bytes.length >= 2 && ((bytes[0] ?? 0) & 0x0f) === 8 && bytes.readUInt16BE(0) % 31 === 0;
}
