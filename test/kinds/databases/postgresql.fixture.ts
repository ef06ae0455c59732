/** Real PostgreSQL servers on loopback, each with its driver. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { appendFileSync, chmodSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import type { DataJob } from "../../../src/core/agent/database/job.js";
import { type Epoch, type SiteId, siteId } from "../../../src/core/base/ids.js";
import type { StepOutcome } from "../../../src/core/model/state.js";
import { DATABASE_CONFIGS } from "../../../src/kinds/databases/configs.js";
import type { Database } from "../../../src/kinds/databases/contract.js";
import { openDatabase } from "../../../src/kinds/databases/drivers.js";
import type { PostgresqlConfig } from "../../../src/kinds/databases/postgresql/installation.js";
import { KILL_SERVER } from "../../../src/kinds/databases/postgresql/processes.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { freePort } from "../../support/ports.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";

export const BINS = { 15: "/usr/lib/postgresql/15/bin", 18: "/opt/pointsman-postgresql/bin" } as const;

export function skipWithoutServer(bin: string): string | false {
  return (
    skipWithout(`${bin}/postgres`) ||
    (process.getuid?.() !== 0 && process.env["CI"] !== "true" && "needs root")
  );
}

export async function exec(...[program = "", ...args]: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd: "/" })).stdout.trim();
}

export function asPostgres(...command: string[]): Promise<string> {
  return exec("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", ...command);
}

/** A stopped primary with all that the guide asks for. Its socket and the file `pgpass` are in the parent of `data`. */
export async function preparePrimary(bin: string, data: string, port: number): Promise<void> {
  await asPostgres(
    `${bin}/initdb`,
    "-D",
    data,
    "-N",
    "--no-locale",
    "--wal-segsize=1",
    "--auth-local=peer",
    "--auth-host=reject",
  );
  appendFileSync(
    join(data, "postgresql.conf"),
    `port = ${port}\nlisten_addresses = '127.0.0.1'\nunix_socket_directories = '${dirname(data)}'\nshared_buffers = 16MB\nwal_log_hints = on\nmax_slot_wal_keep_size = 1GB\n`,
  );
  writeFileSync(
    join(data, "pg_hba.conf"),
    "local all,replication postgres peer\nhost postgres,replication pointsman 127.0.0.1/32 scram-sha-256\n",
  );
  const sql = `CREATE ROLE pointsman LOGIN REPLICATION PASSWORD 'sesame' IN ROLE pg_checkpoint;
GRANT EXECUTE ON FUNCTION pg_ls_dir(text,boolean,boolean), pg_stat_file(text,boolean), pg_read_binary_file(text), pg_read_binary_file(text,bigint,bigint,boolean) TO pointsman;
CREATE TABLE public.t (n int);`;
  await asPostgres(
    "sh",
    "-ec",
    'echo "$2" | "$0" --single -D "$1" postgres; umask 077; echo "*:*:*:pointsman:sesame" >"$1/../pgpass"',
    `${bin}/postgres`,
    data,
    sql,
  );
}

export class Site {
  readonly id: SiteId;
  readonly config: PostgresqlConfig;
  readonly data: string;
  readonly port: string;
  database: Database;

  constructor(id: string, config: PostgresqlConfig) {
    this.id = siteId(id);
    this.config = config;
    this.data = config.data;
    this.port = config.hosts[id]?.split(":")[1] ?? "";
    this.database = this.#open({}, []);
  }

