/** Proves that this host could copy another site's database. It changes nothing, so the check runs it too. */
import { dirname } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import { exists } from "../../../io/files.js";
import { DatabaseError } from "../error.js";
import { hasRoom, requireRoom, usedBytes } from "../kept.js";
import { run } from "../programs.js";
import { dataEntries, OLD, STAGE } from "./old-data.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";

/**
 * SQL: the size of the data directory. It lists each directory and opens each file, as a copy or rewind will, except
 * for empty files, which may be sockets or pipes.
 */
const WALK = `WITH RECURSIVE entry AS (
  SELECT '.' AS path, true AS isdir, 0::bigint AS size
  UNION ALL SELECT path || '/' || name, found.isdir, found.size
  FROM entry, pg_ls_dir(CASE WHEN entry.isdir THEN path END, true, false) name, pg_stat_file(path || '/' || name, true) found
  WHERE name !~ '^(pgsql_tmp.*|pg_wal)$' AND (path !~ '^./pg_tblspc/[0-9]+$' OR name ~ '^PG_'))
SELECT sum(size) FILTER (WHERE path !~ '^./pg_tblspc/') FROM entry
WHERE CASE WHEN NOT isdir AND size > 0 THEN pg_read_binary_file(path, 0, 0, true) IS NOT NULL END`;

/** Resolves with the size of a copy, for which there is room at least once the old data is gone. */
export async function proveCopy(
  server: Server,
  from: SiteId,
  source: Session,
  signal: AbortSignal,
): Promise<number> {
  const { data } = server.config;
  const { prefix } = await server.owner();
  const version = await source.run("SELECT left(current_setting('server_version_num'), 2)", signal);
  const installed = await run("postgres", [...prefix, await server.program("postgres", version), "-V"]);
  if (/\d+/.exec(installed)?.[0] !== version)
    throw new DatabaseError(
      `site ${from} runs PostgreSQL ${version}, but this host has ${installed}: install that version, and set \`bin\``,
      "database_setup",
    );
  await server.program("pg_basebackup", version);
  await server.proveReplicationLogin(from, signal);
  const size = await source.run(WALK, signal, 0).catch((error: Error) => {
    if (!/could not (open|stat|read)/.test(error.message)) throw error;
    throw new DatabaseError(
      `site ${from} cannot be copied (${error.message}): move that entry out of its data directory, or \`chown\` it to the directory's owner`,
      "database_setup",
    );
  });
  const bytes = Number.parseInt(size, 10);
  const disk = (await exists(data)) ? data : dirname(data);
  if (await hasRoom(disk, bytes)) return bytes;
  // The log may be on another disk, and the copy needs room for its own.
  const erasable = [...(await dataEntries(server)), OLD, STAGE].filter((name) => name !== "pg_wal");
  const paths = erasable.map((name) => server.path(name));
  await requireRoom(disk, bytes - (await usedBytes(paths, signal)), "a copy");
  return bytes;
}
