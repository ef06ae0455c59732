/**
 * Takes a primary's unlogged tables through the read-only start that follows a clean shutdown.
 *
 * That start deletes their files and marks pg_control, but runs restore_command first. There a script links the files
 * and copies pg_control. A promotion puts both back if the log still ends with that shutdown, which leaves the
 * directory as the shutdown did. The files alone would not do: pg_control has the counter of unlogged GiST indexes.
 *
 * Invariant: the copy of pg_control is made last and goes first, so without it the tables are empty, never partial.
 */
import { opendir, stat } from "node:fs/promises";
import { join } from "node:path";
import { type HostFault, MOVE_EMPTIES } from "../../../core/model/status/readiness.js";
import { exists } from "../../../io/files.js";
import { listed } from "../differences.js";
import { list, nullIfMissing } from "../directory.js";
import type { Installation } from "./installation.js";
import { FIND_SERVER } from "./processes.js";
import type { Session } from "./session.js";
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

/** The ids of the databases that have an unlogged table or sequence. It runs no program, because upkeep asks often. */
export async function databasesWithUnlogged(files: Installation): Promise<string[]> {
  const version = `PG_${(await files.text("PG_VERSION"))?.trim()}_`;
  const parents = [files.path("base")];
  for (const space of await list(files.path("pg_tblspc"))) {
    const path = files.path(`pg_tblspc/${space}`);
    for (const name of await list(path)) if (name.startsWith(version)) parents.push(join(path, name));
  }
  const found = new Set<string>();
  for (const parent of parents)
    for (const id of await list(parent))
      if (/^\d+$/.test(id) && (await hasInitFork(join(parent, id)))) found.add(id);
  return [...found];
}

/** A directory that takes longer to read is read only a twentieth of the time. */
const SLOW_LOOK_MS = 100;
/** By a database's directory: the last look, which holds until the directory changes. */
const looks = new Map<
  string,
  { readonly changedMs: number; readonly found: Promise<boolean>; keptUntilMs: number }
>();

async function hasInitFork(path: string): Promise<boolean> {
  const changedMs = (await stat(path).catch(nullIfMissing))?.ctimeMs ?? 0;
  const [last, beganMs] = [looks.get(path), performance.now()];
  if (last !== undefined && (last.changedMs === changedMs || beganMs < last.keptUntilMs)) return last.found;
  const look = { changedMs, found: findInitFork(path), keptUntilMs: 0 };
  looks.set(path, look);
  const found = await look.found.catch((error) => {
    looks.delete(path);
    throw error;
  });
  const tookMs = performance.now() - beganMs;
  if (tookMs > SLOW_LOOK_MS) look.keptUntilMs = beganMs + 20 * tookMs;
  return found;
}

/** Reads in pieces: a database may have a million files, and the agent has a lease to renew. */
async function findInitFork(path: string): Promise<boolean> {
  const entries = await opendir(path, { bufferSize: 1024 }).catch(nullIfMissing);
  for await (const { name } of entries ?? []) if (name.endsWith("_init")) return true;
  return false;
}

/** The fault for the databases whose unlogged tables a move would empty. Those under `intended` stop no move. */
export async function unloggedFaults(
  server: Installation,
  isPatroni: boolean,
  intended: readonly string[],
  sql: Session,
): Promise<HostFault[]> {
  const ids = await databasesWithUnlogged(server);
  if (ids.length === 0) return [];
  const databases = await sql.rows<{ datname: string }>(
    `datname FROM pg_database WHERE oid IN (${ids.join()}) ORDER BY 1`,
  );
  const names = databases.map(({ datname }) => `unlogged tables in ${datname}`);
  const unlisted = names.filter((name) => !intended.includes(name));
  const quoted = (some: readonly string[]): string => listed(some.map((name) => `\`${name}\``));
  if (unlisted.length > 0) {
    const message = `a move would empty ${quoted(unlisted)}: run \`ALTER TABLE ... SET LOGGED\`, or list that under \`intended\` in the agent's file at every site`;
    return [{ code: MOVE_EMPTIES, message, blocks: false }];
  }
  const causes = isPatroni
    ? "move, crash, change of leader, and restart other than `patronictl restart`"
    : "move, crash or lapsed lease";
  const message = `as intended, ${quoted(names)} are emptied by every ${causes}`;
  return names.length === 0 ? [] : [{ code: "database_caution", message, blocks: false }];
}
