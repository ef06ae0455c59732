/** Where the server will listen, and whether the guided setup of an earlier release wrote that (../exposure.ts). */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Configured } from "../exposure.js";
import { POSTGRESQL_LIST } from "../listening.js";
import type { Installation } from "./installation.js";
import { readConfiguration, readLines } from "./recovery.js";

/** What that setup appended to nearly every server's file, in one paragraph that the wildcard began. */
const APPENDED = /^(wal_log_hints = on|max_slot_wal_keep_size = 10GB)$/m;

export async function configuredList(files: Installation): Promise<Configured | null> {
  const { main, auto } = await readConfiguration(files);
  const line = auto.get("listen_addresses") ?? main.get("listen_addresses");
  if (line === undefined) return null;
  const earlier = (await readLines(line.file, 0)).filter(({ name }) => name === line.name).at(-2);
  const [, paragraph, rest = ""] =
    /\n\nlisten_addresses = '\*'\n((?:[^\n]+\n)*)(.*)/s.exec(await readFile(line.file, "utf8")) ?? [];
  // The agent drops the blank lines of postgresql.auto.conf, in which nothing else repeats a setting.
  const isAppended = auto.has(line.name)
    ? earlier !== undefined
    : paragraph !== undefined && (APPENDED.test(paragraph) || !APPENDED.test(rest));
  // An operator may have appended the same line, but only the guided setup names a port in the password file.
  const isGuided = async (): Promise<boolean> =>
    /^\*:\d+:\*:pointsman:/m.test(await readFile(join((await files.owner()).home, ".pgpass"), "utf8"));
  const before = earlier?.value ?? "localhost";
  return {
    syntax: POSTGRESQL_LIST,
    text: line.value,
    file: line.file,
    before: isAppended && line.value === "*" && before !== "*" && (await isGuided()) ? before : null,
    linesFor: (list) => [`listen_addresses = '${list}'`],
  };
}
