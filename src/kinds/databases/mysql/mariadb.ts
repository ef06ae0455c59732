/** MariaDB's dialect. A copy is a dump, because mariadb-backup cannot reach another host's files. */
import { randomInt } from "node:crypto";
import { basename } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import { baseEnvironment } from "../../../io/exec/run-command.js";
import { DatabaseError } from "../error.js";
import { addressOf } from "../hosts.js";
import { usedBytes } from "../kept.js";
import type { Dialect, Surplus } from "./dialect.js";
import { count, latest } from "./gtids.js";
import { removeOld } from "./old-data.js";
import type { Server } from "./server.js";
import { quote } from "./session.js";

/** The server adds the privilege to grants of SUPER from before 10.5.2. Its own list shows that, but lacks roles. */
const PASSES_READ_ONLY = `SELECT CONCAT(user, '@', host) FROM mysql.global_priv WHERE (
  BINARY CONCAT("'", user, "'@'", host, "'") IN (SELECT BINARY grantee FROM information_schema.user_privileges WHERE privilege_type = 'READ_ONLY ADMIN')
  OR CAST(JSON_VALUE(priv, '$.access') AS UNSIGNED) & 1 << IF(JSON_VALUE(priv, '$.version_id') >= 100502, 33, 15))`;
const DUMP =
  "--single-transaction --flush-privileges --routines --events --hex-blob --default-character-set=utf8mb4 --dump-history --max-allowed-packet=1G --ignore-table=mysql.gtid_slave_pos";
const ALL = "--all-databases";
const DISCARD = ["wc", "-c"];
/** A dump has six digits of a FLOAT, and text in UTF-8. With the binary character set it would damage ENUM and UUID. */
const INEXACT = `SELECT table_schema, table_name, column_name, character_set_name FROM information_schema.columns
  WHERE (data_type = 'float' AND numeric_scale IS NULL OR character_set_name NOT RLIKE '^(utf|latin1|binary)')
  AND table_schema NOT IN ('sys', 'information_schema', 'performance_schema')`;
/** Since 11.4, a client would otherwise refuse a server without TLS, even on its socket. */
const CLIENT = ["--no-defaults", "--skip-ssl-verify-server-cert"];
const SCAN_MS = 3_600_000;
/** A flashback is built in memory. */
const FLASHBACK_BYTES_MAX = 256 * 2 ** 20;

/** Reads `mariadb-binlog -v`. Prints the commits, each table with the width of its row images, and any other event. */
const SUMMARY = `function end() { if (width) seen[table " " width]; width = 0 }
/^###   @/ { width++; next }
{ end() }
/^### (INSERT|UPDATE|DELETE)/ { table = substr($0, index($0, "\`")) }
/^#[0-9]+ .*server id/ {
  split($2, word, /[ :]/)
  if (word[1] == "Xid") commits++
  else if (word[1] == "GTID") begun++
  else if (word[1] !~ /^(Start|Stop|Rotate|Gtid|Binlog|Table_map|(Annotate|Write|Update|Delete)_rows)$/) seen[word[1] " events"]
}
END { print (begun == commits ? commits : -1); for (one in seen) print one }`;

/** The tables whose row events show every change, in the form of SUMMARY. A cascade is not logged. */
const REVERSIBLE = `SELECT CONCAT('\`', table_schema, '\`.\`', table_name, '\` ', COUNT(*)) FROM information_schema.columns
  WHERE (table_schema, table_name) NOT IN (
    SELECT table_schema, table_name FROM information_schema.tables WHERE engine <> 'InnoDB' OR table_type <> 'BASE TABLE'
    UNION SELECT event_object_schema, event_object_table FROM information_schema.triggers
    UNION SELECT unique_constraint_schema, referenced_table_name FROM information_schema.referential_constraints
      WHERE CONCAT(update_rule, delete_rule) RLIKE 'CASCADE|SET')
  GROUP BY table_schema, table_name`;

