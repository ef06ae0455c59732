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
/** The running server's settings that no line of its files has any more. A reload would reset them. */
const UNSET = `name, setting, sourcefile AS file FROM pg_settings WHERE source = 'configuration file'
  AND lower(name) NOT IN (SELECT lower(name) FROM pg_file_settings WHERE name <> '')`;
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

function describe({ file, line, error }: FileError): string {
  return `${file} line ${line} has an error (${error})`;
}

/** Call this after the other checks: it uses `sql` only if they have left it open. Never rejects. */
export async function configFaults(files: Installation, sql: Session): Promise<HostFault[]> {
  const fault = (message: string, blocks = false): HostFault => ({ code: CONFIG_BROKEN, message, blocks });
  // The other checks report a server or a file that cannot be read.
  const errors = sql.isOpen ? await sql.rows<FileError>(ERRORS).catch(() => []) : [];
  const faults = errors
    .filter(({ error }) => error !== NOT_APPLIED)
    .map((one) =>
      fault(`${describe(one)}, so PostgreSQL cannot reload or start: correct it`, TYPO.test(one.error)),
    );
  const invalid = faults.length === 0 && errors.length > 0 ? await invalidValue(files) : null;
  if (invalid !== null) faults.push(fault(`PostgreSQL would not start again (${invalid}): correct that`));
  const stored = await readConfiguration(files).catch(() => null);
  const disabled = stored?.main.get(DISABLED) ?? stored?.auto.get(DISABLED);
  if (disabled !== undefined)
    faults.push(
      fault(
        `the agent has disabled a line of ${disabled.file}, whose error kept PostgreSQL from reloading: replace the comment that begins with \`${DISABLED.trim()}\` with the correct line`,
      ),
    );
  return faults;
}

/** Only the server's own program can tell an invalid value from one that waits for a restart. */
async function invalidValue(files: Installation): Promise<string | null> {
  const output = await files.configured("port").catch(() => "");
  return output.includes("contains errors") ? lastError(output) : null;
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
  const unset = await sql.rows<Record<"name" | "setting" | "file", string>>(UNSET, signal);
  // After a missing include, the server does not get as far as postgresql.auto.conf.
  const wouldLose = unset.some((one) => !one.file.endsWith(`/${SETTINGS_FILE}`));
  for (const { error } of errors.filter((one) => !TYPO.test(one.error))) {
    const included = /^could not open \w+ "(.*)"/.exec(error)?.[1];
    if (included === undefined || wouldLose || (await exists(included)))
      throw new Error("without that line, other settings would be lost");
  }
  // A line that worked before its typo must not fall back to the default, such as `ssl = off`.
  const kept = unset
    .filter((one) => one.file === file)
    .map(({ name, setting }) => `${name} = ${quoted(setting)} # the running value, kept by Pointsman\n`);
  await files.write(ADDED, kept.join(""));
  const lines = [...new Set(errors.map(({ line }) => line))];
  const edits = [...lines.map((line) => `${line}s/^/${DISABLED}/`), `${lines[0]}r ${files.path(ADDED)}`];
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
