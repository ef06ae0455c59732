/** A MySQL or MariaDB server as its administrator sets it up, for the cases and for the driver's own tests. */
import { execFile, execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import mysql from "mysql2/promise";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { until } from "../../../support/until.js";

export const PASSWORD = "only 'for\\ this-test";
export const AS_OWNER = ["setpriv", "--reuid=mysql", "--regid=mysql", "--init-groups"];

/** `required` and `grants` are what the guide asks for; `small` makes the server start quickly. */
export const PRODUCTS = {
  mysql: {
    versions: { "8.4": "/opt/pointsman-mysql-8.4/bin", newest: "/opt/pointsman-mysql/bin" },
    server: "mysqld",
    initialize: ["mysqld", "--initialize-insecure"],
    required:
      "super_read_only=ON gtid_mode=ON enforce_gtid_consistency=ON relay_log_recovery=ON replica_net_timeout=5 plugin_load_add=mysql_clone.so",
    grants: "SELECT, EVENT, REPLICATION SLAVE, REPLICATION CLIENT, BACKUP_ADMIN",
    small:
      "innodb_redo_log_capacity=8M innodb_log_buffer_size=4M mysqlx=OFF performance_schema_digests_size=0 performance_schema_error_size=0 innodb_log_writer_threads=OFF",
  },
  mariadb: {
    versions: { debian: "/usr/bin", "11.8": "/opt/pointsman-mariadb/bin" },
    server: "../sbin/mariadbd",
    initialize: [
      "mariadb-install-db",
      "--skip-test-db",
      "--skip-name-resolve",
      "--auth-root-authentication-method=normal",
    ],
    required:
      "read_only=ON binlog_format=ROW sync_binlog=1 log_slave_updates=ON gtid_strict_mode=ON slave_net_timeout=5 binlog_expire_logs_seconds=864000",
    grants:
      "SELECT, SHOW VIEW, TRIGGER, EVENT, EXECUTE, RELOAD, REPLICATION SLAVE, REPLICATION MASTER ADMIN, BINLOG MONITOR, SLAVE MONITOR",
    small: "innodb_log_file_size=8M log_warnings=1",
  },
} as const;

export type ProductName = keyof typeof PRODUCTS;

export interface InstancePlace {
  readonly kind: ProductName;
  readonly bin: string;
  /** Its directory, as its host and as this process see it. */
  readonly home: string;
  readonly outside: string;
  readonly options: string;
  run(words: readonly string[]): Promise<unknown>;
}

export async function exec([program = "", ...args]: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd: "/" })).stdout.trim();
}

const templates = new Map<string, Promise<string>>();

async function makeTemplate({ kind, bin }: InstancePlace): Promise<string> {
  const directory = temporaryDirectory("mysql");
  // A starting MariaDB deletes all temporary tables in its `tmpdir`, including those of another server.
  const scratch = temporaryDirectory("mysql");
  process.on("exit", () => [directory, scratch].forEach(removeDirectory));
  const {
    initialize: [program, ...words],
    small,
  } = PRODUCTS[kind];
  await exec(["chown", "mysql:", directory, scratch]);
  await exec([
    ...AS_OWNER,
    join(bin, program),
    "--no-defaults",
    `--datadir=${directory}`,
    `--tmpdir=${scratch}`,
    `--${small.split(" ")[0]}`,
    ...words,
  ]);
  rmSync(join(directory, "auto.cnf"), { force: true });
  return directory;
}

export class Instance {
  readonly log: string;
  readonly isMysql: boolean;
  /** For the agent's file, without `hosts`. */
  readonly keys: Readonly<Record<"data" | "config" | "secretFile" | "bin", string>>;
  readonly #place: InstancePlace;

  constructor(place: InstancePlace) {
    const { kind, bin, home, outside, options } = place;
    const { required, small } = PRODUCTS[kind];
    this.#place = place;
    this.isMysql = kind === "mysql";
    this.log = join(outside, "error.log");
    this.keys = { data: `${home}/data`, config: `${home}/my.cnf`, secretFile: `${home}/secret`, bin };
    const paths = `datadir=${home}/data socket=${home}/s log_error=${home}/error.log tmpdir=${home}`;
    const lines = `[mysqld] log_bin=binlog skip_name_resolve=ON ${required} innodb_buffer_pool_size=32M ${small} ${paths} ${options} `;
    mkdirSync(this.file(""), { recursive: true });
    writeFileSync(join(outside, "my.cnf"), lines.replaceAll(" ", "\n"));
    writeFileSync(join(outside, "secret"), PASSWORD, { mode: 0o600 });
    writeFileSync(this.log, "");
    execFileSync("chown", ["-R", "mysql:", outside]);
  }

