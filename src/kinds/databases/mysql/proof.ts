/** Shows that a copy would work, both in the preflight check and before anything is erased. */
import { resolve } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import { DATABASE_SLOW_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import { DatabaseError } from "../error.js";
import { hasRoom, requireRoom, usedBytes } from "../kept.js";
import type { Server } from "./server.js";
import { quote, type Session } from "./session.js";

export const DIRECTORIES = [
  "innodb_data_home_dir",
  "innodb_log_group_home_dir",
  "innodb_undo_directory",
  "aria_log_dir_path",
];
const STORED = `SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.tables WHERE engine NOT IN ('MEMORY', 'BLACKHOLE')
  AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')`;
/** The server lists a table that it cannot open without an engine, and with the error as its comment. */
const CONTENTS = `SELECT COALESCE(SUM(data_length + index_length), 0) bytes,
  MIN(IF(engine IS NULL AND table_comment <> 'VIEW', CONCAT(table_schema, '.', table_name, ' (', LEFT(table_comment, 120), ')'), NULL)) broken
  FROM information_schema.tables WHERE table_schema NOT IN ('sys', 'information_schema', 'performance_schema')`;

export async function missingGrants(
  session: Session,
  needed: readonly string[],
  signal: AbortSignal,
  account?: string,
): Promise<string> {
  const lines = await session.column(`SHOW GRANTS${account === undefined ? "" : ` FOR ${account}`}`, signal);
  const granted = lines.flatMap((line) => /^GRANT (.*?) ON \*\.\*/.exec(line)?.[1]?.split(/, ?/) ?? []);
  return granted.includes("ALL PRIVILEGES") ? "" : needed.filter((one) => !granted.includes(one)).join(", ");
}

/** Rejects if a copy would fail, or silently leave something out. Resolves with its estimated size. */
export async function requireCopyable(
  server: Server,
  from: SiteId,
  source: Session,
  signal: AbortSignal,
): Promise<number> {
  const refuse = (why: string): never => {
    throw new DatabaseError(`site ${from} cannot be copied, because ${why}`, "database_setup");
  };
  const [options, { engines, grants, plugin }] = [await server.options(), server.dialect];
  const outside = DIRECTORIES.find((name) => resolve(server.path(), options[name] ?? "") !== server.path());
  if (outside !== undefined) refuse(`${outside} is not the data directory: build replicas yourself`);
  const missing = await missingGrants(source, grants, signal);
  if (missing !== "")
    refuse(`${server.config.user} lacks privileges there: \`GRANT ${missing} ON *.*\` to it`);
  if (plugin !== undefined) {
    if (server.config.hosts[from]?.startsWith("["))
      refuse("the clone plugin takes no IPv6 address: write a host name in `hosts`");
    const loaded = await source.column("SELECT plugin_library FROM information_schema.plugins", signal);
    if (!loaded.includes(plugin) || !options["plugin_load_add"]?.includes(plugin))
      refuse(`a plugin is missing: add \`plugin_load_add = ${plugin}\` at every site, and restart`);
  }
  const others = `${STORED} AND engine NOT IN (${engines.map(quote).join()}) LIMIT 5`;
  const tables = await source.column(others, signal, DATABASE_SLOW_QUERY_MS_MAX);
  if (tables.length > 0)
    refuse(`only InnoDB has snapshots: run \`ALTER TABLE ... ENGINE = InnoDB\` for ${tables.join(", ")}`);
  const [[{ bytes, broken } = {}] = []] = await source.run(CONTENTS, signal, DATABASE_SLOW_QUERY_MS_MAX);
  // The plugin copies files, whatever is in them.
  if (broken && plugin === undefined) refuse(`it cannot open ${broken}: repair or drop that`);
  await server.dialect.proveTools(server, from, source, signal).catch((error: Error) => {
    if (signal.aborted || !(error instanceof DatabaseError)) throw error;
    refuse(error.message);
  });
  return Number(bytes);
}

/** Rejects if a copy of that size would not even fit in place of this database. */
export async function requireSpace(server: Server, bytes: number, signal: AbortSignal): Promise<void> {
  if (await hasRoom(server.path(), bytes)) return;
  await requireRoom(server.path(), bytes - (await ownBytes(server, signal)), "a copy of the other site");
}

export async function ownBytes(server: Server, signal: AbortSignal): Promise<number> {
  return usedBytes(
    (await server.dataFiles()).map((name) => server.path(name)),
    signal,
  );
}
