/**
 * Keeps the user's recovery settings from acting in a read-only start, which may come at boot, before the agent's.
 *
 * A target that a restore has left behind would promote a standby. A shared archive would lead a former primary, or a
 * standby that is ahead, onto the other site's timeline, and so destroy the log that only it has.
 */

import { readFile, stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { withDeadline } from "../../../io/deadline.js";
import { list, nullIfMissing } from "../directory.js";
import type { Installation } from "./installation.js";
import { PROMOTING } from "./processes.js";
import { DISABLED, SETTINGS_FILE, storeSettings } from "./settings.js";
import { databasesWithUnlogged, resetUnlogged, SAVE_UNLOGGED } from "./unlogged.js";

/** Only the user creates this file. While it exists, the recovery settings are deliberate. */
export const RECOVERY_SIGNAL = "recovery.signal";
/** SQL: the running server was started with a target, which only a restart removes. */
export const HAS_TARGET = `EXISTS (SELECT FROM pg_settings
  WHERE name ~ '^recovery_target(_lsn|_name|_time|_timeline|_xid)?$' AND setting <> boot_val)`;
/** The other `recovery_target*` settings are empty by default. */
const DEFAULTS: Readonly<Record<string, string>> = {
  recovery_target_action: "pause",
  recovery_target_inclusive: "on",
  recovery_target_timeline: "latest",
};

/** The guards act only while this file exists. Backups skip this name. */
const NO_ARCHIVE = "pgsql_tmp.no-archive";
/** A promotion must learn from the archive which timelines are taken. */
const ASKS_TIMELINE = `grep -q ^${PROMOTING} standby.signal && [ %p = pg_wal/RECOVERYHISTORY ] && [ ! -e pg_wal/%f ]`;
/** Goes before a primary's restore_command. Emptying that command instead would break every restore of its backups. */
const GUARD = `[ -e ${NO_ARCHIVE} ] && [ -s standby.signal ] && [ ! -e ${RECOVERY_SIGNAL} ] && ! { ${ASKS_TIMELINE}; } && ${SAVE_UNLOGGED} && exit 1`;
/** A standby may fetch segments, but learns of timelines only from its source. A promotion fills standby.signal. */
const STANDBY_GUARD = `[ -e ${NO_ARCHIVE} ] && [ ! -s standby.signal ] && [ ! -e ${RECOVERY_SIGNAL} ] && [ %p = pg_wal/RECOVERYHISTORY ] && exit 1`;
/**
 * Stands in for a missing restore_command, so that the guard can save unlogged tables. A backup carries it, and there
 * it overrides postgresql.conf. So it aborts a restore, which would otherwise end early without a word.
 */
const STAND_IN = `[ ! -e ${RECOVERY_SIGNAL} ] || { echo "delete the restore_command that Pointsman left in ${SETTINGS_FILE}" >&2; exit 126; }; false`;
/** The first word says which file the user's command belongs in. */
const GUARDED = /^: pointsman_(main|auto); .*? && exit 1; (.*)/;

const LINE = /^[ \t]*([\w.]+)[ \t]*=?[ \t]*(?:'((?:[^'\\\n]|\\.|'')*)'|([^\s#]*))/gm;
/** PostgreSQL's own limit on nested includes. */
const DEPTH_MAX = 10;

const LOOK_MS = 300;

/** Which guard goes before the user's restore_command. */
type Guard = "primary" | "standby" | "none";

interface Line {
  readonly file: string;
  readonly name: string;
  /** Without its quotes, but with its escapes. */
  readonly value: string;
}

function targets(lines: ReadonlyMap<string, Line>): Line[] {
  return [...lines.values()].filter(
    ({ name, value }) => name.startsWith("recovery_target") && value !== (DEFAULTS[name] ?? ""),
  );
}

/** Resolves with whether any target was set. Only those are overridden, so that a later restore can set its own. */
export async function removeTargets(files: Installation): Promise<boolean> {
  const { main, auto } = await readConfiguration(files);
  const found = targets(new Map([...main, ...auto]));
  if (found.length === 0) return false;
  await storeSettings(files, {
    ...Object.fromEntries(found.map(({ name }) => [name, null])),
    ...Object.fromEntries(targets(main).map(({ name }) => [name, DEFAULTS[name] ?? ""])),
  });
  return true;
}