  file(name: string): string {
    return join(this.#place.outside, "data", name);
  }

  /** Starts a database as the package leaves it. */
  async install(): Promise<void> {
    const { bin } = this.#place;
    if (!templates.has(bin)) templates.set(bin, makeTemplate(this.#place));
    await exec(["cp", "-a", `${await templates.get(bin)}/.`, this.file("")]);
    await this.start();
  }

  async create(): Promise<void> {
    await this.install();
    const password = `IDENTIFIED BY ${mysql.escape(PASSWORD)}`;
    await this.sql(`SET GLOBAL read_only = OFF; DROP USER IF EXISTS root@'127.0.0.1', root@'::1', root@'${hostname()}';
      CREATE USER pointsman@localhost ${password}, pointsman@'%' ${password}, app;
      GRANT ALL ON *.* TO pointsman@localhost; GRANT ${PRODUCTS[this.#place.kind].grants} ON *.* TO pointsman@'%';
      CREATE DATABASE shop; GRANT ALL ON shop.* TO app;
      CREATE TABLE shop.numbers (id bigint PRIMARY KEY); CREATE TABLE shop.filling (id serial, text longtext)`);
  }

  async replicate(host: string, port: number): Promise<void> {
    const login = `SOURCE_HOST = '${host}', SOURCE_PORT = ${port}, SOURCE_USER = 'pointsman', SOURCE_PASSWORD = ${mysql.escape(PASSWORD)}`;
    const change = this.isMysql
      ? `REPLICATION SOURCE TO ${login}, SOURCE_SSL = 1, SOURCE_AUTO_POSITION = 1`
      : `MASTER TO ${login.replaceAll("SOURCE", "MASTER")}, MASTER_USE_GTID = slave_pos`;
    await this.sql(`CHANGE ${change}; START REPLICA`);
    await until("the replica has the tables", () => this.sql("SELECT 1 FROM shop.filling"));
  }

  async start(prefix: readonly string[] = AS_OWNER): Promise<void> {
    const { run, bin, kind } = this.#place;
    const server = [join(bin, PRODUCTS[kind].server), `--defaults-file=${this.keys.config}`, "--user=mysql"];
    // It may name a zombie.
    rmSync(this.file("../s.lock"), { force: true });
    await run([...prefix, "sh", "-c", 'setsid -f "$@" >/dev/null 2>&1', "sh", ...server]);
    await until("the server answers", () => this.sql("DO 0"));
  }

  async promote(): Promise<void> {
    await this.sql("STOP REPLICA; RESET REPLICA ALL; SET GLOBAL read_only = OFF");
  }

  erase(names = /./): void {
    for (const name of readdirSync(this.file("")))
      if (names.test(name)) rmSync(this.file(name), { recursive: true });
  }

  eraseLog(): void {
    this.erase(/^binlog\.\d+$/);
  }

  async outrunStandby(): Promise<void> {
    await this.fill(1);
    await this.sql("FLUSH BINARY LOGS");
    const newest = (await this.sql("SHOW BINARY LOGS")).at(-1);
    await until("the primary purges its log", async () => {
      await this.sql(`PURGE BINARY LOGS TO '${newest}'`);
      return (await this.sql("SHOW BINARY LOGS"))[0] === newest;
    });
  }

  async fill(bytes: number): Promise<void> {
    await this.sql(`INSERT INTO shop.filling (text) VALUES (REPEAT(UUID(), ${Math.ceil(bytes / 36)}))`);
  }

  async isWritable(): Promise<boolean> {
    return (await this.sql("SELECT @@read_only"))[0] === "0";
  }

  async delay(seconds: number): Promise<void> {
    await this.sql(
      this.isMysql
        ? `STOP REPLICA SQL_THREAD; CHANGE REPLICATION SOURCE TO SOURCE_DELAY = ${seconds}; START REPLICA`
        : `STOP REPLICA; CHANGE MASTER TO MASTER_DELAY = ${seconds}; START REPLICA`,
    );
  }

  /** Runs statements on a replica, without a trace in its log. */
  async secretly(text: string): Promise<void> {
    const guard = (value: string): string =>
      this.isMysql ? `SET GLOBAL super_read_only = ${value}` : "DO 0";
    await this.sql(`SET sql_log_bin = 0; ${guard("OFF")}; ${text}; ${guard("ON")}`);
  }

  async connect(user = "root", password = ""): Promise<mysql.Connection> {
    const connection = await mysql.createConnection({
      socketPath: join(this.#place.outside, "s"),
      user,
      password,
      multipleStatements: true,
    });
    return connection.on("error", () => {});
  }

  /** One column of a single statement's rows. */
  async sql(text: string, column = 0): Promise<string[]> {
    const connection = await this.connect();
    const [rows] = await connection.query({ sql: text, timeout: 30_000 }).finally(() => connection.destroy());
    return Array.isArray(rows) ? rows.map((row) => `${Object.values(row)[column]}`) : [];
  }
}
