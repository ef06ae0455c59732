/** What a server says about a start that fails. */
import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import type { DataDirectory } from "../directory.js";
import { firstErrors } from "../service.js";

/** The output of a server that the agent has started without a unit. */
export const OUTPUT = "server.log";

/**
 * Call this before the start. The result finds the first errors that were logged since, and never rejects.
 * `logError`: the server's option.
 */
export async function watchErrorLog(
  files: DataDirectory,
  logError = OUTPUT,
): Promise<() => Promise<string | null>> {
  const logs = [...new Set([logError, OUTPUT].map((name) => resolve(files.path(), name)))];
  const sizes = await Promise.all(logs.map(async (log) => (await stat(log).catch(() => null))?.size ?? 0));
  const readNew = (log: string, at: number): Promise<string> =>
    files
      .shell("reading its log", `tail -c +${(sizes[at] ?? 0) + 1} "$1"`, [log], { timeoutMs: 5000 })
      .catch(() => "");
  return async () => firstErrors((await Promise.all(logs.map(readNew))).join("\n"));
}
