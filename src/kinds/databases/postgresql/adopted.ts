/**
 * The security options of the primary_conninfo that the user had written.
 *
 * They are saved in the agent's directory before that line is replaced: a promotion empties the setting, ALTER SYSTEM
 * drops comments, and a new copy may begin with an empty data directory.
 */
import { mkdir, readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { replaceFile } from "../../../io/files.js";
import { nullIfMissing } from "../directory.js";
import { FILE_OPTIONS, securityIn } from "./conninfo.js";
import { HALF_REBUILT, type Installation } from "./installation.js";
import { readConfiguration } from "./recovery.js";
import type { Settings } from "./settings.js";

const FILE = "adopted.json";

function readSaved(stateDir: string): Promise<string | null> {
  return readFile(join(stateDir, FILE), "utf8").catch(nullIfMissing);
}

/** The options in the user's line, or else the saved ones. Changes nothing. */
export async function readAdopted(files: Installation, stateDir: string): Promise<Settings> {
  // In this order, because a job may be saving the options and replacing the line.
  const { main, auto } = await readConfiguration(files);
  const [saved, version] = await Promise.all([readSaved(stateDir), files.text("PG_VERSION")]);
  const line = (auto.get("primary_conninfo") ?? main.get("primary_conninfo"))?.value ?? "";
  // During a rewind or copy, the files may be the source's.
  const found = version?.startsWith(HALF_REBUILT) ? [] : Object.entries(securityIn(line));
  const isUsers = found.length > 0 && version !== null && !line.includes("application_name=pointsman_");
  if (saved !== null && !isUsers) return JSON.parse(saved);
  // The server works in its data directory, but the agent's programs do not.
  const absolute = (name: string, value: string): string =>
    FILE_OPTIONS.includes(name) && value !== "system" ? resolve(files.path(), value) : value;
  return Object.fromEntries(found.map(([name, value]) => [name, absolute(name, value)]));
}

export async function saveAdopted(files: Installation, stateDir: string): Promise<void> {
  const text = JSON.stringify(await readAdopted(files, stateDir));
  // An empty record shows that the options in the agent's own line came from its file, and may go with it.
  const implied = Object.keys(files.config.security).length === 0 ? "{}" : null;
  if (text === ((await readSaved(stateDir)) ?? implied)) return;
  try {
    await mkdir(stateDir, { recursive: true, mode: 0o700 });
    await replaceFile(join(stateDir, FILE), text);
  } catch (error) {
    // A full disk may fail a job only if options would be lost.
    if (text !== "{}") throw error;
  }
}
