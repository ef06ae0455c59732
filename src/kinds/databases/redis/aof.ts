/** Reads the end of the append-only file, in pieces: it may be huge, and the agent has a lease to renew. */
import { createReadStream } from "node:fs";
import { open, readFile } from "node:fs/promises";
import { join } from "node:path";
import { HEADER, type Point, trailer } from "./marker.js";
import type { Session } from "./session.js";

const PIECE_BYTES = 1 << 16;

/** Whole transactions without a marker between them, and the database that is selected at their start. */
interface Range {
  readonly file: string;
  readonly db: string;
  readonly start: number;
  end: number;
}

export interface Tail {
  /** A command, a MULTI block and a script each count as one. */
  readonly transactions: number;
  readonly ranges: readonly Range[];
}

interface Manifest {
  readonly directory: string;
  /** The start of each file's name. */
  readonly name: string;
  /** The file that the last rewrite made, if there is one. */
  readonly base: readonly string[];
  /** The files with the commands since then, oldest first. */
  readonly logs: readonly string[];
}

/** Null: the server keeps no append-only file. */
export async function readManifest(session: Session, data: string): Promise<Manifest | null> {
  const { appendonly, appenddirname = "", appendfilename: name = "" } = await session.settings("append*");
  if (appendonly !== "yes") return null;
  const directory = join(data, appenddirname);
  // No marker is found in an empty list of files, so an unreadable manifest never passes for a count.
  const text = await readFile(join(directory, `${name}.manifest`), "utf8").catch(() => "");
  const entries = [...text.matchAll(/^file "?(.+?)"? seq \d+ type (\w)/gm)];
  const filesOf = (type: "b" | "i"): string[] =>
    entries.filter((entry) => entry[2] === type).map(([, file = ""]) => join(directory, file));
  return { directory, name, base: filesOf("b"), logs: filesOf("i") };
}

/** The files with the commands since the last rewrite, oldest first. */
export async function logFiles(session: Session, data: string): Promise<readonly string[]> {
  return (await readManifest(session, data))?.logs ?? [];
}

/** The writes after a point. Null: the point's marker is not in these files. */
export async function tailAfter(
  files: readonly string[],
  point: Point,
  signal: AbortSignal,
): Promise<Tail | null> {
  const [branch, beat, after] = point;
  for (const [at, file] of [...files.entries()].reverse()) {
    const start = await endOfLast(`${trailer(branch, beat)}\r\n`, file, signal);
    if (start !== null) return collect(files.slice(at), start, after, signal);
  }
  return null;
}

export function bytesOf({ ranges }: Tail): number {
  return ranges.reduce((sum, { start, end }) => sum + end - start, 0);
}

/** The input for `redis-cli --pipe`. */
export async function* commandsOf({ ranges }: Tail): AsyncGenerator<string | Buffer> {
  for (const { file, db, start, end } of ranges) {
    yield `*2\r\n$6\r\nSELECT\r\n$${db.length}\r\n${db}\r\n`;
    yield* createReadStream(file, { start, end: end - 1 });
  }
}

async function endOfLast(text: string, file: string, signal: AbortSignal): Promise<number | null> {
  const handle = await open(file);
  try {
    const piece = Buffer.alloc(PIECE_BYTES + text.length);
    for (let start = (await handle.stat()).size; start > 0;) {
      signal.throwIfAborted();
      start = Math.max(0, start - PIECE_BYTES);
      const { bytesRead } = await handle.read(piece, 0, piece.length, start);
      const at = piece.subarray(0, bytesRead).lastIndexOf(text);
      if (at >= 0) return start + at + text.length;
    }
    return null;
  } finally {
    await handle.close();
  }
}

async function collect(
  files: readonly string[],
  from: number,
  skipped: number,
  signal: AbortSignal,
): Promise<Tail> {
  const ranges: Range[] = [];
  let count = 0;
  for (const file of files) {
    // Markers are written in database 0.
    let [db, isInMulti] = ["0", false];
    let range: Range = { file, db, start: file === files[0] ? from : 0, end: 0 };
    await scan(file, range.start, signal, ([first = "", second = "", , code], end) => {
      const name = first.toUpperCase();
      if (name === "SELECT") db = second;
      if (name === "MULTI" || name === "EXEC") isInMulti = name === "MULTI";
      if (name === "SELECT" || isInMulti) return;
      const isWrite = name !== "" && !(name === "FUNCTION" && code === HEADER);
      if (isWrite && ++count > skipped) {
        if (range.end === 0) ranges.push(range);
        range.end = end;
      } else range = { file, db, start: end, end: 0 };
    });
  }
  return { transactions: Math.max(0, count - skipped), ranges };
}

/** Visits each whole command with the start of its first four words, and each annotation with none. */
async function scan(
  file: string,
  start: number,
  signal: AbortSignal,
  visit: (words: readonly string[], end: number) => void,
): Promise<void> {
  // `text` begins at `offset` in the file. `at` is beyond its end while a long word is being skipped.
  let [text, offset, at] = ["", start, 0];
  let words: string[] = [];
  let missing: number | null = null;
  for await (const piece of createReadStream(file, { start, signal, encoding: "latin1" })) {
    const used = Math.min(at, text.length);
    [text, offset, at] = [text.slice(used) + piece, offset + used, at - used];
    while (at <= text.length) {
      if (missing === 0) {
        visit(words, offset + at);
        [words, missing] = [[], null];
      }
      const type = text.charAt(at);
      if (!(missing === null ? "*#" : "$").includes(type))
        throw new Error(`${file} is damaged at byte ${offset + at}`);
      const next = text.indexOf("\n", at) + 1;
      if (next === 0) break;
      const size: number = type === "#" ? 0 : Number(text.slice(at + 1, next));
      if (!(size >= 0)) throw new Error(`${file} is damaged at byte ${offset + at}`);
      if (missing === null) {
        [missing, at] = [size, next];
        continue;
      }
      const headEnd = next + Math.min(size, HEADER.length);
      if (headEnd > text.length) break;
      if (words.length < 4) words.push(text.slice(next, headEnd));
      missing -= 1;
      at = next + size + 2;
    }
  }
}
