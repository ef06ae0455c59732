/** Restored and intact MySQL and MariaDB servers whose binary logs are purged, unreadable or elsewhere. */
import assert from "node:assert/strict";
import { appendFileSync, realpathSync, renameSync, symlinkSync } from "node:fs";
import { createConnection, createServer } from "node:net";
import { pipeline } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { isShortOf } from "../../../src/core/agent/database/confirmations.js";
import { exec } from "../../e2e/harness/data/mysql-instance.js";
import { inspected } from "./history.fixture.js";
import { alone, paired, rejoinJob, type Site } from "./mysql.fixture.js";

const RESUME = { kind: "promote", holdCommits: false } as const;
const START = { kind: "start" } as const;

/** What `agent check` shows. */
async function cautions(site: Site): Promise<string> {
  const faults = await site.database.check(null);
  return JSON.stringify(faults.filter(({ code }) => code === "database_caution"));
}

/** Somebody starts the backup, and writes to it. */
async function reuseGtids(site: Site, backup: string, rows: number): Promise<void> {
  // Binary logs and starts are dated in whole seconds.
  await sleep(1000);
  await site.restore(backup);
  await site.must(START);
  await site.sql("SET GLOBAL read_only = OFF");
  await site.insert(rows);
}

/** MySQL finds its keyring through files beside its program and its plugins, so the site gets its own of both. */
async function encryptLogs(site: Site): Promise<void> {
  const script = `mkdir -p "$1/bin" "$1/plugin"; cd "$1"; cp "$0/mysqld" bin; ln -s "$0/../lib" "$0/../share" .
    cp "$2/mysql_clone.so" "$2/component_keyring_file.so" plugin
    echo '{ "components": "file://component_keyring_file" }' > bin/mysqld.my
    echo '{ "path": "'$1/keys'", "read_only": false }' > plugin/component_keyring_file.cnf; chown mysql .`;
  const [top, [plugins = ""]] = [site.file("../own"), await site.sql("SELECT @@plugin_dir")];
  await exec(["sh", "-ec", script, realpathSync(site.keys.bin), top, plugins]);
  appendFileSync(site.keys.config, `plugin_dir=${top}/plugin\nbinlog_encryption=ON\n`);
  site.config = { ...site.config, bin: `${top}/bin` };
  await site.kill();
  await site.reopen();
  await site.must(RESUME);
}

paired("a restored old primary does not follow once it has purged the evidence", async ({ a, b }) => {
  const backup = await a.backUp();
  await a.must(RESUME);
  await a.insert(2);
  await b.equals(a);
  await b.lead();
  // With the row that the purge adds, both sites have the same GTIDs.
  await reuseGtids(a, backup, 1);
  await a.outrunStandby();
  await a.refuses(rejoinJob(b), /would rule out a restore.*--discard/);
  assert.equal((await a.waitsForConsent(b)).transactions, null);
  assert.equal(await a.rows(), 1);
});

paired("an intact old primary follows although its first logs are purged", async ({ a, b }) => {
  const purge = async (source: Site, replica: Site): Promise<void> => {
    for (const _ of [1, 2]) await source.outrunStandby();
    await replica.equals(source);
  };
  await purge(a, b);
  await a.must({ kind: "drain", to: b.id });
  await b.lead();
  assert.match(await a.join(b), /follows site b$/);
  await purge(b, a);
  assert.match(await b.upkeep(), /which binary log/);
  await b.kill();
  await a.lead();
  assert.match(await b.join(a), /follows site a$/);
});

