/** Reads the server's configuration files, which say what its next start will do. It need not be running. */
import { readFile, stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { list, nullIfMissing } from "../directory.js";
import type { Installation } from "./installation.js";
import { SETTINGS_FILE } from "./settings.js";

const LINE = /^[ \t]*([\w.]+)[ \t]*=?[ \t]*(?:'((?:[^'\\\n]|\\.|'')*)'|([^\s#]*))/gm;
/** PostgreSQL's own limit on nested includes. */
const DEPTH_MAX = 10;

export interface Line {
  readonly file: string;
  readonly name: string;
  /** Without its quotes, but with its escapes. */
  readonly value: string;
}

/** The last line for each setting: in postgresql.conf with its includes, and in postgresql.auto.conf. */
export async function readConfiguration(
  files: Installation,
): Promise<Record<"main" | "auto", ReadonlyMap<string, Line>>> {
  const words = await files.serverArguments();
  const directory = words.findLast((_, at) => words[at - 1] === "-D") ?? ".";
  const named = words.flatMap((word) => /config.file=(.*)/.exec(word)?.[1] ?? []).at(-1);
  const byName = async (file: string): Promise<Map<string, Line>> =>
    new Map((await readLines(resolve(files.path(), file), 0)).map((line) => [line.name, line]));
  return {
    main: await byName(named ?? join(directory, "postgresql.conf")),
    auto: await byName(SETTINGS_FILE),
  };
}

async function readLines(file: string, depth: number): Promise<Line[]> {
  if (depth > DEPTH_MAX || !(await stat(file).catch(nullIfMissing))?.isFile()) return [];
  const lines: Line[] = [];
  for (const [, key = "", inQuotes, bare = ""] of (await readFile(file, "utf8")).matchAll(LINE)) {
    const [name, value] = [key.toLowerCase(), inQuotes ?? bare];
    const path = resolve(dirname(file), value);
    if (name === "include" || name === "include_if_exists") lines.push(...(await readLines(path, depth + 1)));
    else if (name === "include_dir")
      for (const entry of (await list(path)).filter((one) => /^[^.].*\.conf$/.test(one)))
        lines.push(...(await readLines(join(path, entry), depth + 1)));
    else lines.push({ file, name, value });
  }
  return lines;
}
