/** Replaces this server's data with the source's. The directory is marked first, so half a copy is never promoted. */
import { randomUUID } from "node:crypto";
import { resolve } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import type { Report } from "../driver.js";
import { DatabaseError } from "../error.js";
import { sizeText, usedBytes } from "../kept.js";
import { run } from "../programs.js";
import type { Server } from "./server.js";
import { PREAMBLE, quote, type Session } from "./session.js";

const WATCH_MS = 2000;
const DIRECTORIES = [
  "innodb_data_home_dir",
  "innodb_log_group_home_dir",
  "innodb_undo_directory",
  "aria_log_dir_path",
];
const NOT_INNODB = `SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.tables WHERE engine NOT IN ('InnoDB', 'MEMORY', 'BLACKHOLE')
  AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') LIMIT 5`;

interface Order {
  readonly from: SiteId;
  readonly source: Session;
  readonly report: Report;
  /** Saves the stopped server's files. */
  readonly keep: (() => Promise<void>) | undefined;
}

export async function missingGrants(
  session: Session,
  needed: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  const lines = await session.column("SHOW GRANTS", signal);
  const granted = lines.flatMap((line) => /^GRANT (.*?) ON \*\.\*/.exec(line)?.[1]?.split(/, ?/) ?? []);
  return granted.includes("ALL PRIVILEGES") ? "" : needed.filter((one) => !granted.includes(one)).join(", ");
}

/** Rejects if a copy would fail, or silently leave something out. */
export async function requireCopyable(
  server: Server,
  from: SiteId,
  source: Session,
  signal: AbortSignal,
): Promise<void> {
  const refuse = (why: string): never => {
    throw new DatabaseError(`site ${from} cannot be copied, because ${why}`, "database_setup");
  };
  const [options, { grants, plugin }] = [await server.options(), server.dialect];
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
  const tables = await source.column(NOT_INNODB, signal, 60_000);
  if (tables.length > 0)
    refuse(`only InnoDB has snapshots: run \`ALTER TABLE ... ENGINE = InnoDB\` for ${tables.join(", ")}`);
}

export async function copy(
  server: Server,
  { from, source, report, keep }: Order,
  signal: AbortSignal,
): Promise<void> {
  await server.requireReadOnlyStart();
  await requireCopyable(server, from, source, signal);
  await server.dialect.requireExactCopy?.(server, from, source, signal);
  report("copying");
  if (server.dialect.copiesInPlace && keep === undefined && (await server.contents()) === "database")
    await server.setMark({ role: "rebuilding" });
  else await startEmpty(server, keep, signal);

  // A copy would wait for hours for a source that has vanished.
  const lost = new AbortController();
  let size = "";
  const watch = setInterval(() => {
    report(`copying${size}`);
    source.run("DO 0", signal, 30_000).catch((error: Error) => lost.abort(error));
    usedBytes([server.path()], signal).then(
      (bytes) => (size = `: ${sizeText(bytes)} so far`),
      () => {},
    );
  }, WATCH_MS);
  try {
    await server.dialect.copy(server, from, AbortSignal.any([signal, lost.signal]));
  } catch (error) {
    // The server might go on by itself.
    await server.halt(0, signal);
    throw lost.signal.reason ?? error;
  } finally {
    clearInterval(watch);
  }
  await server.setMark({ role: "replica" });
}

/** Starts a new database that has only the agent's account. */
async function startEmpty(server: Server, keep: Order["keep"], signal: AbortSignal): Promise<void> {
  // It is created in a directory of its own, because the host's files would be in the way.
  const draft = server.path(`.new-${randomUUID().slice(0, 8)}`);
  const command = [
    ...(await server.dialect.initialize(server, `${draft}.sql`)),
    ...[`--datadir=${draft}`, "--skip-log-bin"],
    // The agent's sandbox can write nowhere else.
    ...[`--tmpdir=${server.path()}`, `--pid-file=${draft}.pid`, `--log-error=${server.path("server.log")}`],
  ];
  const account = `${quote(server.config.user)}@localhost`;
  const stdinText = `${PREAMBLE};\nFLUSH PRIVILEGES;\nCREATE USER ${account} IDENTIFIED BY ${quote(await server.password())};\nGRANT ALL ON *.* TO ${account};\n`;
  await run("creating the data directory", [
    ...(await server.owner()).prefix,
    "mkdir",
    "-p",
    "-m",
    "700",
    server.path(),
  ]);
  await server.halt(0, signal);
  await keep?.();
  await server.setMark({ role: "rebuilding" });
  await server.shell("emptying the data directory", 'rm -rf -- .new-* "$@"', await server.dataFiles(), {
    signal,
  });
  const create = `umask 077; sql=$1; shift; trap 'rm "$sql"' EXIT; cat >"$sql"; "$@" >>server.log 2>&1 || { echo "see $PWD/server.log"; exit 1; }`;
  await server.shell("creating a database", create, [`${draft}.sql`, ...command], { signal, stdinText });
  await server.shell(
    "moving the new database",
    'for f in "$1"/*; do [ -e "$(basename "$f")" ] || mv "$f" .; done; rm -rf .new-*',
    [draft],
  );
  await server.boot(signal);
}
