/** Real Patroni clusters on loopback, with Patroni's default timings, and a driver for each member. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { DataJob } from "../../../src/core/agent/database/job.js";
import { type Epoch, type SiteId, siteId } from "../../../src/core/base/ids.js";
import type { DataFacts } from "../../../src/core/model/database/data.js";
import type { StepOutcome } from "../../../src/core/model/state.js";
import { DATABASE_CONFIGS } from "../../../src/kinds/databases/configs.js";
import type { Database } from "../../../src/kinds/databases/contract.js";
import { openDatabase } from "../../../src/kinds/databases/drivers.js";
import { findScript } from "../../../src/kinds/databases/patroni/daemon.js";
import { KILL_SERVER } from "../../../src/kinds/databases/postgresql/processes.js";
import { temporaryDirectory } from "../../support/directories.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { asPostgres, BINS, exec } from "./postgresql.fixture.js";

/** PATRONI_BIN names the directory of another version. */
export const BIN = process.env["PATRONI_BIN"] ?? "/usr/bin";

export class Node {
  readonly site: SiteId;
  readonly data: string;
  readonly file: string;
  readonly database: Database;
  readonly #top: string;
  readonly #port: number;

  constructor(top: string, name: string, port: number, hosts: object) {
    this.#top = top;
    this.#port = port;
    this.site = siteId(name.charAt(0));
    this.data = join(top, name);
    this.file = `${this.data}.yml`;
    const { schema, build } = DATABASE_CONFIGS.patroni;
    this.database = openDatabase(
      build(schema.parse({ config: this.file, data: this.data, hosts, bin: BIN, passFile: `${top}/pgpass` })),
      {
        group: "shop",
        site: this.site,
        stateDir: `${this.data}.state`,
        addresses: [],
        hasLease: `[ ! -e ${this.data}.lapsed ]`,
      },
    );
  }

  attempt(job: DataJob): Promise<StepOutcome> {
    return this.database.run(job, AbortSignal.timeout(60_000));
  }

  async must(job: DataJob): Promise<string> {
    const { kind, message } = await this.attempt(job);
    if (kind !== "done") assert.fail(`${job.kind} of ${this.data}: ${message}\n${await this.#tail()}`);
    return message;
  }

  async lead(): Promise<void> {
    await this.must({ kind: "promote", holdCommits: true, isOrdered: true });
    await this.must({ kind: "sync", sites: [] });
  }

  async join(source: Node, discard: string | null = null): Promise<string> {
    const message = await this.must(rejoinJob(source, discard));
    await this.equals(source);
    await this.reads({ following: source.site });
    return message;
  }

  reads(wanted: Partial<DataFacts>): Promise<void> {
    return this.eventually(`reads as ${JSON.stringify(wanted)}`, async () => {
      const facts = await this.database.read();
      assert.deepEqual(facts, { ...facts, ...wanted });
      return true;
    });
  }

  equals(other: Node): Promise<void> {
    const rows = "SELECT count(*), sum(n) FROM t";
    return this.eventually(
      "has the same rows",
      async () => (await this.sql(rows)) === (await other.sql(rows)),
    );
  }

  async eventually(what: string, holds: () => Promise<boolean>): Promise<void> {
    await until(`${this.data} ${what}`, holds, { everyMs: 200, timeoutMs: 45_000 }).catch(
      async (error: Error) => assert.fail(`${error.message}\n${await this.#tail()}`),
    );
  }

  sql(...statements: string[]): Promise<string> {
    const login = ["-h", this.#top, "-p", `${this.#port}`];
    return asPostgres(
      `${BINS[15]}/psql`,
      "-XAtq",
      "-vON_ERROR_STOP=1",
      ...login,
      ...statements.flatMap((one) => ["-c", one]),
    );
  }

  insert(count: number): Promise<string> {
    return this.sql(...Array.from({ length: count }, () => "INSERT INTO t VALUES (random() * 1e9)"));
  }

  control(...words: string[]): Promise<string> {
    return asPostgres(`${BIN}/patronictl`, "-c", this.file, ...words);
  }

  /** Starts Patroni without the agent. */
  async boot(): Promise<void> {
    await asPostgres(
      "sh",
      "-c",
      `HOME=${this.#top} setsid -f ${BIN}/patroni ${this.file} </dev/null >>${this.data}.log 2>&1`,
    );
  }

  exited(): Promise<void> {
    return this.eventually(
      "has no Patroni",
      async () => (await asPostgres("sh", "-c", findScript(this.file))) === "",
    );
  }

  async kill(): Promise<void> {
    await asPostgres(
      "sh",
      "-c",
      `kill -KILL $(${findScript(this.file)}); cd ${this.data} || exit 0; ${KILL_SERVER}`,
    );
  }

  #tail(): Promise<string> {
    return exec(
      "tail",
      "-n",
      "25",
      "/dev/null",
      ...[`${this.data}.log`, `${this.data}/server.log`].filter(existsSync),
    );
  }
}

