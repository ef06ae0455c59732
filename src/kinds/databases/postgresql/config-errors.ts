/**
 * Errors in the server's configuration files. With any of them, it does not start. With a misspelt name, a syntax error
 * or a missing include, it also ignores every reload, so the agent could neither promote it nor end a wait of commits.
 *
 * When a job needs a reload, the agent therefore turns such lines into comments. They stay comments, because each of
 * the server's processes reads the files at a time of its own.
 */
import { CONFIG_BROKEN } from "../../../core/model/database/data.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { exists } from "../../../io/files.js";
import { DatabaseError } from "../error.js";
import { outsideSandbox, run } from "../programs.js";
import type { Installation } from "./installation.js";
import { readConfiguration } from "./recovery.js";
import type { Session } from "./session.js";
import { DISABLED, quoted, SETTINGS_FILE } from "./settings.js";
import { lastError } from "./stops.js";

/** Each round corrects one file, and a syntax error hides the misspelt names. */
const ROUNDS_MAX = 10;
const ERRORS = `sourcefile AS file, sourceline AS line, error FROM pg_file_settings
  WHERE error IS NOT NULL AND sourcefile IS NOT NULL ORDER BY seqno`;
/** An invalid value, or one that only waits for a restart. A reload still applies the other lines. */
const NOT_APPLIED = "setting could not be applied";
const TYPO = /^(syntax error|unrecognized)/;
/** The running server's settings from its files. `isUnset`: no line has it, as far as the first syntax error. */
const LOADED = `name, setting, sourcefile AS file,
  lower(name) NOT IN (SELECT lower(name) FROM pg_file_settings WHERE name <> '') AS "isUnset"
  FROM pg_settings WHERE source = 'configuration file'`;
/** The lines to add. They may contain secrets, so they are no argument. Backups skip this name. */
const ADDED = "pgsql_tmp.added";
/** PostgreSQL miscounts a last line that has no end, so such a file only gets that end in this round. */
const EDIT = [
  'umask 077; file=$(realpath "$0"); cd "$(dirname "$file")"; draft=.pointsman-draft',
  `[ -z "$(tail -c 1 "$file")" ] || set -- -e '$a\\'`,
  'sed "$@" "$file" >$draft; chmod --reference="$file" $draft; sync -d $draft; mv -f $draft "$file"; sync -d .',
].join("; ");

interface FileError {
  readonly file: string;
  readonly line: number;
  readonly error: string;
}

interface Loaded {
  readonly file: string;
  readonly name: string;
  readonly setting: string;
  readonly isUnset: boolean;
}

function describe({ file, line, error }: FileError): string {
  return `${file} line ${line} has an error (${error})`;
}

function fault(message: string, blocks = false): HostFault {
  return { code: CONFIG_BROKEN, message, blocks };
}

/** Call this after the other checks: it uses `sql` only if they have left it open. Never rejects. */
export async function configFaults(files: Installation, sql: Session): Promise<HostFault[]> {
  const unlessStopped = async (error: Error): Promise<HostFault[]> =>
    (await exists(files.path("postmaster.pid")).catch(() => true)) ? unchecked(error) : [];
  // The other checks report a server that cannot be read. The second tries are for a restart or a rejoin.
  const find = (): Promise<HostFault[]> => errorFaults(files, sql);
  const faults = sql.isOpen ? await find().catch(find).catch(unlessStopped) : [];
  const remind = (): Promise<HostFault[]> => disabledFaults(files);
  return [...faults, ...(await remind().catch(remind).catch(unchecked))];
}

function unchecked({ message }: Error): HostFault[] {
  return [fault(`the configuration files could not be checked: ${message}`)];
}

async function disabledFaults(files: Installation): Promise<HostFault[]> {
  const { main, auto } = await readConfiguration(files);
  const disabled = main.get(DISABLED) ?? auto.get(DISABLED);
  if (disabled === undefined) return [];
  return [
    fault(
      `the agent has disabled a line of ${disabled.file}, whose error kept PostgreSQL from reloading: replace the comment that begins with \`${DISABLED.trim()}\` with the correct line`,
    ),
  ];
}

