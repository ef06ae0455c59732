/** Real MySQL and MariaDB servers on loopback, each with its driver. */
import assert from "node:assert/strict";
import { appendFileSync, chmodSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { DataJob } from "../../../src/core/agent/database/job.js";
import { type Epoch, type SiteId, siteId } from "../../../src/core/base/ids.js";
import type { DataFacts, Diverged } from "../../../src/core/model/database/data.js";
import { type Branch, newestOf, shortfall } from "../../../src/core/model/database/history.js";
import { DATABASE_CONFIGS } from "../../../src/kinds/databases/configs.js";
import type { Database } from "../../../src/kinds/databases/contract.js";
import { type DatabaseKinds, openDatabase } from "../../../src/kinds/databases/drivers.js";
import { isHiddenServer } from "../../../src/kinds/databases/mysql/server.js";
import { killScript, ownersCommand } from "../../../src/kinds/databases/programs.js";
import { exec, Instance, PRODUCTS, type ProductName } from "../../e2e/harness/data/mysql-instance.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { freePort } from "../../support/ports.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";

type Hosts = Readonly<Record<string, string>>;

/** Above the numbers that tests insert by hand. */
let nextId = 1e14;

export class Site extends Instance {
  readonly id: SiteId;
  readonly host: string;
  readonly port: number;
  config: DatabaseKinds[ProductName];
  database: Database;
  /** The group's virtual address. */
  address: string;
  /** For the next start of the agent. */
  intended: readonly string[] = [];

  constructor(kind: ProductName, bin: string, top: string, id: string, hosts: Hosts) {
    const home = join(top, id);
    const [host = "", port] = hosts[id]?.split(":") ?? [];
    super({
      kind,
      bin,
      home,
      outside: home,
      options: `server_id=${port} port=${port} bind_address=${host}`,
      run: exec,
    });
    const { schema, build } = DATABASE_CONFIGS[kind];
    this.id = siteId(id);
    this.host = host;
    this.address = host;
    this.port = Number(port);
    this.config = build(schema.parse({ ...this.keys, hosts }));
    this.database = this.#open(hosts, "true");
  }

  #open(hosts: Hosts, hasLease: string): Database {
    const place = {
      group: "shop",
      site: this.id,
      stateDir: this.file("../state"),
      addresses: [this.address],
      intended: this.intended,
      hasLease,
    };
    return openDatabase({ ...this.config, hosts }, place);
  }

  /** As after a restart of the agent. */
  async reopen(hosts: Hosts = {}, hasLease = "true"): Promise<void> {
    await this.database.close();
    this.database = this.#open({ ...this.config.hosts, ...hosts }, hasLease);
  }

  async must(job: DataJob): Promise<string> {
    const { kind, message } = await this.database.run(job, AbortSignal.timeout(45_000));
    if (kind !== "done")
      assert.fail(
        `${job.kind} at ${this.id}: ${message}\n${await exec(["tail", this.log, this.file("server.log")]).catch((error) => error.stdout)}`,
      );
    return message;
  }

  async refuses(job: DataJob, why: RegExp): Promise<void> {
    const { kind, message } = await this.database.run(job, AbortSignal.timeout(45_000));
    assert.match(message, why);
    assert.equal(kind, "failed");
  }

  /** Waits for such a reading. */
  reads(holds: (facts: DataFacts) => unknown): Promise<DataFacts> {
    const look = async (): Promise<DataFacts> => {
      const facts = await this.database.read();
      return holds(facts) ? facts : assert.fail(JSON.stringify(facts));
    };
    return until(`${this.id} reads ${holds}`, look);
  }

  /** What the core would remember. */
  async branches(): Promise<readonly Branch[]> {
    return newestOf((await this.reads(({ history }) => history?.isCounted)).history);
  }

  async lacks(expected: readonly Branch[]): Promise<number> {
    const { history, message } = await this.database.run({ kind: "inspect" }, AbortSignal.timeout(45_000));
    return shortfall(history?.branches ?? assert.fail(message), expected);
  }

  /** Leaves the server stopped, as `restore` does. */
  async backUp(): Promise<string> {
    await this.kill();
    await exec(["cp", "-a", this.keys.data, this.file("../backup")]);
    return this.file("../backup");
  }

  async restore(backup: string): Promise<void> {
    await this.kill();
    this.erase();
    await exec(["cp", "-a", `${backup}/.`, this.keys.data]);
  }

  /** Moves the binary logs out of `data`, and leaves the server stopped. */
  async moveLogs(): Promise<void> {
    const logs = this.file("../logs");
    await this.kill();
    const move =
      'install -d -o mysql "$1"; cd "$0"; mv binlog.* "$1"; sed -i "s|^.*/|$1/|" "$1/binlog.index"';
    await exec(["sh", "-ec", move, this.keys.data, logs]);
    appendFileSync(this.keys.config, `log_bin=${logs}/binlog\n`);
  }

  async faults(): Promise<string> {
    return (await this.database.check(false)).map(({ message }) => message).join("\n");
  }

  async upkeep(): Promise<string> {
    await this.reads(({ needsUpkeep }) => needsUpkeep);
    return this.must({ kind: "upkeep" });
  }

  async lead(): Promise<void> {
    await this.must({ kind: "promote", holdCommits: true });
    await this.must({ kind: "sync", sites: [] });
  }

  async join(source: Site, discard: string | null = null): Promise<string> {
    const message = await this.must(rejoinJob(source, discard));
    await this.equals(source);
    return message;
  }

  async waitsForConsent(source: Site): Promise<Diverged> {
    await this.refuses(rejoinJob(source), /--discard/);
    return (await this.reads(({ diverged }) => diverged?.isWaiting)).diverged ?? assert.fail();
  }

  /** Waits until it has received the source's whole log. */
  async receives(source: Site): Promise<DataFacts> {
    const end = await source.reads(({ role }) => role === "primary");
    return this.reads(
      ({ position, timeline, following }) =>
        position >= end.position && timeline === end.timeline && following === source.id,
    );
  }

  async equals(source: Site): Promise<void> {
    await this.receives(source);
    await this.reads(({ applyMs, problem }) => applyMs === 0 && problem === undefined);
    await until("equal tables", async () => (await this.checksums()) === (await source.checksums()));
  }

  async checksums(): Promise<string> {
    const tables = await this.sql("SHOW TABLES FROM shop");
    return (await this.sql(`CHECKSUM TABLE shop.${tables.join(", shop.")}`, 1)).join();
  }

  /** One transaction for each row. */
  async insert(count: number): Promise<void> {
    await this.sql(
      Array.from({ length: count }, () => `INSERT INTO shop.numbers VALUES (${nextId++});`).join(""),
    );
  }

  async rows(): Promise<number> {
    return Number(await this.sql("SELECT COUNT(*) FROM shop.numbers"));
  }

  async kill(): Promise<void> {
    await exec(ownersCommand(this.keys.data, killScript("mysqld|mariadbd", "KILL", isHiddenServer(null))));
  }
}

