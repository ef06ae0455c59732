/** PostgreSQL under pg_ctl, for the cases. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { until } from "../../../support/until.js";
import type { HostName } from "../tickets/network.js";
import { SYNC } from "./cases.js";
import { copyCases } from "./copy-acts.js";
import type { Activity, Contents, Defect, Kind, Repair, Server, ServerPlace } from "./kind.js";
import { largeDatabase } from "./large-database.js";
import { PGBENCH } from "./pgbench.js";
import { BREAKDOWN_CASES } from "./postgresql-breakdowns.js";
import { type Connection, open, PORT } from "./postgresql-client.js";
import { COMMIT_CASES } from "./postgresql-commits.js";
import { POSTGRESQL_HAZARDS } from "./postgresql-hazards.js";
import { readerCases } from "./postgresql-readers.js";
import { SLOT_CASES } from "./postgresql-slots.js";
import { TLS_CASES } from "./postgresql-tls.js";
import { threeSites } from "./three-sites.js";
import { UPGRADE_CASES } from "./upgrade-acts.js";

export const HOME = "/var/lib/postgresql";
export const DATA = `${HOME}/data`;
export const PASSWORD = "only-for-this-test";

/** What the guide asks for, with smaller sizes. */
export const REQUIRED = {
  settings: `
listen_addresses = '*'
wal_log_hints = on
wal_keep_size = 128MB
max_slot_wal_keep_size = 256MB
`,
  access: `
host replication,postgres pointsman 10.0.0.0/8 scram-sha-256
`,
  sql: `CREATE ROLE pointsman LOGIN REPLICATION PASSWORD '${PASSWORD}' IN ROLE pg_checkpoint;
GRANT EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean),
  pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean) TO pointsman;`,
};

/** What the test needs. The site's name is outside the data, which is copied between the sites. */
export const OWN = {
  settings: `
unix_socket_directories = '/run/postgresql'
shared_buffers = 16MB
logging_collector = on
log_directory = '${HOME}'
log_filename = 'server.log'
`,
  access: `
local all postgres peer
host postgres postgres 198.18.0.0/15 trust
host postgres app all trust
`,
  sql: `CREATE ROLE app LOGIN;
ALTER ROLE app SET log_min_messages = panic;
CREATE TABLE numbers (id bigint PRIMARY KEY);
GRANT INSERT ON numbers TO app;
CREATE TABLE filling (text text);
CREATE FUNCTION site() RETURNS text SECURITY DEFINER RETURN pg_read_file('${HOME}/site');`,
};

export class Postgresql implements Server {
  readonly settings: object;
  readonly log: string;
  readonly home = HOME;
  readonly program = "postgres";
  readonly place: ServerPlace;

  constructor(place: ServerPlace) {
    const { host, site, bin, addresses } = place;
    this.place = place;
    const hosts = Object.fromEntries(Object.entries(addresses).map(([name, at]) => [name, `${at}:${PORT}`]));
    this.settings = { postgresql: { data: DATA, bin, hosts } };
    const [home, sockets] = [host.outside(HOME), host.outside("/run/postgresql")];
    this.log = join(home, "server.log");
    for (const folder of [this.file(""), sockets]) mkdirSync(folder, { recursive: true, mode: 0o700 });
    writeFileSync(this.log, "");
    writeFileSync(join(home, "site"), site);
    writeFileSync(join(home, ".pgpass"), `*:*:*:pointsman:${PASSWORD}\n`, { mode: 0o600 });
    execFileSync("chown", ["-R", "postgres:", home, sockets]);
  }

  async create(settings = ""): Promise<void> {
    await this.run("initdb", "--no-sync", "--no-locale");
    appendFileSync(this.file("postgresql.conf"), REQUIRED.settings + OWN.settings + settings);
    writeFileSync(this.file("pg_hba.conf"), REQUIRED.access + OWN.access);
    await this.start();
    await this.sql(REQUIRED.sql + OWN.sql);
  }

  async copy(from: HostName): Promise<void> {
    await this.run(
      "pg_basebackup",
      "-h",
      this.place.addresses[from],
      "-U",
      "pointsman",
      "-R",
      "-c",
      "fast",
      "--no-sync",
    );
    await this.start();
  }

  start(): Promise<void> {
    return this.run("pg_ctl", "start", "-l", `${HOME}/server.log`);
  }

  async shutDown(): Promise<void> {
    // A process of the server may outlast its pid file.
    if (!readdirSync(this.file("")).includes("postmaster.pid")) return;
    if (this.place.host.processes(this.program).length > 0) await this.run("pg_ctl", "stop");
  }

  kill(): void {
    assert.ok(this.place.host.kill("postgres") > 0, "the database was not running");
  }

  async destroy(): Promise<void> {
    await until("the database ends", () => this.place.host.kill("postgres", "SIGQUIT") === 0);
  }

  async promote(): Promise<void> {
    assert.equal(await this.sql("SELECT pg_promote()"), "t");
    await this.alter("RESET synchronous_standby_names");
  }

  async restartReadOnly(): Promise<void> {
    writeFileSync(this.file("standby.signal"), "");
    execFileSync("chown", ["postgres:", this.file("standby.signal")]);
    await this.run("pg_ctl", "restart", "-l", `${HOME}/server.log`);
  }

  erase(): void {
    for (const name of readdirSync(this.file(""))) rmSync(this.file(name), { recursive: true });
  }

  eraseLog(): void {
    for (const name of readdirSync(this.file("pg_wal")))
      if (/^[0-9A-F]{24}$/.test(name)) rmSync(this.file(`pg_wal/${name}`));
  }

