/**
 * Whether nginx runs the configuration that is on disk. If not, a switch would load it first, and a reload can
 * fail where `nginx -T` passes.
 *
 * nginx cannot be asked what it has loaded. Files that are older than its workers count as loaded, and their contents
 * are remembered: from then on a deleted file is noticed too, and one that was only touched raises no alarm.
 */
import { createHash } from "node:crypto";
import { stat } from "node:fs/promises";
import { BalancerError, type BalancerFinding } from "../contract.js";
import { atRisk } from "../findings.js";
import type { Dump } from "./dump.js";
import { findErrorLog, lastReloadError } from "./error-log.js";
import type { Generation } from "./processes.js";
import { isAgentFile } from "./upstreams.js";

/** The kernel counts a process's start and its own uptime in steps of 10 ms. Unit: ms. */
const CLOCK_SLACK_MS = 30;

/** By main configuration file; the groups of one nginx share an entry. */
const remembered = new Map<
  string,
  { readonly generation: string; readonly digests: ReadonlyMap<string, string> }
>();

/** `running` must have been read before `dump`. Rejects if nginx has refused these files already. */
export async function loadFindings(
  master: number,
  running: Generation,
  dump: Dump,
): Promise<BalancerFinding[]> {
  const files = [...dump.files].filter(([, text]) => !isAgentFile(text));
  const digests = new Map(
    files.map(([file, text]) => [file, createHash("sha256").update(text).digest("hex")]),
  );
  const times = await Promise.all(files.map(([file]) => changeTimeOf(file)));
  const [mainFile = ""] = dump.files.keys();
  const known = remembered.get(mainFile);
  const loaded = known?.generation === running.id ? known.digests : null;
  const changed =
    loaded === null
      ? files[times.findIndex((ms) => ms > running.startMs + CLOCK_SLACK_MS)]?.[0]
      : [...digests.keys(), ...loaded.keys()].find((file) => digests.get(file) !== loaded.get(file));
  if (changed === undefined) remembered.set(mainFile, { generation: running.id, digests });
  const error = await lastReloadError(await findErrorLog(dump, master), master);
  // The log has whole seconds, and a reload often follows its edit within the same one.
  const roundingMs = changed === undefined ? 0 : 1000;
  if (error !== null && [running.startMs, ...times].every((ms) => ms < error.atMs + roundingMs)) {
    const { message } = error;
    if (changed !== undefined) throw new BalancerError(message);
    // The cause is outside these files, and may be gone.
    return [atRisk(message)];
  }
  if (changed === undefined) return [];
  return [
    atRisk(
      `nginx has not loaded its present configuration (${changed} has changed), so the next switch would, and may fail: reload nginx, and check its error log`,
    ),
  ];
}

/** Not the modification time, which `mv` and `rsync` preserve. 0: unknown, as after the clock was set back. */
async function changeTimeOf(file: string): Promise<number> {
  const ms = (await stat(file).catch(() => null))?.ctimeMs ?? 0;
  return ms > Date.now() + CLOCK_SLACK_MS ? 0 : ms;
}
