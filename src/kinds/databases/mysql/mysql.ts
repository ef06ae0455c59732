/** MySQL's dialect. It cannot take transactions back, so every rebuild is a clone. */
import { DATABASE_SLOW_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import { DatabaseError } from "../error.js";
import { addressOf } from "../hosts.js";
import { poll } from "../poll.js";
import { run } from "../programs.js";
import type { Dialect } from "./dialect.js";
import { codeOf, isRefusal, quote } from "./session.js";
import { cloneSettings } from "./tls.js";

const SHUTDOWN_MS = 60_000;
const PACKET_BYTES_MIN = 2 * 2 ** 20;
const DROPPED =
  "SELECT begin_time FROM performance_schema.clone_progress WHERE stage = 'DROP DATA' AND state <> 'Not Started'";
const RECEIVED = `SELECT SUM(data) FROM performance_schema.clone_progress HAVING MAX(state = 'In Progress')`;
const COMPLETED = "SELECT end_time FROM performance_schema.clone_status WHERE state = 'Completed'";

export const MYSQL: Dialect = {
  name: "MySQL",
  owner: "mysql",
  processes: "mysqld",
  program: "mysqld",
  since: "8.4",
  whyAsynchronous:
    "MySQL's semi-synchronous replication accepts any replica's acknowledgement, and cannot wait for a given site",
  readOnly: "super_read_only",
  settings: {
    gtid_mode: "ON",
    enforce_gtid_consistency: "ON",
    log_replica_updates: "ON",
    relay_log_recovery: "ON",
  },
  grants: ["REPLICATION SLAVE", "REPLICATION CLIENT", "BACKUP_ADMIN", "SELECT"],
  hazards: [],
  sql: {
    origin: "@@server_uuid",
    executed: "@@global.gtid_executed",
    replicated: "''",
    unlogged: "@@global.gtid_purged",
    upstreams: "SHOW REPLICA STATUS",
    logEnd: "SHOW BINARY LOG STATUS",
    replicas: "SHOW REPLICAS",
  },
  statusTable: "performance_schema.global_status",
  changeSource: (options) =>
    `CHANGE REPLICATION SOURCE TO SOURCE_${options.join(", SOURCE_")}, SOURCE_AUTO_POSITION = 1, SOURCE_RETRY_COUNT = 86400, GET_SOURCE_PUBLIC_KEY = 1`,
  resume: () => "START REPLICA SQL_THREAD",
  // super_read_only keeps writes out, but not another FLUSH.
  resetLog: (_logged, gtids) => `RESET BINARY LOGS AND GTIDS;
    SET GLOBAL gtid_purged = CONCAT('+', GTID_SUBTRACT('${gtids}', @@global.gtid_executed))`,
  lister: (ranges) =>
    `mysqlbinlog -v --include-gtids=${ranges.map(({ stream, first, last }) => `${stream}:${first}-${last}`).join()}`,
  initialize: async (server, file) => [
    ...(await server.command()),
    "--initialize",
    `--init-file=${file}`,
    "--skip-super-read-only",
  ],
  plugin: "mysql_clone.so",
  engines: ["InnoDB"],
  copiesInPlace: true,

  async renewOrigin(server, signal) {
    await server.halt(SHUTDOWN_MS, signal);
    await server.shell("removing auto.cnf", "rm -f auto.cnf; sync -d .");
    const { origin } = await server.boot(signal);
    // A source serves a replica that is ahead under another UUID, but none that lacks a purged transaction.
    await server.sql.run(`SET GLOBAL gtid_purged = '+${origin}:1'`, signal);
    await server.killThreads("command RLIKE 'Binlog Dump'", signal);
    return {};
  },

  async proveTools(server, _from, source, signal) {
    const [[{ version = "", packet } = {}] = []] = await source.run(
      "SELECT @@version version, @@global.max_allowed_packet packet",
      signal,
    );
    const own = await run(
      "mysqld",
      [...(await server.owner()).prefix, await server.program("mysqld"), "--no-defaults", "--version"],
      { signal },
    );
    const series = /Ver (\d+\.\d+)/.exec(own)?.[1];
    if (!version.startsWith(`${series}.`))
      throw new DatabaseError(`it runs MySQL ${version} and this host has ${series}: use one release series`);
    if (Number(packet) < PACKET_BYTES_MIN)
      throw new DatabaseError(`its max_allowed_packet is ${packet}: raise it to 2M or more`);
  },

  async copy(server, from, watch, signal) {
    const { sql, config } = server;
    const { host, port } = addressOf(config, from);
    const [pid = 0] = await server.pids();
    await server.closeClients(signal);
    const mark = await server.mark();
    // The server still lists its previous clone.
    const earlier = await sql.column(`${DROPPED} UNION ${COMPLETED}`, signal);
    const hasNow = async (query: string): Promise<boolean> =>
      (await sql.column(query, signal)).some((time) => !earlier.includes(time));
    await sql.run("STOP REPLICA", signal, DATABASE_SLOW_QUERY_MS_MAX);
    await server.setMark({ role: "rebuilding" });
    const clone = `${cloneSettings(config)}SET GLOBAL clone_valid_donor_list = ${quote(`${host}:${port}`)}, GLOBAL super_read_only = OFF;
      CLONE INSTANCE FROM ${quote(config.user)}@${quote(host)}:${port} IDENTIFIED BY ${quote(await server.password())}${config.tls ? " REQUIRE SSL" : ""}`;
    // A clone ends with a shutdown. Only a supervised server comes back by itself.
    const unlessShutDown = async (error: Error): Promise<void> => {
      if (!isRefusal(error) || /RESTART_SERVER_FAILED|SERVER_SHUTDOWN/.test(codeOf(error))) return;
      // The plugin checks both servers before it drops anything. The next attempt must not erase what it has spared.
      if (!(await hasNow(DROPPED).catch(() => true))) await server.setMark(mark);
      throw error;
    };
    const observer = server.session();
    await watch(
      (moving) => sql.run(clone, moving, 0).catch(unlessShutDown),
      async () => Number(await observer.column(RECEIVED, signal)),
    ).finally(() => observer.end());
    if (!(await poll(async () => !(await server.pids()).includes(pid), signal, SHUTDOWN_MS)))
      throw new DatabaseError("MySQL did not restart after the clone: see its error log");
    await server.boot(signal);
    if (!(await hasNow(COMPLETED)))
      throw new DatabaseError("the clone did not complete: see MySQL's error log");
  },
};
