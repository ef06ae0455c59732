/** After `pointsman leave`, every kind of database keeps its role through a crash, with no agent to help. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { HostedDatabase } from "../../../src/agent/databases.js";
import type { AgentConfig } from "../../../src/config/agent-file.js";
import { siteId } from "../../../src/core/base/ids.js";
import type { Database, LeaveNotes } from "../../../src/kinds/databases/contract.js";
import { paired } from "../../kinds/databases/mysql.fixture.js";
import { BIN, startNodes } from "../../kinds/databases/patroni.fixture.js";
import { BINS, skipWithoutServer, startSites } from "../../kinds/databases/postgresql.fixture.js";
import { BINS as REDIS_BINS, STOP, startPair } from "../../kinds/databases/redis.fixture.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";

const SLOWLY = { everyMs: 300, timeoutMs: 60_000 };

/** Twice, as after an interruption. */
async function leave(
  t: TestContext,
  { database }: { database: Database },
  role: "primary" | "standby",
): Promise<void> {
  const dataDir = temporaryDirectory("leave");
  t.after(() => removeDirectory(dataDir));
  const config: AgentConfig = {
    cluster: "leave-test",
    agent: `agent-${process.pid}`,
    site: siteId("a"),
    groups: [],
    witnesses: [],
    watchdog: null,
    dataDir,
  };
  const hosted = new HostedDatabase(config, "shop", database, { info() {}, warn() {} });
  for (const _ of [1, 2]) {
    if (role === "standby") await hosted.leaveAsStandby();
    else {
      const { outcome } = await hosted.run({ kind: "release" }, AbortSignal.timeout(60_000));
      assert.equal(outcome.kind, "done", outcome.message);
    }
    await hosted.leave();
    await database.leave(role === "primary", AbortSignal.timeout(60_000));
  }
}

function notes({ database }: { database: Database }, isPrimary: boolean): Promise<LeaveNotes> {
  return database.describeLeave(isPrimary, AbortSignal.timeout(30_000));
}

for (const [version, bin] of Object.entries(BINS)) {
  const skip = skipWithoutServer(bin);

  test(`PostgreSQL ${version} waits for no lost standby, and keeps no log for it`, { skip }, async (t) => {
    const { a, b, c } = await startSites(t, bin);
    await a.lead();
    for (const site of [b, c]) await site.join(a);
    await a.must({ kind: "sync", sites: [b.id, c.id] });
    await c.pgCtl("stop", "-m", "immediate");
    await a.sql("ALTER SYSTEM SET max_slot_wal_keep_size = -1", "SELECT pg_reload_conf()");
    await until("the notes name both slots", async () => {
      const { steps, warnings } = await notes(a, true);
      return /drop .* pointsman_c/.test(`${steps}`) && /pointsman_b will fill the disk/.test(`${warnings}`);
    });
    for (const site of [b, c]) await leave(t, site, "standby");
    const pid = a.pid;
    await leave(t, a, "primary");
    await a.insert(1);
    assert.equal(a.pid, pid);
    assert.equal(await a.sql("SELECT slot_name FROM pg_replication_slots"), "pointsman_b");
    for (const site of [a, b]) await site.pgCtl("restart", "-m", "immediate");
    await c.pgCtl("start");
    await a.insert(1);
    await b.equals(a);
    for (const site of [b, c]) await assert.rejects(site.insert(1), /read-only/);
  });
}

for (const kind of ["redis", "valkey"] as const) {
  const skip = skipWithout(`${REDIS_BINS[kind]}/${kind}-server`) || skipWithoutServer(BINS[15]);

  test(`${kind} keeps both roles`, { skip }, async (t) => {
    const [a, b] = await startPair(t, kind);
    await until("b follows", async () => (await b.database.read()).following);
    await leave(t, b, "standby");
    await leave(t, a, "primary");
    for (const site of [a, b]) await site.restartAgent().then(() => site.kill());
    for (const site of [a, b]) await site.start();
    await until("a takes writes", () => a.call("SET new 1"));
    await until("b replicates", async () => (await b.call("GET new")) === "1", SLOWLY);
    await assert.rejects(b.call("SET new 2"), /READONLY/);
  });

  test(`${kind} warns if its file has no login for a replica`, { skip }, async (t) => {
    const [, b] = await startPair(t, kind);
    const warnings = async () =>
      String((await b.database.describeLeave(false, AbortSignal.timeout(30_000))).warnings);
    assert.doesNotMatch(await warnings(), /masterauth/);
    await b.shell(`sed -i /^masterauth/d "$0.conf"`);
    await b.restartAgent();
    assert.match(await warnings(), /masterauth/);
  });

  test(`${kind} stays read-only at a former primary that never rejoined`, { skip }, async (t) => {
    const [a] = await startPair(t, kind);
    await a.does(STOP);
    await leave(t, a, "standby");
    await a.kill();
    await a.start();
    await until("a refuses writes", () => assert.rejects(a.call("SET new 2"), /READONLY/).then(() => true));
  });
}

paired("the primary's option file no longer makes it read-only", async ({ a, b }, t) => {
  await b.reads(({ following }) => following);
  assert.match(`${(await notes(a, true)).steps}`, /into a comment/);
  assert.deepEqual(await notes(b, false), {});
  await leave(t, b, "standby");
  await leave(t, a, "primary");
  assert.match(readFileSync(a.config.config ?? "", "utf8"), /^# pointsman leave: .*read_only/m);
  for (const site of [a, b]) await site.kill().then(() => site.start());
  assert.deepEqual(
    [await a.sql("SELECT @@read_only + 0"), await b.sql("SELECT @@read_only + 0")],
    [["0"], ["1"]],
  );
  await a.insert(1);
  await b.equals(a);
});

const skip = skipWithoutServer(BINS[15]) || skipWithout(`${BIN}/patroni`, "etcd");
test("Patroni promotes again at the primary site only", { skip, timeout: 300_000 }, async (t) => {
  const { a1, a2, b } = await startNodes(t, ["a1", "a2", "b"], { ttl: 20, loop_wait: 2, retry_timeout: 5 });
  await a2.boot();
  await a1.lead();
  await b.join(a1);
  await a2.reads({ member: "spare", role: "standby" });
  await leave(t, b, "standby");
  for (const node of [a2, a1]) await leave(t, node, "primary");
  assert.doesNotMatch(await a1.control("show-config"), /pre_promote/);
  await a1.insert(1);
  await b.equals(a1);
  for (const node of [a2, a1, b]) await node.kill();
  for (const node of [a1, b]) await node.boot();
  await a1.eventually("takes writes", () => a1.insert(1).then(() => true));
  await b.equals(a1);
  await assert.rejects(b.insert(1), /read-only/);
});
