/** Reads the configuration file of Redis or Valkey. */
import { readFile } from "node:fs/promises";
import type { Fields } from "../session.js";

const DEFAULTS: Fields = {
  port: "6379",
  appendonly: "no",
  appendfsync: "everysec",
  "replica-read-only": "yes",
  loglevel: "notice",
  "protected-mode": "yes",
};
const INCLUDES_MAX = 8;

/** The settings that the server's next start would use. Of several `user` lines, only the last is kept. */
export async function readSettings(file: string): Promise<Fields> {
  return { ...DEFAULTS, ...(await readLines(file, 0)) };
}

async function readLines(file: string, depth: number): Promise<Fields> {
  const settings: Record<string, string> = {};
  for (const line of (await readFile(file, "utf8")).split("\n")) {
    const [, name, written = ""] = /^\s*([\w-]+)\s+(.*?)\s*$/.exec(line) ?? [];
    const value =
      /^"(.*)"$/.exec(written)?.[1]?.replace(/\\(.)/g, "$1") ?? /^'(.*)'$/.exec(written)?.[1] ?? written;
    if (name === undefined) continue;
    settings[name.toLowerCase()] = value;
    // An `include` with wildcards is skipped. A running server still shows the settings from those files.
    if (name === "include" && depth < INCLUDES_MAX && !/[*?[]/.test(value))
      Object.assign(settings, await readLines(value, depth + 1));
  }
  return settings;
}
