/**
 * Loads the agent's file, and keeps the result beside the pid file for the next start.
 *
 * Checking the file is half of the work of a start, and after a crash the last lease is running out meanwhile. The
 * result depends only on the text and the program, so it is used again if neither has changed.
 */
import { createHash } from "node:crypto";
import {
  closeSync,
  constants,
  fstatSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { deserialize, serialize } from "node:v8";
import type { AgentConfigResult } from "../config/agent-file.js";
import { parseInChild } from "../config/load-in-child.js";
import { readConfigText } from "../config/read-file.js";
import { VALIDATION_RESULT_BYTES_MAX } from "../io/limits/files.js";
import { packageVersion } from "../version.js";

/** Never rejects. Without a pid file nothing is kept. */
export async function loadAgentFile(path: string, pidFile: string | undefined): Promise<AgentConfigResult> {
  const text = await readConfigText(path);
  if (typeof text !== "string") return { kind: "refused", errors: [text] };
  if (pidFile === undefined) return parseInChild("agent", text, path);
  const kept = `${pidFile}.checked`;
  // Every installation gives the files of the program a new change time.
  const program = [packageVersion(), statSync(new URL(import.meta.url)).ctimeMs];
  const key = digest(Buffer.from(JSON.stringify([program, path, text])));
  const known = recall(kept, key);
  if (known !== null) return known;
  const result = await parseInChild("agent", text, path);
  if (result.kind === "accepted") keep(kept, key, result);
  return result;
}

/** The file holds a checksum of key and result, and then the result. */
function recall(path: string, key: Buffer): AgentConfigResult | null {
  let file: number | null = null;
  try {
    file = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const info = fstatSync(file);
    // It names hooks, so nobody else may have written it.
    const isOurs = info.isFile() && info.uid === process.getuid?.() && (info.mode & 0o077) === 0;
    if (!isOurs || info.size > VALIDATION_RESULT_BYTES_MAX) return null;
    const bytes = readFileSync(file);
    const result = bytes.subarray(key.length);
    return digest(key, result).equals(bytes.subarray(0, key.length)) ? deserialize(result) : null;
  } catch {
    return null;
  } finally {
    if (file !== null) closeSync(file);
  }
}

function keep(path: string, key: Buffer, result: AgentConfigResult): void {
  const bytes = serialize(result);
  try {
    rmSync(`${path}.new`, { force: true });
    writeFileSync(`${path}.new`, Buffer.concat([digest(key, bytes), bytes]), { mode: 0o600, flag: "wx" });
    renameSync(`${path}.new`, path);
  } catch {
    // The next start checks the file again.
  }
}

function digest(...parts: readonly Buffer[]): Buffer {
  return createHash("sha256").update(Buffer.concat(parts)).digest();
}
