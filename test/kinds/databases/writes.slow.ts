/** What an agent finds out about the writes of a real primary that refuses it, or has no inodes or quota left. */
import assert from "node:assert/strict";
import { appendFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { WriteWatch } from "../../../src/agent/database-writes.js";
import { epoch } from "../../../src/core/base/ids.js";
import { writesOf } from "../../../src/core/model/database/writable.js";
import type { Database } from "../../../src/kinds/databases/contract.js";
import { open } from "../../e2e/harness/data/redis-client.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { alone } from "./mysql.fixture.js";
import { BINS, exec, skipWithoutServer, startSites } from "./postgresql.fixture.js";
import { BINS as REDIS_BINS, startPair } from "./redis.fixture.js";

const MKFS = "/sbin/mkfs.btrfs";

/** Reads a database as its agent does. */
class Agent {
  readonly #database: Database;
  readonly #watch: WriteWatch;

  constructor(database: Database) {
    this.#database = database;
    this.#watch = new WriteWatch(database);
  }

  async #verdict(): Promise<string> {
    const { writeFailure, ...facts } = this.#watch.addTo(await this.#database.read(), true);
    const unwritable = writeFailure && { unwritable: { ...writeFailure, forMs: 0 } };
    const writes = writesOf({ facts, ...unwritable }, epoch(0));
    const state = writeFailure?.isStorage ? "storage error" : writes.state;
    return "why" in writes ? `${state}: ${writes.why}` : state;
  }

  /** Waits for that verdict, which must then outlast two more looks at the server. */
  async finds(expected: RegExp): Promise<void> {
    const expect = async (): Promise<true> => {
      assert.match(await this.#verdict(), expected);
      return true;
    };
    await until(`the agent finds ${expected}`, expect, { timeoutMs: 30_000 });
    for (let reading = 0; reading < 12; reading++) await sleep(200).then(expect);
  }
}

/** Moves a stopped server's directory to a file system with few inodes. The fixture unmounts it. */
function limitInodes(data: string): Promise<string> {
  const mount = 'mount -t tmpfs -o size=200m,nr_inodes=3000 data "$0"';
  return exec("sh", "-ec", `mv "$0" "$0.old"; mkdir "$0"; ${mount}; cp -aT "$0.old" "$0"`, data);
}

/**
 * An empty directory on Btrfs, whose quotas `statfs` does not show, and which need no further part of the kernel.
 * A server whose redo log is there would simply crash.
 */
async function diskWithQuota(t: TestContext, owner: string): Promise<string> {
  const top = temporaryDirectory("quota");
  const directory = join(top, "disk");
  t.after(() => exec("umount", "-l", directory).finally(() => removeDirectory(top)));
  const script = `chmod 755 "$0/"; cd "$0"; mkdir disk; truncate -s 1G image; ${MKFS} -q image
    mount -o loop image disk; btrfs quota enable disk; chown "$1:" disk`;
  await exec("sh", "-ec", script, top, owner);
  return directory;
}

function setQuota(directory: string, limit: string): Promise<string> {
  return exec("sh", "-ec", 'sync -f "$0"; btrfs qgroup limit "$1" "$0"', directory, limit);
}

for (const [version, bin] of Object.entries(BINS)) {
  const skip = skipWithoutServer(bin);

  test(`PostgreSQL ${version}: a refused agent does not know, whether or not clients can write`, {
    skip,
  }, async (t) => {
    const { a } = await startSites(t, bin);
    await a.lead();
    const agent = new Agent(a.database);
    await agent.finds(/^writable/);
    const endSessions =
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'pointsman'";
    const refuse = `sed -i '1i local postgres all reject' "$0/pg_hba.conf"`;
    const inOther = (...statements: string[]) =>
      exec(
        "setpriv",
        "--reuid=postgres",
        `${bin}/psql`,
        "-h",
        `${a.data}/..`,
        "-p",
        a.port,
        "-U",
        "postgres",
        "template1",
        ...statements.flatMap((one) => ["-c", one]),
      );
    await exec("sh", "-ec", refuse, a.data);
    await a.pgCtl("reload");
    await inOther(endSessions, "CREATE TABLE written ()");
    await agent.finds(/^unknown: it does not answer its agent/);
    await inOther("ALTER SYSTEM SET default_transaction_read_only = on", "SELECT pg_reload_conf()");
    await agent.finds(/^unknown/);
    await exec("sed", "-i", "1d", `${a.data}/pg_hba.conf`);
    await a.pgCtl("reload");
    await agent.finds(/^unwritable: default_transaction_read_only is on/);
    await a.pgCtl("stop", "-m", "fast");
    await agent.finds(/^unwritable: it is not running/);
  });

  test(`PostgreSQL ${version}: a lack of inodes is a storage error`, { skip }, async (t) => {
    const { a } = await startSites(t, bin);
    await a.pgCtl("stop");
    await limitInodes(a.data);
    await a.pgCtl("start");
    const agent = new Agent(a.database);
    await agent.finds(/^writable/);
    await exec("sh", "-c", 'mkdir "$0/filler"; cd "$0/filler" && touch $(seq 3000) 2>/dev/null; :', a.data);
    await assert.rejects(a.sql("CREATE TABLE u ()"), /No space left/);
    await agent.finds(/^storage error: the disk of \S+ has run out of inodes: could not create/);
    await exec("rm", "-r", `${a.data}/filler`);
    await agent.finds(/^writable/);
  });

  test(`PostgreSQL ${version}: a used-up quota is a storage error, and the trials leave nothing`, {
    skip: skip || skipWithout(MKFS),
  }, async (t) => {
    const { a } = await startSites(t, bin);
    const disk = await diskWithQuota(t, "postgres");
    await a.sql(`CREATE TABLESPACE limited LOCATION '${disk}'`, "CREATE DATABASE shop TABLESPACE limited");
    await a.sql("CHECKPOINT");
    const agent = new Agent(a.database);
    await agent.finds(/^writable/);
    assert.equal(await a.database.whyNoWrites(true), null, "both tablespaces have room");
    await setQuota(disk, "1M");
    await assert.rejects(a.sql("CREATE TABLE u TABLESPACE limited AS SELECT 1"), /quota exceeded/);
    await agent.finds(/^storage error: the disk of \S+ is over its quota/);
    await setQuota(disk, "none");
    await agent.finds(/^writable/);
    await until("only the server's folder is there", () => readdirSync(disk).length === 1);
  });
}

for (const kind of ["redis", "valkey"] as const) {
  const skip = skipWithoutServer(BINS[15]) || skipWithout(`${REDIS_BINS[kind]}/${kind}-server`);

  test(`${kind}: a primary that still answers the agent's old connection is not taken for writable`, {
    skip,
  }, async (t) => {
    const [a] = await startPair(t, kind);
    const agent = new Agent(a.database);
    await agent.finds(/^writable/);
    const client = await open("127.0.0.1", a.port);
    t.after(() => client.disconnect());
    await client.call("CONFIG", "SET", "maxclients", 1);
    await agent.finds(/^unknown: its agent cannot check its writes/);
    await client.call("CONFIG", "SET", "maxclients", 100);
    await agent.finds(/^writable/);
    await client.call("ACL", "SETUSER", "pointsman", "resetpass", ">changed");
    await agent.finds(/^unknown: its agent cannot check its writes: .*WRONGPASS/);
  });

  test(`${kind}: a primary that no agent has promoted is judged without a write`, { skip }, async (t) => {
    const [a] = await startPair(t, kind);
    await a.restartAgent();
    const agent = new Agent(a.database);
    await agent.finds(/^writable/);
    await a.call("CONFIG SET min-replicas-to-write 2");
    await agent.finds(/^unwritable: it has fewer replicas/);
    await a.call("CONFIG SET min-replicas-to-write 0");
    await a.shell('chmod 500 "$0"');
    const client = await open("127.0.0.1", a.port);
    await client.call("CONFIG", "SET", "save", "3600 1");
    await client.call("BGSAVE").finally(() => client.disconnect());
    await agent.finds(/^unwritable: MISCONF/);
  });
}

alone("a refused agent does not know whether clients can write", async ({ a }) => {
  await a.lead();
  const agent = new Agent(a.database);
  await agent.finds(/^writable/);
  await a.sql("ALTER USER pointsman@localhost IDENTIFIED BY 'changed'");
  for (const id of await a.sql("SELECT id FROM information_schema.processlist WHERE user = 'pointsman'"))
    await a.sql(`KILL ${id}`);
  await a.insert(1);
  await agent.finds(/^unknown: it does not answer its agent/);
});

alone("a used-up quota is a storage error, and hides no position", async ({ a }, t) => {
  const disk = await diskWithQuota(t, "mysql");
  await a.kill();
  appendFileSync(a.keys.config, `log_bin = ${disk}/binlog\nlog_bin_index = ${disk}/binlog.index\n`);
  await a.start();
  await a.lead();
  await a.fill(2 ** 21);
  const agent = new Agent(a.database);
  await agent.finds(/^writable/);
  await setQuota(disk, "1M");
  const hanging = a.insert(1).catch(() => {});
  await agent.finds(/^storage error: the disk of \S+ is over its quota/);
  assert.equal((await a.database.read()).role, "primary");
  await a.kill();
  await hanging;
});