export function rejoinJob(source: Site, discard: string | null = null): DataJob {
  return { kind: "rejoin", from: source.id, epoch: 1 as Epoch, discard };
}

export type Play = (sites: Record<"a" | "b" | "c", Site>, t: TestContext) => Promise<void>;

/** A test for each version. Site a is a running primary that no job has touched, and the others are empty. */
export function alone(
  name: string,
  play: Play,
  kinds: readonly ProductName[] = ["mariadb", "mysql"],
  host = "127.0.0.1",
): void {
  for (const kind of kinds)
    for (const [version, bin] of Object.entries(PRODUCTS[kind].versions)) {
      const skip =
        skipWithout(join(bin, PRODUCTS[kind].server)) ||
        (process.getuid?.() !== 0 && process.env["CI"] !== "true" && "needs root");
      test(`${name} (${kind} ${version})`, { skip }, async (t) => {
        const top = temporaryDirectory("mysql");
        chmodSync(top, 0o755);
        const hosts: Record<string, string> = {};
        for (const id of "abc") hosts[id] = `${host}:${await freePort()}`;
        const site = (id: string): Site => new Site(kind, bin, top, id, hosts);
        const sites = { a: site("a"), b: site("b"), c: site("c") };
        t.after(async () => {
          for (const one of Object.values(sites)) await one.database.close().then(() => one.kill());
          removeDirectory(top);
        });
        await sites.a.create();
        await play(sites, t);
      });
    }
}

/** Site b follows site a. The pair was set up by hand, and then adopted. */
export function paired(name: string, play: Play, kinds?: readonly ProductName[], host?: string): void {
  const adopt: Play = async (sites, t) => {
    const { a, b } = sites;
    await b.install();
    await b.replicate(a.host, a.port);
    await a.lead();
    assert.match(await b.join(a), /follows site a$/);
    await play(sites, t);
  };
  alone(name, adopt, kinds, host);
}