export function rejoinJob(source: Node, discard: string | null = null): DataJob {
  return { kind: "rejoin", from: source.site, epoch: 1 as Epoch, discard };
}

/**
 * A name begins with its site. The first member runs as a primary with the table `t`, and no job has touched it.
 * Site a's API needs a password, and site b's also TLS with a client certificate.
 */
export async function startNodes<Name extends string>(
  t: TestContext,
  names: readonly [Name, ...Name[]],
  dcs: object = {},
): Promise<Record<Name, Node>> {
  const top = temporaryDirectory("patroni");
  const free = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
  const [client, peer] = [await free(), await free()];
  const urls = [
    `--listen-client-urls=http://${client}`,
    `--advertise-client-urls=http://${client}`,
    `--listen-peer-urls=http://${peer}`,
  ];
  const etcd = spawn("etcd", [`--data-dir=${top}/etcd`, ...urls], { stdio: "ignore" });
  const nodes = {} as Record<Name, Node>;
  t.after(async () => {
    for (const node of Object.values<Node>(nodes)) await node.database.close().then(() => node.kill());
    etcd.kill("SIGKILL");
    rmSync(top, { recursive: true, force: true, maxRetries: 5 });
  });
  await exec("chown", "postgres:", top);
  const certificate =
    "-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=patroni -keyout key -out crt";
  await asPostgres(
    "sh",
    "-ec",
    `cd ${top}; umask 077; echo '*:*:*:copier:sesame' >pgpass; openssl req ${certificate}`,
  );
  const tls = {
    certfile: `${top}/crt`,
    keyfile: `${top}/key`,
    cafile: `${top}/crt`,
    verify_client: "optional",
  };
  const ports = new Map<Name, number>();
  for (const name of names) ports.set(name, await freePort());
  const at = (site: string): string[] =>
    names.filter((name) => name.startsWith(site)).map((name) => `127.0.0.1:${ports.get(name)}`);
  for (const [name, port] of ports) {
    const [api, isStandby] = [await free(), name.startsWith("b")];
    const file = {
      name,
      scope: name.charAt(0),
      etcd3: { host: client },
      watchdog: { mode: "off" },
      restapi: {
        listen: api,
        connect_address: api,
        authentication: { username: "api", password: "sesame" },
        ...(isStandby && tls),
      },
      bootstrap: {
        initdb: ["no-locale", { "wal-segsize": "1" }],
        dcs: {
          check_timeline: true,
          postgresql: { use_pg_rewind: true, parameters: { max_slot_wal_keep_size: "1GB" } },
          ...(isStandby && { standby_cluster: { host: "127.0.0.1", port: ports.get(names[0]) } }),
          ...dcs,
        },
      },
      postgresql: {
        listen: `127.0.0.1:${port}`,
        connect_address: `127.0.0.1:${port}`,
        data_dir: join(top, name),
        bin_dir: BINS[15],
        pgpass: `${top}/${name}.pgpass`,
        use_unix_socket: true,
        basebackup: { checkpoint: "fast" },
        authentication: {
          superuser: { username: "postgres", password: "sesame" },
          replication: { username: "copier", password: "sesame", sslmode: "disable" },
        },
        parameters: { unix_socket_directories: top, shared_buffers: "16MB" },
        pg_hba: ["local all all peer", "host all,replication all 127.0.0.1/32 scram-sha-256"],
      },
    };
    writeFileSync(`${top}/${name}.yml`, JSON.stringify(file));
    nodes[name] = new Node(top, name, port, { a: at("a"), b: at("b") });
  }
  await until("etcd answers", async () => (await fetch(`http://${client}/health`)).ok);
  const first = nodes[names[0]];
  await first.boot();
  await first.eventually("leads", async () =>
    (await exec("cat", `${first.data}.log`)).includes("initialized a new cluster"),
  );
  await first.sql(
    "GRANT pg_checkpoint TO copier",
    "GRANT EXECUTE ON FUNCTION pg_ls_dir(text,boolean,boolean), pg_stat_file(text,boolean), pg_read_binary_file(text), pg_read_binary_file(text,bigint,bigint,boolean) TO copier",
    "CREATE TABLE t (n int)",
  );
  return nodes;
}