export const MARIADB: Dialect = {
  name: "MariaDB",
  owner: "mysql",
  processes: "mariadbd|mysqld",
  program: "mariadbd",
  since: "10.11",
  whyAsynchronous:
    "MariaDB's semi-synchronous replication accepts any replica's acknowledgement, and a replica that restarts drops what it has not applied",
  readOnly: "read_only",
  settings: { gtid_strict_mode: "ON", log_slave_updates: "ON", binlog_format: "ROW" },
  grants: [
    "REPLICATION SLAVE",
    "REPLICATION MASTER ADMIN",
    "BINLOG MONITOR",
    "SLAVE MONITOR",
    "SELECT",
    "SHOW VIEW",
    "TRIGGER",
    "EVENT",
    "EXECUTE",
    "RELOAD",
  ],
  hazards: [
    [
      `${PASSES_READ_ONLY} AND user <> SUBSTRING_INDEX(USER(), '@', 1) AND NOT (host = 'localhost' AND user IN ('root', 'mysql', 'debian-sys-maint'))`,
      "some accounts can write to a replica: run `REVOKE READ_ONLY ADMIN ON *.* FROM ...` for",
    ],
    [
      `SELECT CONCAT(db, '.', name) FROM mysql.event WHERE @@event_scheduler = 'ON' AND status = 'ENABLED' AND definer IN (${PASSES_READ_ONLY})`,
      "some events would write on a restarted old primary: choose a definer without READ_ONLY ADMIN for",
    ],
    [
      `SELECT CONCAT(db, '.', name) FROM mysql.proc WHERE type <> 'FUNCTION' AND security_type = 'DEFINER' AND db NOT IN ('sys', 'mysql') AND definer IN (${PASSES_READ_ONLY})`,
      "some procedures let any caller write to a replica or an old primary: choose a definer without READ_ONLY ADMIN for",
    ],
  ],
  sql: {
    origin: "@@global.server_id",
    executed: "@@gtid_binlog_state",
    replicated: "@@gtid_slave_pos",
    unlogged: "IF(@@log_slave_updates AND @@gtid_binlog_state <> '', '', @@gtid_slave_pos)",
    upstreams: "SHOW ALL REPLICAS STATUS",
    logEnd: "SHOW BINLOG STATUS",
    replicas: "SHOW REPLICA HOSTS",
  },
  changeSource: (options, executed) =>
    `${setPosition(executed)};
    CHANGE MASTER TO MASTER_${options.join(", MASTER_")}, MASTER_USE_GTID = slave_pos`,
  resume({ Replica_IO_Running, Relay_Log_File = "", Relay_Log_Pos }) {
    // With GTIDs, the first thread to start deletes the relay log.
    const keep = `CHANGE MASTER TO MASTER_USE_GTID = no, RELAY_LOG_FILE = ${quote(Relay_Log_File)}, RELAY_LOG_POS = ${Relay_Log_Pos};`;
    return `${Replica_IO_Running === "No" ? keep : ""} START REPLICA SQL_THREAD`;
  },
  lister: (ranges) =>
    `mariadb-binlog -v --skip-gtid-strict-mode --start-position=${ranges.map(({ stream, origin, first }) => `${stream}-${origin}-${first - 1}`).join()}`,
  initialize: async (server, file) => [
    ...(await server.command("mariadb-install-db")),
    "--skip-test-db",
    "--skip-name-resolve",
    `--extra-file=${file}`,
  ],
  copiesInPlace: false,

  async renewOrigin(server, signal) {
    // It would serve a replica from this position, which may have passed what the restore has lost.
    await server.sql.run(setPosition((await server.state(signal)).executed), signal);
    return { serverId: `${randomInt(2 ** 30, 2 ** 31)}` };
  },

  async proveTools(server, from, _source, signal) {
    await server.program("mariadb-install-db");
    if ((await server.contents()) !== "database") return;
    await pipe(server, await dump(server, from, "--no-data", "mysql", "db"), DISCARD, signal);
    if (await server.isRunning()) await proveLogin(server, signal);
  },

  async readAll(server, from, signal) {
    await pipe(server, await dump(server, from, ALL), DISCARD, signal);
  },

  async requireExactCopy(server, from, source, signal) {
    // An invalid view, for example, ends a dump.
    await pipe(server, await dump(server, from, ALL, "--no-data"), DISCARD, signal);
    const [columns = []] = await source.run(INEXACT, signal, SCAN_MS);
    for (const row of columns) {
      const [schema, table, column] = Object.values(row).map((name) => `\`${name?.replaceAll("`", "``")}\``);
      const charset = row["character_set_name"];
      const differs = charset
        ? `HEX(${column}) <> HEX(CONVERT(CONVERT(${column} USING utf8mb4) USING ${charset}))`
        : `${column} <> CAST(CONCAT(${column}) AS FLOAT)`;
      const altered = `SELECT 1 FROM ${schema}.${table} WHERE ${differs} LIMIT 1`;
      if ((await source.column(altered, signal, SCAN_MS)).length > 0)
        throw new DatabaseError(
          `a dump would alter values in ${schema}.${table}.${column}: make it ${charset ? "utf8mb4" : "DOUBLE"}, or build this replica with mariadb-backup`,
          "database_setup",
        );
    }
  },

  async copy(server, from, signal) {
    // The dump crashes if the source's current log has an event that exceeds max_allowed_packet.
    await server.remote(from, (source) => source.run("FLUSH LOCAL BINARY LOGS", signal));
    await server.sql.run("RESET MASTER", signal, 0);
    await load(server, await dump(server, from, ALL, "--master-data", "--gtid"), signal);
    // Assigning one of these variables to the other deadlocks the server.
    const [gtids] = await server.sql.column("SELECT @@gtid_slave_pos", signal);
    await server.sql.run(`SET GLOBAL gtid_binlog_state = '${gtids}'`, signal, 0);
  },

  async undo(server, surplus, signal) {
    const binlog = [await server.program("mariadb-binlog"), "--no-defaults"];
    const { offset, fork } = await requireReversible(server, binlog, surplus, signal);
    await proveLogin(server, signal);
    await server.closeClients(signal);
    await removeOld(server);
    await server.setMark({ role: "rebuilding", hasOldFiles: true });
    for (const [at, file] of [...surplus.files.entries()].reverse())
      await load(server, [
        ...binlog,
        "--flashback",
        ...(at === 0 ? [`--start-position=${offset}`] : []),
        file,
      ]);
    await server.sql.run(
      `RESET MASTER; SET GLOBAL gtid_slave_pos = '${fork}'; SET GLOBAL gtid_binlog_state = '${fork}'`,
      undefined,
      0,
    );
  },
};

function setPosition(executed: string): string {
  const gtids = latest(executed).map(({ stream, origin, last }) => `${stream}-${origin}-${last}`);
  return `SET GLOBAL gtid_slave_pos = '${gtids.join()}'`;
}

async function dump(server: Server, from: SiteId, ...options: string[]): Promise<string[]> {
  const { host, port } = addressOf(server.config, from);
  const login = [`--host=${host}`, `--port=${port}`, "--protocol=tcp", `--user=${server.config.user}`];
  return [await server.program("mariadb-dump"), ...CLIENT, ...login, ...DUMP.split(" "), ...options];
}

/** Pipes one command into another, and fails if either does. */
async function pipe(
  server: Server,
  from: readonly string[],
  to: readonly string[],
  signal?: AbortSignal,
): Promise<string> {
  const script = `"\${@:1:${from.length}}" | "\${@:${from.length + 1}}"`;
  const env = baseEnvironment({ LC_ALL: "C", TMPDIR: server.path(), MYSQL_PWD: await server.password() });
  return server.shell(
    basename(from[0] ?? ""),
    'exec bash -o pipefail -c "$@"',
    [script, "bash", ...from, ...to],
    { env, ...(signal && { signal }) },
  );
}

async function client(server: Server): Promise<string[]> {
  return [
    ...[
      await server.program("mariadb"),
      ...CLIENT,
      `--socket=${await server.socket()}`,
      `--user=${server.config.user}`,
    ],
    ...["--binary-mode", "--comments", "--max-allowed-packet=1G", "--skip-print-query-on-error"],
    "--init-command=SET sql_log_bin = 0, max_statement_time = 0, autocommit = 1",
  ];
}

async function proveLogin(server: Server, signal: AbortSignal): Promise<void> {
  await pipe(server, [...(await client(server)), "--execute=DO 0"], DISCARD, signal);
}

/** Runs the SQL that `command` prints, without logging it. */
async function load(server: Server, command: readonly string[], signal?: AbortSignal): Promise<void> {
  // A row is longer as SQL than the server may accept.
  const [limit] = await server.sql.column("SELECT @@global.max_allowed_packet", signal);
  await server.sql.run(`SET GLOBAL max_allowed_packet = ${2 ** 30}`, signal);
  await pipe(server, command, await client(server), signal);
  await server.sql.run(`SET GLOBAL max_allowed_packet = ${limit}`, signal);
}

/** Where the surplus begins, in its first file and as GTIDs. Rejects unless a flashback is certainly right. */
async function requireReversible(
  server: Server,
  binlog: readonly string[],
  { ranges, files }: Surplus,
  signal: AbortSignal,
): Promise<{ offset: number; fork: string }> {
  const [[range], [file = ""]] = [ranges, files];
  const find = `/^# at / { at = $3 } /^#[0-9].*\\tGTID ${range?.stream}-[0-9]+-${range?.first}( |$)/ { print at }`;
  const offset = Number(await pipe(server, [...binlog, file], ["awk", find], signal)) || 0;
  const [fork = ""] = await server.sql.column(
    `SELECT BINLOG_GTID_POS(${quote(basename(file))}, ${offset})`,
    signal,
    0,
  );
  const domains = latest((await server.state(signal)).executed).length;
  if (ranges.length > 1 || offset === 0 || latest(fork).length !== domains)
    throw new Error("the histories do not part at one point of the log");
  if ((await usedBytes(files, signal)) - offset > FLASHBACK_BYTES_MAX)
    throw new Error("there is too much to undo");
  const summary = await pipe(
    server,
    [...binlog, "-v", `--start-position=${offset}`, ...files],
    ["awk", "-F\t", SUMMARY],
    signal,
  );
  const [commits, ...changes] = summary.split("\n");
  if (Number(commits) !== count(ranges)) throw new Error("the log has more than plain transactions");
  const reversible = await server.sql.column(REVERSIBLE, signal, 0);
  const other = changes.find((one) => !reversible.includes(one));
  if (other !== undefined)
    throw new Error(`the log may not show every change of ${other.replace(/ \d+$/, "")}`);
  return { offset, fork };
}
