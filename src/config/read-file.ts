/** Reads a configuration file as text, or standard input, or a pipe that the shell has opened. */
import { isUtf8 } from "node:buffer";
import { createReadStream } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { CONFIG_BYTES_MAX } from "../io/limits/files.js";
import { type ConfigProblem, TOO_LONG_REMEDY } from "../schema/problem.js";

/** `-`, and the names that shells give to standard input and to `<(envsubst < file)`. */
const STREAM = /^(-|\/dev\/stdin|\/(dev|proc\/self)\/fd\/\d+)$/;

/** A pipe gives its text once, and a command may ask twice. */
const streams = new Map<string, Promise<Buffer | null>>();

/**
 * The contents of a file or pipe; `-` is standard input. Null: more than `bytesMax`, for it might never end. Rejects as
 * reading a file does.
 */
export async function readUpTo(path: string, bytesMax: number): Promise<Buffer | null> {
  const source = path === "-" || path === "/dev/stdin" ? process.stdin : createReadStream(path);
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of source as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > bytesMax) return null;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** The text of a configuration file, or why there is none to read; `-` is standard input. Never rejects. */
export async function readConfigText(
  path: string,
  { anyEncoding = false } = {},
): Promise<string | ConfigProblem> {
  let bytes: Buffer;
  try {
    if (STREAM.test(path)) {
      const reading = streams.get(path) ?? readUpTo(path, CONFIG_BYTES_MAX);
      streams.set(path, reading);
      const read = await reading;
      if (read === null)
        return refusedFile(path, `is longer than ${CONFIG_BYTES_MAX} bytes (1 MiB)`, TOO_LONG_REMEDY);
      bytes = read;
    } else {
      const info = await stat(path);
      // A named pipe might never be written to.
      if (!info.isFile())
        return refusedFile(
          path,
          "is not a regular file",
          "Give the path of the configuration file, or - for standard input.",
        );
      if (info.size > CONFIG_BYTES_MAX) {
        const message = `is ${info.size} bytes long, more than ${CONFIG_BYTES_MAX} (1 MiB)`;
        return refusedFile(path, message, TOO_LONG_REMEDY);
      }
      bytes = await readFile(path);
    }
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? String(error);
    const [message, remedy] = READ_ERRORS[code] ?? [
      `cannot be read (${code})`,
      "Check path and permissions.",
    ];
    return refusedFile(path, message, remedy);
  }
  // NUL bytes mean UTF-16, in which not even ASCII can be read.
  if (!isUtf8(bytes) && (!anyEncoding || bytes.includes(0)))
    return refusedFile(path, "is not UTF-8", "Save it as UTF-8.");
  return bytes.toString("utf8");
}

/** Whether nothing exists at that path, as far as this user can see. */
export function isMissing(path: string): Promise<boolean> {
  return stat(path).then(
    () => false,
    () => true,
  );
}

const READ_ERRORS: Record<string, readonly [string, string]> = {
  ENOENT: ["does not exist", "Give the path of an existing file."],
  EACCES: ["is not readable by this user", "Check its owner and mode."],
};

/** A problem with a file as a whole. */
export function refusedFile(file: string, message: string, remedy: string): ConfigProblem {
  return { code: "unreadable", file, line: 0, column: 0, path: "", message, remedy, value: null };
}
