/**
 * Takes a primary's unlogged tables through the read-only start that follows a clean shutdown.
 *
 * That start deletes their files and marks pg_control, but runs restore_command first. There a script links the files
 * and copies pg_control. A promotion puts both back if the log still ends with that shutdown, which leaves the
 * directory as the shutdown did. The files alone would not do: pg_control has the counter of unlogged GiST indexes.
 *
 * Invariant: the copy of pg_control is made last and goes first, so without it the tables are empty, never partial.
 */
import { exists } from "../../../io/files.js";
import type { Installation } from "./installation.js";
import { FIND_SERVER } from "./processes.js";
import { CHECKPOINT_BYTES, Log } from "./wal.js";

/** A folder in the data directory, and in each database's, because a link cannot leave its disk. Backups skip it. */
const SAVED = "pgsql_tmp.unlogged";
const CONTROL = `${SAVED}/pg_control`;
const SCRIPT = `${SAVED}.sh`;
const DATABASES = "base/[0-9]* pg_tblspc/*/PG_$(cat PG_VERSION)_*/[0-9]*";
/** Prints every file of the relations in the current directory that have an init fork, except that fork. */
const FILES = `ls -f | awk -F '[._]' '/^[0-9]+_init$/ { unlogged[$1]; next } { relation[$0] = $1 }
  END { for (file in relation) if (relation[file] in unlogged) print file; exit NR == 0 }'`;
const ANY = `for d in ${DATABASES}; do set -- "$d"/[0-9]*_init; [ ! -e "$1" ] || echo "$d"; done`;
const DROP = `rm -f ${CONTROL}; for d in ${DATABASES}; do rm -rf "$d/${SAVED}"; done; rm -rf ${SAVED}`;

/** The last comparison is for a script that has outlived its server. */
const SAVE = `# Pointsman keeps unlogged tables through a clean restart.
[ $(od -An -j16 -N4 -tu4 global/pg_control) = 1 ] && ! cmp -s global/pg_control ${CONTROL} || exit 0
databases=$(${ANY})
[ -n "$databases" ] || exit 0
${DROP}
mkdir ${SAVED}; cp global/pg_control ${CONTROL}.new; echo "$databases" >${SAVED}/list
for d in $databases; do (
  cd "$d"; mkdir ${SAVED}; ${FILES} >${SAVED}/list
  xargs -r ln -t ${SAVED} <${SAVED}/list; sync -d ${SAVED}/list ${SAVED} .
) done
sync -d ${SAVED}/*; cmp global/pg_control ${CONTROL}.new; mv ${CONTROL}.new ${CONTROL}
`;
const PUT_BACK = `while read -r d; do (cd "$d/${SAVED}"; xargs -r ln -ft .. <list; sync -d ..); done <${SAVED}/list
${FIND_SERVER}; if scan; then echo "the server was started meanwhile"; exit 1; fi
mv ${CONTROL} global/pg_control; sync -d global ${SAVED}`;

/** The part of restore_command that saves the tables. It always succeeds. */
export const SAVE_UNLOGGED: string = `{ [ ! -s ${SCRIPT} ] || flock . sh -e ${SCRIPT} || :; }`;

/** Drops what was saved, and says whether the next start saves anything. */
export async function resetUnlogged(files: Installation, savesNext: boolean): Promise<void> {
  if (await exists(files.path(SAVED))) await files.shell("removing saved unlogged tables", DROP);
  await files.write(SCRIPT, savesNext ? SAVE : null);
}

/** Whether tables were saved after a shutdown whose checkpoint is still the last record of the log. */
export async function hasSavedUnlogged(
  files: Installation,
  signal: AbortSignal,
): Promise<boolean | "unknown"> {
  const saved = await files.bytes(CONTROL);
  if (saved === null || saved.length < 40) return false;
  const { system, checkpoint, isInRecovery } = await files.control();
  const isSame = `${saved.readBigInt64LE(0)}` === system && Number(saved.readBigUInt64LE(32)) === checkpoint;
  if (!isSame || !isInRecovery) return false;
  const log = await Log.open(files, signal);
  const end = await log.end().catch(() => null);
  return end === null ? "unknown" : end === checkpoint + CHECKPOINT_BYTES;
}

/** For a stopped primary that is about to resume. A failure is no reason to stay down, so it resolves with a remark. */
export async function putUnloggedBack(files: Installation, signal: AbortSignal): Promise<string> {
  if ((await hasSavedUnlogged(files, signal)) !== true) return "";
  return files.shell("keeping its unlogged tables", PUT_BACK, [], { signal }).then(
    () => ", and has kept its unlogged tables",
    (error: Error) => `, but ${error.message}`,
  );
}

/** Null: no database has an unlogged table or sequence. */
export async function unloggedCaution(
  files: Installation,
  isPatroni: boolean,
  hasRestoreCommand: boolean,
): Promise<string | null> {
  if ((await files.shell("looking for unlogged tables", ANY)) === "") return null;
  const emptied = "unlogged tables are emptied by every move, crash or lapsed lease";
  const remedy = "run `ALTER TABLE ... SET LOGGED` on those whose rows you need";
  if (isPatroni)
    return `${emptied}, change of leader, and restart other than \`patronictl restart\`: ${remedy}`;
  if (hasRestoreCommand) return `${emptied}, though not by a clean restart under a hold: ${remedy}`;
  return `${emptied}: ${remedy}. A clean restart empties them too, unless the server has a restore_command: without an archive, run \`ALTER SYSTEM SET restore_command = 'false'\` and \`SELECT pg_reload_conf()\``;
}