alone(
  "a restore is recognised although a log is unreadable, or that of its start is purged",
  async ({ a }) => {
    await a.lead();
    const backup = await a.backUp();
    await a.must(RESUME);
    await a.insert(3);
    const dated = await a.branches();
    assert.doesNotMatch(await cautions(a), /restored server/);
    // The agent follows no link, and root could read any file.
    const log = a.file((await a.sql("SHOW BINARY LOGS")).at(-1) ?? "");
    renameSync(log, `${log}.moved`);
    symlinkSync(`${log}.moved`, log);
    await a.sql("SET GLOBAL binlog_expire_logs_seconds = 600");
    assert.match(await cautions(a), /cannot read it.*deleted after 600 s/);
    const undated = await a.branches();
    await inspected(a, undated);
    renameSync(`${log}.moved`, log);
    await a.kill();
    await inspected(a, undated);
    await reuseGtids(a, backup, 5);
    await inspected(a, undated, true);
    await reuseGtids(a, backup, 1);
    await a.outrunStandby();
    await a.insert(5);
    await inspected(a, dated, true);
  },
);

paired(
  "with encrypted logs a restore is recognised, and an intact server resumes and follows",
  async ({ a, b }) => {
    await encryptLogs(a);
    assert.match(await cautions(a), /is encrypted/);
    await a.insert(1);
    const before = await a.branches();
    const backup = await a.backUp();
    await inspected(a, before);
    await a.must(RESUME);
    await a.sql("FLUSH BINARY LOGS");
    await a.insert(3);
    assert.match(await a.upkeep(), /which binary log/);
    await b.join(a);
    const expected = await a.branches();
    await a.kill();
    await b.lead();
    assert.match(await a.join(b), /follows site b$/);
    await reuseGtids(a, backup, 5);
    await inspected(a, expected, true);
  },
  ["mysql"],
);

paired("a replica whose tables are older than its logs elsewhere is unfit, and rebuilt", async ({ a, b }) => {
  await b.moveLogs();
  const backup = await b.backUp();
  await b.join(a);
  assert.match(JSON.stringify(await b.database.check(null)), /is outside `data`/);
  await a.fill(2_000_000);
  await a.insert(1);
  await b.equals(a);
  await b.kill();
  assert.match(await b.join(a), /follows site a$/);
  await b.restore(backup);
  await b.start();
  await b.reads(({ problem, following }) => problem?.includes("tables are older") && following === undefined);
  assert.match(await b.join(a, (await b.waitsForConsent(a)).id), /after a copy$/);
});

paired(
  "a replica whose tables cannot be compared with its logs stays fit, and says so",
  async ({ a, b }, t) => {
    await b.moveLogs();
    await b.join(a);
    // The agent reaches its server through a relay, which can hang up on the query for InnoDB's position.
    let isFailing = true;
    const relay = createServer((client) => {
      const server = createConnection(b.file("../s"));
      client.on("data", (bytes) => isFailing && bytes.includes("Innodb_lsn_flushed") && client.destroy());
      pipeline(client, server, client, () => server.destroy());
    }).listen({ path: b.file("../relay"), writableAll: true });
    t.after(() => void relay.close());
    appendFileSync(b.keys.config, `socket=${b.file("../relay")}\n`);
    await b.reopen();
    await b.reads(({ following, problem }) => following === a.id && problem === undefined);
    const [caution, ...others] = await b.database.check(false);
    assert.deepEqual([caution?.code, others], ["database_caution", []]);
    assert.match(`${caution?.message}`, /tables are older than its binary log could not be checked/);
    isFailing = false;
    await b.reads(({ following }) => following === a.id);
    assert.equal(await b.faults(), "");
  },
);

paired("a replica that is restored as its source dies is short of what it confirmed", async ({ a, b }) => {
  const backup = await b.backUp();
  await b.join(a);
  await a.insert(3);
  await b.equals(a);
  const { position: confirmed } = await b.receives(a);
  const isShort = async (): Promise<boolean> => {
    await b.must(START);
    return isShortOf(await b.reads(({ role }) => role === "standby"), confirmed);
  };
  await a.kill();
  await b.kill();
  assert.equal(await isShort(), false);
  await b.restore(backup);
  assert.equal(await isShort(), true);
  await a.must(RESUME);
  await b.join(a);
  await b.reads(({ history }) => history?.isCounted);
});
