/** The database that a copy replaces. It waits inside the data directory, which may be a mount point. */
import { exists } from "../../../io/files.js";
import { list } from "../directory.js";
import { usedBytes } from "../kept.js";
import type { Installation } from "./installation.js";

/** Backups skip this name. It is complete once it has PG_VERSION. */
export const OLD = "pgsql_tmp.old";
/** Where a copy arrives. */
export const STAGE = "pgsql_tmp.copy";
/** The entries that make up the database. All others, except for those of `NEITHER`, are this site's own files. */
export const DATA: RegExp =
  /^(base|global|pg_(?!logs?$)[a-z_]+|backup_.*|tablespace_map.*|\w+\.signal|promote|postmaster\.pid)$/;
export const NEITHER: RegExp = /^(PG_VERSION|lost\+found|pgsql_tmp.*)$/;

/** Defines `elsewhere`: that entry is pg_wal, and is a link or a mount point, which must stay. */
const ELSEWHERE = 'elsewhere() { [ "$1" = pg_wal ] && { [ -L pg_wal ] || mountpoint -q pg_wal; }; }';
const LOG_FILES = "pg_wal/[0-9A-F]* pg_wal/archive_status pg_wal/summaries";

export async function dataEntries(files: Installation): Promise<string[]> {
  return (await list(files.path())).filter((name) => DATA.test(name));
}

export async function eraseData(files: Installation): Promise<void> {
  const script = `${ELSEWHERE}; for f; do if elsewhere "$f"; then rm -rf ${LOG_FILES}; else rm -rf "$f"; fi; done`;
  await files.shell("removing the old data", script, await dataEntries(files));
}

/** The room that `setDataAside` needs, because a log outside the data directory is copied. */
export async function outsideLogBytes(files: Installation, signal: AbortSignal): Promise<number> {
  const answer = await files.shell("finding the log", `${ELSEWHERE}; if elsewhere pg_wal; then echo yes; fi`);
  return answer === "yes" ? usedBytes([files.path("pg_wal/")], signal) : 0;
}

/** Continues an interrupted move. After a complete one, what is in place is only a copy that never followed. */
export async function setDataAside(files: Installation, versionFile: string): Promise<void> {
  if (!(await exists(files.path(OLD, "PG_VERSION")))) {
    const copyLog = `mkdir -p ${OLD}/pg_wal; for w in ${LOG_FILES}; do [ ! -e "$w" ] || cp -R "$w" ${OLD}/pg_wal; done`;
    const move = `for f; do if elsewhere "$f"; then ${copyLog}; else rm -rf "${OLD}/$f"; mv "$f" ${OLD}; fi; done`;
    const script = `${ELSEWHERE}; mkdir -pm 700 ${OLD}; ${move}; sync -f .; cat >${OLD}/PG_VERSION; sync -f .`;
    await files.shell("setting the old data aside", script, await dataEntries(files), {
      stdinText: versionFile,
    });
  }
  await eraseData(files);
}

export async function removeOldData(files: Installation): Promise<void> {
  if (await exists(files.path(OLD)))
    await files.shell("removing the old data", `rm -f ${OLD}/PG_VERSION; rm -rf ${OLD}`);
}