/** Adds a primary's or a standby's guard, or removes it. Resolves with whether a running server must reload. */
export async function guardArchive(files: Installation, guard: Guard): Promise<boolean> {
  const { command, stored, wanted } = await readArchive(files, guard, (line) => hasUnlogged(files, line));
  if (guard !== "primary") await resetUnlogged(files, false);
  await files.write(NO_ARCHIVE, guard !== "none" && command !== "" ? "" : null);
  if (wanted !== stored) await storeSettings(files, { restore_command: wanted }, (value) => `'${value}'`);
  return wanted !== stored;
}

export async function isGuarded(files: Installation, guard: "primary" | "standby"): Promise<boolean> {
  // The stand-in stays until the next promotion, so tables that come and go cause no reloads.
  const needsStandIn = async (stored: string | null): Promise<boolean> =>
    hasStandIn(stored) || hasUnlogged(files, stored);
  const { command, stored, wanted } = await readArchive(files, guard, needsStandIn);
  return stored === wanted && (command === "" || (await files.text(NO_ARCHIVE)) !== null);
}

/** The user's own restore_command, with the escapes of a configuration file. Empty if there is none. */
export async function restoreCommand(files: Installation): Promise<string> {
  return (await readArchive(files, "none", async () => false)).command;
}

/** Neither a reading nor a fence may wait for a slow look, or fail with it. Until it succeeds, nothing changes. */
async function hasUnlogged(files: Installation, stored: string | null): Promise<boolean> {
  const found = await withDeadline(
    databasesWithUnlogged(files).catch(() => null),
    LOOK_MS,
    null,
  );
  return found === null ? hasStandIn(stored) : found.length > 0;
}

function hasStandIn(stored: string | null): boolean {
  return stored?.endsWith(STAND_IN) === true;
}

/** The user's restore_command or its stand-in, and what postgresql.auto.conf has and should have. */
async function readArchive(
  files: Installation,
  guard: Guard,
  needsStandIn: (stored: string | null) => Promise<boolean>,
): Promise<{ command: string; stored: string | null; wanted: string | null }> {
  const { main, auto } = await readConfiguration(files);
  const stored = auto.get("restore_command")?.value ?? null;
  const [, origin, inner = stored] = GUARDED.exec(stored ?? "") ?? [];
  const own = origin === "main" ? null : inner === STAND_IN ? "" : inner;
  const users = own ?? main.get("restore_command")?.value ?? "";
  const command = users === "" && guard === "primary" && (await needsStandIn(stored)) ? STAND_IN : users;
  const guarded = `: pointsman_${own === null ? "main" : "auto"}; ${guard === "standby" ? STANDBY_GUARD : GUARD}; ${command}`;
  return { command, stored, wanted: guard !== "none" && command !== "" ? guarded : own };
}

/** For comparing values, because ALTER SYSTEM rewrites their escapes. */
export function plain(value = ""): string {
  return value.replaceAll(/['\\]/g, "");
}

/** What the agent could not put right, or has not yet, each with its remedy. */
export async function recoveryProblems(files: Installation, needsGuard: boolean): Promise<string[]> {
  const { main, auto } = await readConfiguration(files);
  const problems = [...targets(main), ...targets(auto)].map(
    ({ file, name }) =>
      `${file} sets ${name}, which can stop or promote a standby: remove that line, and any other for it in ${SETTINGS_FILE}`,
  );
  const command = (auto.get("restore_command") ?? main.get("restore_command"))?.value ?? "";
  const [, origin, inner] = GUARDED.exec(command) ?? [];
  if (needsGuard && command !== "" && origin === undefined)
    problems.push(
      "restore_command was set after this server's promotion, so after a crash it could replay another site's log over its last writes: reload the agent",
    );
  if (
    needsGuard &&
    origin === "main" &&
    plain(inner) !== plain(main.get("restore_command")?.value || STAND_IN)
  )
    problems.push("restore_command has changed, but the agent's copy of it still applies: reload the agent");
  return problems;
}

/**
 * Reads the server's configuration files, which say what its next start will do. It need not be running.
 * Returns the last line for each setting, in postgresql.conf with its includes, and in postgresql.auto.conf.
 * A line that the agent has disabled is listed under the name `DISABLED`.
 */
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

export async function readLines(file: string, depth: number): Promise<Line[]> {
  if (depth > DEPTH_MAX || !(await stat(file).catch(nullIfMissing))?.isFile()) return [];
  const text = await readFile(file, "utf8");
  const lines: Line[] = `\n${text}`.includes(`\n${DISABLED}`) ? [{ file, name: DISABLED, value: "" }] : [];
  for (const [, key = "", inQuotes, bare = ""] of text.matchAll(LINE)) {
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
