/**
 * The database that a copy replaces. It waits inside the data directory, and each tablespace inside its own, because
 * any of them may be a mount point. Its links lead to its own tablespaces, so it can be started where it waits.
 */
import { dirname, join } from "node:path";
import { exists } from "../../../io/files.js";
import { DataDirectory, list } from "../directory.js";
import { type Kept, usedBytes } from "../kept.js";
import { run } from "../programs.js";
import type { Installation } from "./installation.js";
import { linkedTablespaces, ownTablespaces, TABLESPACE_LIST, versionEntries } from "./tablespaces.js";

/** Where the old database waits. It is complete once it has PG_VERSION. Backups skip this name. */
export const OLD = "pgsql_tmp.old";
/** Where a copy arrives. */
export const STAGE = "pgsql_tmp.copy";
/** For the temporary files of the programs that make a copy. */
export const SCRATCH = "pgsql_tmp.scratch";
/** The entries that make up the database. All others, unless they match `NEITHER`, are this site's own files. */
export const DATA: RegExp =
  /^(base|global|pg_(?!logs?$)[a-z_]+|backup_.*|tablespace_map.*|\w+\.signal|promote|postmaster\.pid)$/;
export const NEITHER: RegExp = /^(PG_VERSION|lost\+found|pgsql_tmp.*)$/;

/** Defines `elsewhere`: that entry is pg_wal, and is a link or a mount point, which must stay. */
const ELSEWHERE = 'elsewhere() { [ "$1" = pg_wal ] && { [ -L pg_wal ] || mountpoint -q pg_wal; }; }';
const LOG_FILES = "pg_wal/[0-9A-F]* pg_wal/archive_status pg_wal/summaries";

/** The entry with that name in each tablespace's directory. */
export async function tablespacePaths(files: Installation, name: string): Promise<string[]> {
  return (await ownTablespaces(files)).map(({ path }) => join(path, name));
}

/** The paths of the database's parts outside the data directory. */
export async function tablespaceData(files: Installation): Promise<string[]> {
  const paths: string[] = [];
  for (const { path } of await ownTablespaces(files))
    for (const name of await versionEntries(path, await files.version())) paths.push(join(path, name));
  return paths;
}

export async function dataEntries(files: Installation): Promise<string[]> {
  return (await list(files.path())).filter((name) => DATA.test(name));
}

export async function eraseData(files: Installation): Promise<void> {
  const script = `${ELSEWHERE}; for f; do if elsewhere "$f"; then rm -rf ${LOG_FILES}; else rm -rf "$f"; fi; done`;
  await files.shell("removing the old data", script, [
    ...(await tablespaceData(files)),
    ...(await dataEntries(files)),
  ]);
}

/** The room that `setDataAside` needs, because a log outside the data directory is copied. */
export async function outsideLogBytes(files: Installation, signal: AbortSignal): Promise<number> {
  const answer = await files.shell("finding the log", `${ELSEWHERE}; if elsewhere pg_wal; then echo yes; fi`);
  return answer === "yes" ? usedBytes([files.path("pg_wal/")], signal) : 0;
}

/** Continues an interrupted move. After a complete one, what is in place is only a copy that never followed. */
export async function setDataAside(files: Installation, versionFile: string): Promise<void> {
  if (!(await exists(files.path(OLD, "PG_VERSION")))) {
    const moveSpaces = `for f; do to=\${f%/*}/${OLD}; rm -rf "$to"; mkdir -m 700 "$to"; mv "$f" "$to"; sync -f "$to"; done`;
    const relink = `for link in pg_tblspc/*; do [ ! -d "$link/${OLD}" ] || ln -sfn "$(realpath "$link")/${OLD}" "$link"; done`;
    await files.shell("setting the old tablespaces aside", moveSpaces, await tablespaceData(files));
    const copyLog = `mkdir -p ${OLD}/pg_wal; for w in ${LOG_FILES}; do [ ! -e "$w" ] || cp -R "$w" ${OLD}/pg_wal; done`;
    const move = `for f; do if elsewhere "$f"; then ${copyLog}; else rm -rf "${OLD}/$f"; mv "$f" ${OLD}; fi; done`;
    const script = `${ELSEWHERE}; mkdir -pm 700 ${OLD}; ${move}; (cd ${OLD}; ${relink}); sync -f .; cat >${OLD}/PG_VERSION; sync -f .`;
    await files.shell("setting the old data aside", script, await dataEntries(files), {
      stdinText: versionFile,
    });
  }
  await eraseData(files);
}

/** Keeps the stopped database for good, and returns where. Not inside its directories, which a rewind would clear. */
export async function keepData(
  files: Installation,
  kept: Kept,
  id: string,
  signal: AbortSignal,
): Promise<string> {
  const names = (await list(files.path())).filter((name) => name === "PG_VERSION" || !NEITHER.test(name));
  const keptIn = await kept.keepDirectory(files, id, names, signal);
  const prefix = dirname(keptIn) === kept.directory ? [] : (await files.owner()).prefix;
  for (const { oid, path } of await linkedTablespaces(files)) {
    const entries = await versionEntries(path, await files.version());
    if (entries.length === 0) continue;
    const target = await kept.keepDirectory(
      new DataDirectory(path, "postgres"),
      `${id}-${oid}`,
      entries,
      signal,
    );
    const script = 'cd "$0/pg_tblspc"; ln -sfT "$1" "$2"; sync -d .';
    await run("linking a kept tablespace", [...prefix, "sh", "-ec", script, keptIn, target, oid]);
  }
  return keptIn;
}

export async function eraseOldData(files: Installation): Promise<void> {
  const script = `rm -f ${OLD}/PG_VERSION; rm -rf "$@" ${OLD}`;
  await files.shell("removing the old data", script, await tablespacePaths(files, OLD));
}

/** Call this only once the server follows. */
export async function removeOldData(files: Installation): Promise<void> {
  if (await exists(files.path(OLD))) await eraseOldData(files);
  await files.write(TABLESPACE_LIST, null);
}
