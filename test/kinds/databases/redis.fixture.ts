/** Real Redis or Valkey servers on loopback, each with its driver. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { DataJob } from "../../../src/core/agent/database/job.js";
import { type Epoch, type SiteId, siteId } from "../../../src/core/base/ids.js";
import { type Branch, shortfall } from "../../../src/core/model/database/history.js";
import type { Database, DatabasePlace } from "../../../src/kinds/databases/contract.js";
import { openDatabase } from "../../../src/kinds/databases/drivers.js";
import { killScript } from "../../../src/kinds/databases/programs.js";
import { asBoth, PROCESSES } from "../../../src/kinds/databases/redis/seal.js";
import type { RedisConfig } from "../../../src/kinds/databases/redis/server.js";
import { open, PASSWORD } from "../../e2e/harness/data/redis-client.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { exec } from "./postgresql.fixture.js";

export const BINS = { redis: "/usr/bin", valkey: "/opt/pointsman-valkey/bin" } as const;
export const STOP = { kind: "stop", graceMs: 1000 } as const;
export const RESUME = { kind: "promote", holdCommits: false } as const;
export const PROMOTE = { kind: "promote", holdCommits: true } as const;
export const SYNC = { kind: "sync", sites: [] } as const;
export const VERIFY = { kind: "verify" } as const;

export function rejoin({ id }: Site, discard: string | null = null): DataJob {
  return { kind: "rejoin", from: id, epoch: 1 as Epoch, discard };
}

export class Site {
  readonly id: SiteId;
  readonly config: RedisConfig;
  readonly port: number;
  database: Database;
  /** For the next start of the agent. */
  intended: readonly string[] = [];

  constructor(id: string, config: RedisConfig) {
    this.id = siteId(id);
    this.config = config;
    this.port = Number(config.hosts[id]?.split(":")[1]);
    this.database = this.#open({});
  }

  get place(): DatabasePlace {
    const { id: site, config, intended } = this;
    return {
      group: "shop",
      site,
      stateDir: `${config.data}.state`,
      addresses: [],
      intended,
      hasLease: "true",
    };
  }

  #open(changes: Partial<RedisConfig>): Database {
    return openDatabase({ ...this.config, ...changes }, this.place);
  }

  async restartAgent(changes: Partial<RedisConfig> = {}): Promise<void> {
    await this.database.close();
    this.database = this.#open(changes);
  }

  async does(...jobs: DataJob[]): Promise<void> {
    for (const job of jobs) {
      const outcome = await this.database.run(job, AbortSignal.timeout(30_000));
      assert.equal(outcome.kind, "done", `${job.kind} at ${this.id}: ${outcome.message}`);
    }
  }

  async refuses(job: DataJob, why: RegExp): Promise<void> {
    const { kind, message } = await this.database.run(job, AbortSignal.timeout(30_000));
    assert.equal(kind, "failed", message);
    assert.match(message, why);
  }

  /** The primary's branches, once a marker follows its last write. */
  async marked(): Promise<readonly Branch[]> {
    await this.does(VERIFY);
    return (await this.database.read()).history?.branches ?? assert.fail("it has no history");
  }

  /** What the core would find missing before a promotion. */
  async lacks(expected: readonly Branch[]): Promise<number> {
    const { history, message } = await this.database.run({ kind: "inspect" }, AbortSignal.timeout(30_000));
    return shortfall(history?.branches ?? assert.fail(message), expected);
  }

  async backUp(): Promise<void> {
    await this.shell('cp -a "$0" "$0.backup"');
  }

  /** Nothing on the host remembers the later writes. */
  async restore(): Promise<void> {
    await this.kill();
    await this.restartAgent();
    await this.shell('rm -rf "$0" "$0.state"; cp -a "$0.backup" "$0"');
  }

  async rewrite(): Promise<void> {
    await this.call("BGREWRITEAOF");
    await until("the rewrite ends", async () => /aof_rewrite_in_progress:0/.test(await this.call("INFO")));
  }

  /** Sends the commands on one connection, and returns the last answer. */
  async call(...commands: string[]): Promise<string> {
    const client = await open("127.0.0.1", this.port);
    try {
      let answer: unknown;
      for (const [name = "", ...words] of commands.map((command) => command.split(" ")))
        answer = await client.call(name, ...words);
      return String(answer);
    } finally {
      client.disconnect();
    }
  }

  /** `$0` is the data directory, with its state, file and log beside it. */
  shell(script: string): Promise<string> {
    return exec("sh", "-ec", script, this.config.data);
  }

  async start(...wrapper: string[]): Promise<void> {
    const { bin, kind, config } = this.config;
    const asOwner = ["setpriv", "--reuid=redis", "--regid=redis", "--clear-groups"];
    await exec(...wrapper, ...asOwner, `${bin}/${kind}-server`, config, "--daemonize", "yes");
    await until("the server answers", () => this.call("PING"));
  }

  async kill(): Promise<void> {
    await this.shell(asBoth(this.config.data, killScript(PROCESSES, "KILL")));
  }

  /** Waits until the replica has everything, and the primary's next writes cannot reach it. */
  async loseReplica(): Promise<void> {
    await this.does(VERIFY);
    assert.equal(await this.call("INCR n", "INCR n", "WAIT 1 9000"), "1");
    await this.call("ACL DELUSER pointsman-replica-a pointsman-replica-b", "CLIENT KILL TYPE replica");
  }
}

/** A primary with the key `old` and its replica, set up by hand and then adopted. */
export async function startPair(t: TestContext, kind: keyof typeof BINS): Promise<[Site, Site]> {
  const top = temporaryDirectory("redis");
  const ports = { a: await freePort(), b: await freePort() };
  const hosts = { a: `127.0.0.1:${ports.a}`, b: `127.0.0.1:${ports.b}` };
  const secretFile = join(top, "secret");
  writeFileSync(secretFile, PASSWORD);
  const prepare = (id: "a" | "b", role: string): Site => {
    const data = join(top, id);
    const config = `${data}.conf`;
    mkdirSync(data);
    writeFileSync(
      config,
      `bind 127.0.0.1\nport ${ports[id]}\ndir ${data}\nlogfile ${data}.log\npidfile ${data}.pid\nappendonly yes
repl-diskless-sync-delay 0\nrequirepass ${PASSWORD}\nmasterauth ${PASSWORD}\nuser pointsman on >${PASSWORD} +@all\n${role}`,
    );
    return new Site(id, {
      kind,
      data,
      hosts,
      unit: null,
      bin: BINS[kind],
      config,
      user: "pointsman",
      secretFile,
    });
  };
  const [a, b] = [prepare("a", ""), prepare("b", `replicaof 127.0.0.1 ${ports.a}`)];
  t.after(async () => {
    for (const site of [a, b]) await site.database.close().then(() => site.kill());
    removeDirectory(top);
  });
  await exec("chown", "-R", "redis:", top);
  await a.start();
  await b.start();
  assert.equal(await a.call("SET old 1", "WAIT 1 9000"), "1");
  await until("the replica has its file", async () => /aof_rewrite_in_progress:0/.test(await b.call("INFO")));
  await a.does(RESUME, SYNC, VERIFY);
  await b.does(STOP, rejoin(a));
  return [a, b];
}
