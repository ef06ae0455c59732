/** MariaDB's dialect. A copy goes through SQL, because mariadb-backup cannot reach another host's files. */
import { randomInt } from "node:crypto";
import { basename } from "node:path";
import { abortAfter } from "../../../io/deadline.js";
import { COPY_STALL_MS_MAX, DATABASE_SLOW_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import { DatabaseError } from "../error.js";
import { usedBytes } from "../kept.js";
import type { Dialect, Surplus } from "./dialect.js";
import { count, latest } from "./gtids.js";
import { DISCARD, dump, load, pipe, prove, proveLogin, transfer } from "./mariadb-programs.js";
import { removeOld } from "./old-data.js";
import type { Server } from "./server.js";
import { quote } from "./session.js";

/**
 * Finds the accounts and roles with READ_ONLY ADMIN. The server adds that privilege to grants of SUPER from before
 * 10.5.2; `user_privileges` shows this, but lacks roles.
 */
const PASSES_READ_ONLY = `SELECT CONCAT(user, '@', host) FROM mysql.global_priv WHERE (
  BINARY CONCAT("'", user, "'@'", host, "'") IN (SELECT BINARY grantee FROM information_schema.user_privileges WHERE privilege_type = 'READ_ONLY ADMIN')
  OR CAST(JSON_VALUE(priv, '$.access') AS UNSIGNED) & 1 << IF(JSON_VALUE(priv, '$.version_id') >= 100502, 33, 15))`;
/** Finds tables that a copy cannot carry. The server accepts no rows for such a history, and `sys` is its own. */
const UNCOPYABLE = [
  [
    "columns WHERE generation_expression = 'ROW START' AND data_type = 'bigint' AND table_schema NOT IN ('sys', 'information_schema', 'performance_schema')",
    "is versioned by transaction: use timestamps, or build replicas with mariadb-backup",
  ],
  [
    "tables WHERE table_schema = 'sys' AND table_type <> 'VIEW' AND table_name <> 'sys_config'",
    "would be left out: move it to another database with RENAME TABLE",
  ],
] as const;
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
    [
      "SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.tables WHERE engine IN ('MyISAM', 'Aria') AND table_schema NOT IN ('mysql', 'sys', 'information_schema')",
      "a copy fails if a table without snapshots is written meanwhile: run `ALTER TABLE ... ENGINE = InnoDB` for",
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
  statusTable: "information_schema.global_status",
  changeSource: (options, executed) =>
    `${setPosition(executed)};
    CHANGE MASTER TO MASTER_${options.join(", MASTER_")}, MASTER_USE_GTID = slave_pos`,
  resume({ Replica_IO_Running, Relay_Log_File = "", Relay_Log_Pos }) {
    // With GTIDs, the first thread to start deletes the relay log.
    const keep = `CHANGE MASTER TO MASTER_USE_GTID = no, RELAY_LOG_FILE = ${quote(Relay_Log_File)}, RELAY_LOG_POS = ${Relay_Log_Pos};`;
    return `${Replica_IO_Running === "No" ? keep : ""} START REPLICA SQL_THREAD`;
  },
  // Root can write despite read_only. Unlike FLUSH TABLES WITH READ LOCK, this lock does not wait for readers.
  resetLog: (logged, gtids) => `SET STATEMENT lock_wait_timeout = 2 FOR BACKUP STAGE START;
    SET STATEMENT lock_wait_timeout = 2 FOR BACKUP STAGE BLOCK_COMMIT;
    IF @@gtid_binlog_state = '${logged}' THEN RESET MASTER; SET GLOBAL gtid_binlog_state = '${gtids}'; END IF;
    BACKUP STAGE END`,
  lister: (ranges) =>
    `mariadb-binlog -v --skip-gtid-strict-mode --start-position=${ranges.map(({ stream, origin, first }) => `${stream}-${origin}-${first - 1}`).join()}`,
  initialize: async (server, file) => [
    ...(await server.command("mariadb-install-db")),
    "--skip-test-db",
    "--skip-name-resolve",
    `--extra-file=${file}`,
  ],
  engines: ["InnoDB", "MyISAM", "Aria"],
  copiesInPlace: false,

  async renewOrigin(server, signal) {
    // The server would serve a replica from `gtid_slave_pos`, which may have passed what the restore has lost.
    await server.sql.run(setPosition((await server.state(signal)).executed), signal);
    return { serverId: `${randomInt(2 ** 30, 2 ** 31)}` };
  },

  async proveTools(server, from, source, signal) {
    for (const [rows, why] of UNCOPYABLE) {
      const query = `SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.${rows} LIMIT 1`;
      const [table] = await source.column(query, signal, DATABASE_SLOW_QUERY_MS_MAX);
      if (table !== undefined) throw new DatabaseError(`${table} ${why}`);
    }
    await server.program("mariadb-install-db");
    if ((await server.contents()) !== "database") return;
    await prove(server, [...(await dump(server, from)), "--no-data", "mysql", "db"], signal);
    if (await server.isRunning()) await proveLogin(server, signal);
  },

  readAll: (server, from, watch) => transfer(server, from, DISCARD, watch),

  async copy(server, from, watch, signal) {
    // BINLOG_GTID_POS fails if the source's current log has an event that exceeds max_allowed_packet.
    await server.remote(from, (source) =>
      source.run("FLUSH LOCAL BINARY LOGS", signal, DATABASE_SLOW_QUERY_MS_MAX),
    );
    await server.sql.run("RESET MASTER", signal, DATABASE_SLOW_QUERY_MS_MAX);
    await load(server, (client) => transfer(server, from, client, watch), signal);
    // Assigning one of these variables to the other deadlocks the server.
    const [gtids] = await server.sql.column("SELECT @@gtid_slave_pos", signal);
    await server.sql.run(`SET GLOBAL gtid_binlog_state = '${gtids}'`, signal, DATABASE_SLOW_QUERY_MS_MAX);
  },

  async undo(server, surplus, signal) {
    const binlog = [await server.program("mariadb-binlog"), "--no-defaults"];
    const { offset, fork } = await requireReversible(server, binlog, surplus, signal);
    await proveLogin(server, signal);
    await server.closeClients(signal);
    await removeOld(server);
    await server.setMark({ role: "rebuilding", hasOldFiles: true });
    for (const [at, file] of [...surplus.files.entries()].reverse()) {
      const flashback = [...binlog, "--flashback", ...(at === 0 ? [`--start-position=${offset}`] : []), file];
      await load(server, (client) => pipe(server, flashback, client, abortAfter(COPY_STALL_MS_MAX)));
    }
    await server.sql.run(
      `RESET MASTER; SET GLOBAL gtid_slave_pos = '${fork}'; SET GLOBAL gtid_binlog_state = '${fork}'`,
      undefined,
      DATABASE_SLOW_QUERY_MS_MAX,
    );
  },
};

function setPosition(executed: string): string {
  const gtids = latest(executed).map(({ stream, origin, last }) => `${stream}-${origin}-${last}`);
  return `SET GLOBAL gtid_slave_pos = '${gtids.join()}'`;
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
    DATABASE_SLOW_QUERY_MS_MAX,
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
  for (const change of changes)
    if (!(await showsAll(server, change, signal)))
      throw new Error(`the log may not show every change of ${change.replace(/ \d+$/, "")}`);
  return { offset, fork };
}

/** Whether this line of SUMMARY is a table whose row events show every change. A cascade is not logged. */
async function showsAll(server: Server, change: string, signal: AbortSignal): Promise<boolean> {
  const match = /^`((?:[^`]|``)+)`\.`(.+)` (\d+)$/.exec(change);
  if (match === null) return false;
  const [schema, table] = match.slice(1, 3).map((name) => quote(name.replaceAll("``", "`")));
  const isIt = `table_schema = ${schema} AND table_name = ${table}`;
  // The catalogue has no indexes, so a join or a subquery can take hours.
  const answers = await server.sql.run(
    `SELECT COUNT(*) = ${match[3]} ok FROM information_schema.columns WHERE ${isIt};
    SELECT COUNT(*) = 1 ok FROM information_schema.tables WHERE ${isIt} AND engine = 'InnoDB' AND table_type = 'BASE TABLE';
    SELECT COUNT(*) = 0 ok FROM information_schema.triggers WHERE event_object_schema = ${schema} AND event_object_table = ${table};
    SELECT COUNT(*) = 0 ok FROM information_schema.referential_constraints
      WHERE unique_constraint_schema = ${schema} AND referenced_table_name = ${table} AND CONCAT(update_rule, delete_rule) RLIKE 'CASCADE|SET'`,
    signal,
    DATABASE_SLOW_QUERY_MS_MAX,
  );
  return answers.slice(0, 4).every(([row]) => row?.["ok"] === "1");
}