  async outrunStandby(): Promise<void> {
    const needed = await this.sql("SELECT pg_walfile_name(pg_current_wal_lsn())");
    const isDropped = async (): Promise<boolean> => {
      await this.sql("SELECT pg_switch_wal(); CHECKPOINT");
      return !readdirSync(this.file("pg_wal")).includes(needed);
    };
    await until(`the primary drops ${needed}`, isDropped, { everyMs: 0 });
  }

  async dropStandby(): Promise<void> {
    assert.equal(await this.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_replication"), "t");
  }

  async impair(defect: Defect): Promise<() => Promise<void>> {
    switch (defect) {
      case "paused":
        await this.sql("SELECT pg_wal_replay_pause()");
        return async () => void (await this.sql("SELECT pg_wal_replay_resume()"));
      case "slow":
        await this.alter("SET recovery_min_apply_delay = '1h'");
        return () => this.alter("RESET recovery_min_apply_delay");
      case "unpromotable":
        // Every way to promote a running server creates this file.
        symlinkSync("missing/promote", this.file("promote"));
        return async () => rmSync(this.file("promote"), { force: true });
    }
  }

  /** Readers take every connection, and one of the superusers', so that none comes free when another client leaves. */
  async refuseLogins(): Promise<() => Promise<void>> {
    const { managementAddress } = this.place;
    const readers: Connection[] = [];
    await assert.rejects(async () => {
      for (;;) readers.push(await open(managementAddress, "app"));
    }, /connection slots are reserved/);
    readers.push(await open(managementAddress, "postgres"));
    return async () => {
      for (const reader of readers) reader.close();
    };
  }

  async refuseWrites(): Promise<Repair> {
    await this.alter("SET default_transaction_read_only = on");
    return () => this.alter("RESET default_transaction_read_only");
  }

  readonly burdens = {
    "a full pool": () => this.refuseLogins(),
    "a lock": async () => {
      const { query, close } = await open(this.place.managementAddress, "postgres");
      assert.equal((await query("BEGIN; LOCK numbers")).error, undefined);
      return async () => close();
    },
  };

  async fill(bytes: number): Promise<void> {
    const rows = `SELECT repeat(md5(random()::text), 32) FROM generate_series(0, ${bytes >> 10})`;
    await this.sql(`SET synchronous_commit = local; INSERT INTO filling ${rows}`);
  }

  async during(activity: Activity): Promise<void> {
    const from = readFileSync(this.log).length;
    const logs = (text: string): boolean => readFileSync(this.log).includes(text, from);
    const hasWritten = (program: string): boolean =>
      this.place.host
        .processes(program)
        .some((pid) => /^wchar: \d{6}/m.test(readFileSync(`/proc/${pid}/task/${pid}/io`, "utf8")));
    const signs: Record<Activity, () => boolean> = {
      shutdown: () => logs("shutdown request"),
      promotion: () => logs("received promote request"),
      rewind: () => hasWritten("pg_rewind"),
      copy: () => hasWritten("pg_basebackup"),
    };
    await until(`a ${activity} at ${this.place.site}`, signs[activity], { everyMs: 5 });
  }

  async isWritable(): Promise<boolean> {
    return (await this.sql("SELECT pg_is_in_recovery()")) === "f";
  }

  async has(id: number): Promise<boolean> {
    return (await this.sql(`SELECT count(*) FROM numbers WHERE id = ${id}`)) === "1";
  }

  async contents(): Promise<Contents> {
    const ids = "ARRAY(SELECT id FROM numbers ORDER BY id)";
    const filling = "(SELECT concat(count(*), ' ', sum(hashtext(text))) FROM filling)";
    return JSON.parse(
      await this.sql(`SELECT json_build_object('ids', ${ids}, 'filling', ${filling})`),
    ) as Contents;
  }

  file(name: string): string {
    return this.place.host.outside(join(DATA, name));
  }

  run(program: string, ...words: string[]): Promise<void> {
    const asOwner = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups"];
    return this.place.host.run([...asOwner, join(this.place.bin, program), "-D", DATA, ...words]);
  }

  protected async alter(change: string): Promise<void> {
    await this.sql(`ALTER SYSTEM ${change}`);
    await this.sql("SELECT pg_reload_conf()");
  }

  async sql(text: string): Promise<string> {
    const { query, close } = await open(this.place.managementAddress, "postgres");
    const timer = setTimeout(close, 30_000);
    try {
      const { value = "", error } = await query(text);
      if (error !== undefined) throw new Error(`${text}: ${error}`);
      return value;
    } finally {
      clearTimeout(timer);
      close();
    }
  }
}

export const POSTGRESQL: Kind = {
  name: "postgresql",
  port: PORT,
  home: HOME,
  versions: { debian: "/usr/lib/postgresql/15/bin", newest: "/opt/pointsman-postgresql/bin" },
  // The records for the row, its index entry and the commit.
  rowBytes: 64 + 64 + 40,
  client: new URL("./postgresql-client.js", import.meta.url).href,
  // A former primary may be restarted without standby.signal, instead of being promoted in place.
  promotion: {
    mark: /^promoting|printf %s promoting|rm -f .* standby\.signal$|standby\.signal; rm -f/,
    open: /pg_promote|pg_ctl start/,
  },
  cases: [
    ...POSTGRESQL_HAZARDS,
    ...COMMIT_CASES,
    ...BREAKDOWN_CASES,
    ...readerCases(SYNC),
    ...TLS_CASES,
    ...copyCases("postgresql"),
    ...SLOT_CASES,
    ...UPGRADE_CASES,
    ...threeSites("scale"),
    ...threeSites("strict", { strict: true }),
    ...largeDatabase(PGBENCH),
  ],
  server: (place) => new Postgresql(place),
};
