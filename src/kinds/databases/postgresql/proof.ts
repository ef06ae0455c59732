/** Proves that this host could copy another site's database. It changes nothing, so the check runs it too. */
import { stat } from "node:fs/promises";
import type { SiteId } from "../../../core/base/ids.js";
import { nullIfMissing } from "../directory.js";
import { DatabaseError } from "../error.js";
import { hasRoom, requireRoom, usedBytes } from "../kept.js";
import { run } from "../programs.js";
import { dataEntries, OLD, STAGE, tablespaceData, tablespacePaths } from "./old-data.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import {
  nearestExisting,
  requireUsable,
  type SourceTablespace,
  sandboxPaths,
  sourceTablespaces,
} from "./tablespaces.js";

export interface CopyPlan {
  readonly bytes: number;
  readonly tablespaces: readonly SourceTablespace[];
  /** What the copy needs on each file system. The first holds the data directory. */
  readonly disks: readonly Disk[];
}

interface Disk {
  readonly device: number;
  readonly directory: string;
  bytes: number;
}

/**
 * SQL: the sizes by tablespace; the data directory has the key "". It lists each directory and opens each file, as a
 * copy or rewind will, except for empty files, which may be sockets or pipes.
 */
const WALK = `WITH RECURSIVE entry AS (
  SELECT '.' AS path, true AS isdir, 0::bigint AS size
  UNION ALL SELECT path || '/' || name, found.isdir, found.size
  FROM entry, pg_ls_dir(CASE WHEN entry.isdir THEN path END, true, false) name, pg_stat_file(path || '/' || name, true) found
  WHERE name !~ '^(pgsql_tmp.*|pg_wal)$' AND (path !~ '^./pg_tblspc/[0-9]+$' OR name ~ ('^PG_' || left(current_setting('server_version_num'), 2))))
SELECT json_object_agg(oid, bytes) FROM (
  SELECT coalesce(substring(path from '^./pg_tblspc/([0-9]+)'), '') AS oid, sum(size) AS bytes FROM entry
  WHERE CASE WHEN NOT isdir AND size > 0 THEN pg_read_binary_file(path, 0, 0, true) IS NOT NULL END GROUP BY 1) sizes`;

/** Rejects unless a copy can be made and has room, at least once the old data is gone. */
export async function proveCopy(
  server: Server,
  from: SiteId,
  source: Session,
  signal: AbortSignal,
): Promise<CopyPlan> {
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
  const sizes = await source.runSlow(WALK, signal).catch((error: Error) => {
    if (!/could not (open|stat|read)/.test(error.message)) throw error;
    throw new DatabaseError(
      `site ${from} cannot be copied (${error.message}): move that entry out of its data directory, or \`chown\` it to the directory's owner`,
      "database_setup",
    );
  });
  const tablespaces = await sourceTablespaces(server, source, signal);
  for (const tablespace of tablespaces) await requireUsable(server, tablespace, version);
  const disks: Disk[] = [];
  for (const [oid, bytes] of Object.entries<number>(JSON.parse(sizes)).sort()) {
    const directory = await nearestExisting(tablespaces.find((one) => one.oid === oid)?.path ?? data);
    const { dev: device } = await stat(directory);
    const disk = disks.find((one) => one.device === device);
    if (disk === undefined) disks.push({ device, directory, bytes });
    else disk.bytes += bytes;
  }
  for (const { device, directory, bytes } of disks)
    if (!(await hasRoom(directory, bytes)))
      await requireRoom(directory, bytes - (await erasableBytes(server, device, signal)), "a copy");
  return { bytes: disks.reduce((sum, { bytes }) => sum + bytes, 0), tablespaces, disks };
}

async function erasableBytes(server: Server, device: number, signal: AbortSignal): Promise<number> {
  // The copy needs room for its own log.
  const names = [...(await dataEntries(server)), OLD, STAGE].filter((name) => name !== "pg_wal");
  const paths = [
    ...names.map((name) => server.path(name)),
    ...(await tablespaceData(server)),
    ...(await tablespacePaths(server, OLD)),
    ...(await tablespacePaths(server, STAGE)),
  ];
  const found = await Promise.all(paths.map((path) => stat(path).catch(nullIfMissing)));
  return usedBytes(
    paths.filter((_, at) => found[at]?.dev === device),
    signal,
  );
}

/** See `Database.pathsForCopy`. */
export async function pathsForCopy(server: Server): Promise<string[]> {
  const ask = async (site: SiteId): Promise<string[]> =>
    server.remote(server.address(site), (session) => sandboxPaths(server, session));
  return (await Promise.all(server.others.map((site) => ask(site).catch(() => [])))).flat();
}
