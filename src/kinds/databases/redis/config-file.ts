/** Reads the configuration file of Redis or Valkey. */
import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { findPaths } from "../../../io/wildcards.js";
import type { Fields } from "./session.js";

const DEFAULTS: Fields = {
  port: "6379",
  appendonly: "no",
  appendfsync: "everysec",
  "replica-read-only": "yes",
  loglevel: "notice",
  "protected-mode": "yes",
};
const INCLUDES_MAX = 8;
const QUOTED = /"((?:\\.|[^"\\])*)"|'((?:\\'|[^'])*)'/g;
const ESCAPES: Fields = { n: "\n", r: "\r", t: "\t", b: "\b", a: "\x07" };
const WORD = new RegExp(`(?:${QUOTED.source}|\\S)+`, "g");

/** A line that is neither empty nor a comment. */
export interface Line {
  readonly file: string;
  /** Its first word, as it is written. */
  readonly name: string;
  /** Its other words, without their quotes. */
  readonly words: readonly string[];
}

/** The settings that the server's next start would use. Of several `user` lines, only the last is kept. */
export async function readSettings(file: string): Promise<Fields> {
  return settingsIn(await readLines(file));
}

export function settingsIn(lines: readonly Line[]): Fields {
  const written = lines.map(({ name, words }) => [name.toLowerCase(), words.join(" ")]);
  return { ...DEFAULTS, ...Object.fromEntries(written) };
}

/** The lines of the file and of those that it includes, in the order in which the server reads them. */
export async function readLines(config: string): Promise<Line[]> {
  const lines: Line[] = [];
  const read = async (file: string, depth: number): Promise<void> => {
    for (const text of (await readFile(file, "utf8")).split("\n")) {
      const [name = "#", ...words] = wordsOf(text);
      if (name.startsWith("#")) continue;
      lines.push({ file, name, words });
      if (name.toLowerCase() !== "include" || depth >= INCLUDES_MAX) continue;
      const path = pathIn(settingsIn(lines), words.join(" "));
      for (const included of /[*?[]/.test(path) ? findPaths("/", path.slice(1)) : [path])
        await read(included, depth + 1);
    }
  };
  await read(config, 0);
  return lines;
}

/** A path as the server finds it, which works in its `dir`. */
export function pathIn({ dir = "" }: Fields, path: string): string {
  return resolve("/", dir, path);
}

function wordsOf(line: string): string[] {
  return (line.match(WORD) ?? []).map((word) =>
    word.replace(QUOTED, (_, escaped?: string, plain = "") =>
      escaped === undefined ? plain.replaceAll("\\'", "'") : unescaped(escaped),
    ),
  );
}

/** CONFIG REWRITE writes each byte of a character outside ASCII in hexadecimal. */
function unescaped(text: string): string {
  return text.replace(/(?:\\x[\da-fA-F]{2})+|\\(.)/g, (bytes, one?: string) =>
    one === undefined ? Buffer.from(bytes.replaceAll("\\x", ""), "hex").toString() : (ESCAPES[one] ?? one),
  );
}
