/** nginx reports a failed reload only in its error log. */
import { open, stat } from "node:fs/promises";
import { NGINX_LOG_BYTES_MAX } from "../../../io/limits/host.js";
import { oneLine } from "../../../io/log/printable.js";
import type { Dump } from "./dump.js";

export interface ReloadError {
  /** Quotes the log, and names the remedy. */
  readonly message: string;
  /** Rounded down to a second. Unit: ms since 1970. */
  readonly atMs: number;
  /** Where in the log it is. Unit: bytes. */
  readonly offset: number;
}

export interface ErrorLog {
  readonly path: string;
  readonly size: number;
}

/** Null: the master process does not log to a file that can be found. */
export async function findErrorLog(dump: Dump | null, master: number): Promise<ErrorLog | null> {
  const named = (dump?.main ?? []).flatMap(({ name, args: [path = ""] }) =>
    name === "error_log" && path.startsWith("/") && !path.startsWith("/dev/") ? [path] : [],
  );
  for (const path of [...named, `/proc/${master}/fd/2`]) {
    const found = await stat(path).catch(() => null);
    if (found?.isFile()) return { path, size: found.size };
  }
  return null;
}

/** The last error with which the master process gave up. Null: there is none near the end of the log. */
export async function lastReloadError(log: ErrorLog | null, master: number): Promise<ReloadError | null> {
  const tail = log && (await tailOf(log.path).catch(() => null));
  if (tail === null) return null;
  const lines = new RegExp(String.raw`^([\d/]+ [\d:]+) \[emerg\] ${master}#\d+: (.*)\n`, "gm");
  let last: ReloadError | null = null;
  let busy: string | null = null;
  for (const { 1: time = "", 2: line = "", index } of tail.text.matchAll(lines)) {
    // nginx tries a busy port five times, and then gives up with a line that does not name it.
    if (/^bind\(\) .*\(98: /.test(line)) busy = line;
    else {
      const text = line.startsWith("still could not bind") ? (busy ?? line) : line;
      const quoted = oneLine(Buffer.from(text, "latin1").toString());
      const message = `nginx could not reload: ${quoted}. Correct that, then reload or restart nginx`;
      last = { message, atMs: Date.parse(time), offset: tail.start + index };
    }
  }
  return last;
}

async function tailOf(path: string): Promise<{ readonly start: number; readonly text: string }> {
  const handle = await open(path, "r");
  try {
    const { size } = await handle.stat();
    const start = Math.max(0, size - NGINX_LOG_BYTES_MAX);
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(size - start), 0, size - start, start);
    return { start, text: buffer.toString("latin1", 0, bytesRead) };
  } finally {
    await handle.close();
  }
}
