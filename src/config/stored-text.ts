/** The text of a configuration as the replicated state keeps it: compressed, since twenty versions are kept. */
import { deflateSync, inflateSync } from "node:zlib";
import { CONFIG_BYTES_MAX } from "../io/limits/files.js";

export function packText(text: string): string {
  return deflateSync(text).toString("base64");
}

/** Null: none is kept, or it is not what `packText` gives. */
export function unpackText(packed: string | null): string | null {
  try {
    const bytes = Buffer.from(packed ?? "", "base64");
    return inflateSync(bytes, { maxOutputLength: CONFIG_BYTES_MAX }).toString("utf8");
  } catch {
    return null;
  }
}

const VERSION_LINE = /^version:[ \t]*\d+(?=[ \t]*(?:#.*)?\r?$)/m;

/** The text with that version; null where it has no plain line for it. */
export function withVersionLine(text: string, version: number): string | null {
  return VERSION_LINE.test(text) ? text.replace(VERSION_LINE, `version: ${version}`) : null;
}