async function errorFaults(files: Installation, sql: Session): Promise<HostFault[]> {
  const errors = await sql.rows<FileError>(ERRORS);
  const faults = errors
    .filter(({ error }) => error !== NOT_APPLIED)
    .map((one) =>
      fault(`${describe(one)}, so PostgreSQL cannot reload or start: correct it`, TYPO.test(one.error)),
    );
  if (faults.length > 0 || errors.length === 0) return faults;
  try {
    // Only the server's own program can tell an invalid value from one that waits for a restart.
    await files.configured("port");
    return [];
  } catch (error) {
    const { message } = error as Error;
    if (!message.includes("contains errors")) throw error;
    return [fault(`PostgreSQL would not start again (${lastError(message)}): correct that`)];
  }
}

/** Disables the lines that make the server ignore a reload. Rejects with the line that it cannot disable. */
export async function disableErrors(files: Installation, sql: Session, signal: AbortSignal): Promise<void> {
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const errors = (await sql.rows<FileError>(ERRORS, signal)).filter(({ error }) => error !== NOT_APPLIED);
    const [first] = errors;
    if (first === undefined) return;
    const inFile = errors.filter(({ file }) => file === first.file);
    await disable(files, sql, first.file, inFile, signal).catch((error: Error) => {
      throw new DatabaseError(
        `PostgreSQL cannot reload, because ${describe(first)}: correct it (${error.message})`,
        "database_setup",
      );
    });
  }
}

async function disable(
  files: Installation,
  sql: Session,
  file: string,
  errors: readonly FileError[],
  signal: AbortSignal,
): Promise<void> {
  const loaded = await sql.rows<Loaded>(LOADED, signal);
  // After a missing include, the server does not get as far as postgresql.auto.conf.
  const wouldLose = loaded.some((one) => one.isUnset && !one.file.endsWith(`/${SETTINGS_FILE}`));
  for (const { error } of errors.filter((one) => !TYPO.test(one.error))) {
    const included = /^could not open \w+ "(.*)"/.exec(error)?.[1];
    if (included === undefined || wouldLose || (await exists(included)))
      throw new Error("without that line, other settings would be lost");
  }
  const lines = [...new Set(errors.map(({ line }) => line))];
  // A line that worked before its typo must not fall back to an earlier line or the default, such as `ssl = off`.
  const lastLines = await lastLinesIn(files, file, signal);
  const kept = loaded
    .filter((one) => {
      const last = lastLines.get(one.name.toLowerCase());
      return one.file === file && (last === undefined ? one.isUnset : lines.includes(last));
    })
    .map(({ name, setting }) => `${name} = ${quoted(setting)} # the running value, kept by Pointsman\n`);
  await files.write(ADDED, kept.join(""));
  const edits = [...lines.map((line) => `${line}s/^/${DISABLED}/`), `${lines.at(-1)}r ${files.path(ADDED)}`];
  // The database's owner chooses what is included, so the edit must not have root's rights.
  const command = [
    ...(await files.owner()).prefix,
    "sh",
    "-ec",
    EDIT,
    file,
    ...edits.flatMap((one) => ["-e", one]),
  ];
  try {
    await run("disabling it", await outsideSandbox(command), { signal });
  } finally {
    await files.write(ADDED, null);
  }
}

/** For each name in lower case, the number of the last line that begins with it. */
async function lastLinesIn(
  files: Installation,
  file: string,
  signal: AbortSignal,
): Promise<Map<string, number>> {
  const script = `grep -anoE '^[[:space:]]*[[:alnum:]_.]+' "$1" || [ $? = 1 ]`;
  const found = (await files.shell("reading it", script, [file], { signal })).toLowerCase();
  return new Map([...found.matchAll(/(\d+):\s*(\S+)/g)].map(([, line, name = ""]) => [name, Number(line)]));
}