  #open(changes: Partial<PostgresqlConfig>, addresses: string[]): Database {
    return openDatabase(
      { ...this.config, ...changes },
      {
        group: "shop",
        site: this.id,
        stateDir: join(this.data, "../../state", this.id),
        addresses,
        hasLease: "true",
      },
    );
  }

  /** As after a restart of the agent. */
  async reopen(changes: Partial<PostgresqlConfig> = {}, addresses: string[] = []): Promise<void> {
    await this.database.close();
    this.database = this.#open(changes, addresses);
  }

  attempt(job: DataJob, signal = AbortSignal.timeout(60_000)): Promise<StepOutcome> {
    return this.database.run(job, signal);
  }

  async must(job: DataJob): Promise<string> {
    const { kind, message } = await this.attempt(job);
    if (kind !== "done")
      assert.fail(
        `${job.kind} at ${this.id}: ${message}\n${await exec("tail", "-n", "15", `${this.data}/server.log`).catch(String)}`,
      );
    return message;
  }

  async lead(): Promise<void> {
    await this.must({ kind: "promote", holdCommits: true });
    await this.must({ kind: "sync", sites: [] });
  }

  /** Rejoins, and waits until both have the same rows. */
  async join(source: Site, discard: string | null = null): Promise<string> {
    const message = await this.must(rejoinJob(source, discard));
    await this.equals(source);
    await until("the source lists it", async () =>
      (await source.database.read()).followers?.some(({ site }) => site === this.id),
    );
    await until("it follows", async () => (await this.database.read()).following === source.id);
    return message;
  }

  async equals(other: Site): Promise<void> {
    const rows = "SELECT count(*), sum(n) FROM t";
    await until("equal tables", async () => (await this.sql(rows)) === (await other.sql(rows)));
  }

  sql(...statements: string[]): Promise<string> {
    return asPostgres(
      `${this.config.bin}/psql`,
      "-XAtq",
      "-v",
      "ON_ERROR_STOP=1",
      "-h",
      dirname(this.data),
      "-p",
      this.port,
      ...statements.flatMap((one) => ["-c", one]),
    );
  }

  /** One transaction for each row. */
  insert(count: number): Promise<string> {
    return this.sql(...Array.from({ length: count }, () => "INSERT INTO t VALUES (random() * 1e9)"));
  }

  async hasWaitingCommit(): Promise<void> {
    await until("a commit waits", () =>
      this.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'").then(Boolean),
    );
  }

  async pgCtl(...args: string[]): Promise<string> {
    // PostgreSQL does not start beside a zombie of its last postmaster, and a container's init may be slow to reap it.
    await until("the last postmaster is reaped", () => !this.#isZombie());
    return asPostgres(`${this.config.bin}/pg_ctl`, "-D", this.data, "-l", `${this.data}/server.log`, ...args);
  }

  #isZombie(): boolean {
    try {
      return /^State:\tZ/m.test(readFileSync(`/proc/${this.pid}/status`, "utf8"));
    } catch {
      return false;
    }
  }

  get pid(): number {
    return Number.parseInt(readFileSync(join(this.data, "postmaster.pid"), "utf8"), 10);
  }
}

export function rejoinJob(source: Site, discard: string | null = null): DataJob {
  return { kind: "rejoin", from: source.id, epoch: 1 as Epoch, discard };
}

/** Site a is a running primary with the table `t`, which no job has touched. The others have no directory yet. */
export async function startSites(t: TestContext, bin: string): Promise<Record<"a" | "b" | "c", Site>> {
  const top = temporaryDirectory("pg");
  chmodSync(top, 0o755);
  await exec("install", "-d", "-o", "postgres", `${top}/pg`);
  const hosts: Record<string, string> = {};
  for (const id of "abc") hosts[id] = `127.0.0.1:${await freePort()}`;
  const { schema, build } = DATABASE_CONFIGS.postgresql;
  const site = (id: string): Site =>
    new Site(id, build(schema.parse({ data: `${top}/pg/${id}`, hosts, bin, passFile: `${top}/pg/pgpass` })));
  const sites = { a: site("a"), b: site("b"), c: site("c") };
  t.after(async () => {
    for (const { database, data } of Object.values(sites)) {
      await database.close();
      await asPostgres("sh", "-c", `cd "$0" || exit 0; ${KILL_SERVER}`, data);
      await exec("umount", "-l", data).catch(() => {});
    }
    removeDirectory(top);
  });
  await preparePrimary(bin, sites.a.data, Number(sites.a.port));
  await sites.a.pgCtl("start");
  return sites;
}
