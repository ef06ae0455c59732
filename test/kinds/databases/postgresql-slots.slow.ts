/** Replication slots and their consumers, against real servers. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { appendFileSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { type TestContext, test } from "node:test";
import { until } from "../../support/until.js";
import { asPostgres, BINS, exec, type Site, skipWithoutServer, startSites } from "./postgresql.fixture.js";
import { alone, copyByHand, faultsOf, RELOAD } from "./postgresql-plays.fixture.js";

const AWAITED = "SHOW synchronized_standby_slots";
const LOGICAL =
  "SELECT slot_name FROM pg_replication_slots WHERE plugin IS NOT NULL AND NOT synced ORDER BY 1";

async function pair(a: Site, b: Site, settings = ""): Promise<void> {
  appendFileSync(`${a.data}/postgresql.conf`, `wal_level = logical\nwal_sender_timeout = 0\n${settings}`);
  await a.pgCtl("restart");
  await a.lead();
  await b.join(a);
}

/** The output is beside the data directory, under the slot's name. */
async function consume(t: TestContext, site: Site, slot: string, isLogical: boolean): Promise<ChildProcess> {
  const [top, output] = [dirname(site.data), `${site.data}.${slot}`];
  const command = [
    `${site.config.bin}/${isLogical ? "pg_recvlogical" : "pg_receivewal"}`,
    ...["-n", "-h", top, "-p", site.port, "-S", slot, ...(isLogical ? ["-d", "postgres"] : [])],
  ];
  await asPostgres(...command, "--create-slot");
  if (!isLogical) await asPostgres("mkdir", output);
  const words = [...command, ...(isLogical ? ["--start", "-f"] : ["-D"]), output];
  const child = spawn("setpriv", ["--reuid=postgres", ...words], { stdio: "ignore", cwd: "/" });
  t.after(() => child.kill("SIGKILL"));
  const streams = `SELECT 1 FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid WHERE slot_name = '${slot}' AND state = 'streaming'`;
  await until(`${slot} streams`, () => site.sql(streams).then(Boolean));
  return child;
}

async function upkeep(site: Site): Promise<string> {
  await until("a reading asks for upkeep", async () => (await site.database.read()).needsUpkeep);
  const message = await site.must({ kind: "upkeep" });
  assert.equal(await site.must({ kind: "upkeep" }), "nothing was due");
  return message;
}

function writeLog(site: Site, megabytes: number): Promise<string> {
  return site.sql(
    `SELECT count(pg_logical_emit_message(true, '', repeat('x', 1 << 16))) FROM generate_series(1, ${16 * megabytes})`,
  );
}

alone(
  "consumers with full sockets hold up no drain, and one with a backlog gets it all",
  async ({ a, b }, t) => {
    await pair(a, b);
    const late = await consume(t, a, "late", true);
    for (const one of [late, await consume(t, a, "frozen", true), await consume(t, a, "archive", false)])
      one.kill("SIGSTOP");
    await writeLog(a, 20);
    await a.sql("INSERT INTO t VALUES (42)");
    late.kill("SIGCONT");
    const startMs = performance.now();
    assert.match(await a.must({ kind: "drain", to: b.id }), /confirmed it: archive, frozen$/);
    t.diagnostic(`the drain took ${Math.round(performance.now() - startMs)} ms`);
    assert.ok(readFileSync(`${a.data}.late`).includes("n[integer]:42"));
    await b.lead();
    assert.equal(await a.join(b), "PostgreSQL follows site b");
    assert.match(await faultsOf(a), /^slot archive \(like frozen and others\) is unused/);
  },
);

alone(
  "a stalled standby's slot does not fill the log's own disk, and the user's is only named",
  async ({ a, b }) => {
    await pair(a, b, "max_wal_size = 16MB\nmin_wal_size = 2MB\n");
    const disk = `${a.data}-log`;
    await a.pgCtl("stop");
    await exec("sh", "-ec", 'mkdir "$0"; mount -t tmpfs -o size=100m,uid=postgres log "$0"', disk);
    try {
      await asPostgres("sh", "-ec", 'mv "$1/pg_wal" "$0"; ln -s "$0/pg_wal" "$1"', disk, a.data);
      await a.lead();
      await b.join(a);
      assert.match(await faultsOf(a), /^the disk of pg_wal has no room for max_slot_wal_keep_size/);
      const receiver = Number(await b.sql("SELECT pid FROM pg_stat_wal_receiver"));
      process.kill(receiver, "SIGSTOP");
      await a.sql("SELECT pg_create_physical_replication_slot('mine', true)", "CHECKPOINT");
      await writeLog(a, 70);
      assert.equal(await a.must({ kind: "upkeep" }), "nothing was due");
      await writeLog(a, 21);
      assert.match(await upkeep(a), /^slot pointsman_b has given up/);
      assert.match(await faultsOf(a), /^slot mine holds more log than its disk has room/);
      await a.sql("SELECT pg_drop_replication_slot('mine')", "CHECKPOINT");
      await writeLog(a, 30);
      process.kill(receiver, "SIGCONT");
      await until("the stream ends", async () => (await b.database.read()).following === undefined);
      assert.match(await b.join(a), /after a copy/);
    } finally {
      await exec("umount", "-l", disk);
    }
  },
);

alone("the slot of an existing standby is no fault until the agent has replaced it", async ({ a, b }) => {
  const isActive = async (): Promise<boolean> =>
    (await a.sql("SELECT active FROM pg_replication_slots WHERE slot_name = 'dc2'")) === "t";
  await copyByHand(a, b, "-RCS", "dc2");
  await b.pgCtl("stop");
  await until("a check right after a restart allows for the standby to reconnect", async () => {
    await a.pgCtl("restart");
    return !/slot dc2/.test(await faultsOf(a));
  });
  await b.pgCtl("start");
  await until("the standby streams", isActive);
  assert.doesNotMatch(await faultsOf(a), /slot dc2/);
  await a.lead();
  await b.join(a);
  const found = await until("the old slot is named", async () => /slot dc2.*/.exec(await faultsOf(a))?.[0]);
  assert.match(found, /^slot dc2 is unused, and holds back log.*pg_drop_replication_slot\('dc2'\)/);
});

alone("a standby that was given another slot returns to its own", async ({ a, b }) => {
  await a.lead();
  await b.join(a);
  await a.sql("SELECT pg_create_physical_replication_slot('dc2', true)");
  await b.sql("ALTER SYSTEM SET primary_slot_name = 'dc2'");
  await b.sql(RELOAD);
  const streamsThrough = async (slot: string): Promise<boolean> =>
    (await b.sql("SELECT slot_name FROM pg_stat_wal_receiver WHERE status = 'streaming'")) === slot;
  await until("it uses that slot", () => streamsThrough("dc2"));
  await until("the primary objects", async () => (await a.database.read()).impostors?.length === 1);
  // The core orders a rejoin for a standby that follows nobody.
  assert.equal((await b.database.read()).following, undefined);
  await b.join(a);
  assert.ok(await streamsThrough("pointsman_b"));
  assert.equal((await a.database.read()).impostors, undefined);
});

const NEWEST = { skip: skipWithoutServer(BINS[18]) };

test(
  "consumers wait neither for a lost standby nor after a release, but for the user's replica",
  NEWEST,
  async (t) => {
    const { a, b } = await startSites(t, BINS[18]);
    await pair(a, b, "synchronized_standby_slots = 'mine'\n");
    assert.equal(await a.must({ kind: "upkeep" }), "nothing was due");
    await a.sql(
      "SELECT pg_create_physical_replication_slot('mine', true)",
      "SELECT pg_create_logical_replication_slot('feed', 'pgoutput', failover => true)",
    );
    await until("its consumer has had time to connect", async () =>
      /slot mine is unused.*remove it from synchronized_standby_slots/.test(await faultsOf(a)),
    );
    assert.match(
      await faultsOf(b),
      /^slot feed would deliver nothing.*lacks slot mine.*\nslot feed would be lost.*sync_replication_slots = on.*feedback = on.*reload$/,
    );
    await upkeep(a);
    assert.equal(await a.sql(AWAITED), "mine,pointsman_b");
    await b.pgCtl("stop");
    await a.reopen();
    await a.database.read();
    assert.equal(await a.must({ kind: "upkeep" }), "nothing was due");
    assert.equal(await upkeep(a), "logical consumers wait for no other site");
    await b.join(a);
    assert.equal(await upkeep(a), "logical consumers wait for b");
    await a.must({ kind: "release" });
    assert.equal(await a.sql(AWAITED), "mine");
  },
);

test("an old primary keeps a slot that has not moved, or that a rollback may need", NEWEST, async (t) => {
  const { a, b } = await startSites(t, BINS[18]);
  await pair(a, b, "hot_standby_feedback = on\n");
  const create = (name: string): string =>
    `SELECT pg_create_logical_replication_slot('${name}', 'pgoutput', failover => true)`;
  const read = [
    "SELECT pg_log_standby_snapshot()",
    "SELECT pg_replication_slot_advance('feed', pg_current_wal_lsn())",
  ];
  await a.sql(create("feed"));
  await until("it is synchronised", async () => {
    await a.sql(...read);
    return (
      (await b.sql("SELECT pg_sync_replication_slots()", "SELECT temporary FROM pg_replication_slots")) ===
      "f"
    );
  });
  await a.sql(create("missed"), "ALTER SYSTEM SET sync_replication_slots = on", RELOAD);
  await a.must({ kind: "drain", to: b.id });
  await b.lead();
  await a.join(b);
  await a.must({ kind: "upkeep" });
  assert.equal(await a.sql(LOGICAL), "feed\nmissed");
  assert.match(await faultsOf(a), /^slot missed is unused.*\nslot feed is not synchronised yet/);
  await b.sql(...read);
  await upkeep(a);
  assert.equal(await a.sql(LOGICAL), "missed");
});

test("a source whose slots cannot be read does not pass for one without any", NEWEST, async (t) => {
  const { a, b } = await startSites(t, BINS[18]);
  await a.lead();
  await b.join(a);
  await a.sql("REVOKE SELECT ON pg_replication_slots FROM PUBLIC");
  const faults = (await b.database.check(true)).map(({ code, message }) => `${code}: ${message}`);
  assert.match(
    faults.join("\n"),
    /^database_caution: the slots of site a could not be read.*permission denied.*$/,
  );
});

test("a standby is advised to restart with wal_level before it synchronises slots", NEWEST, async (t) => {
  const { a, b } = await startSites(t, BINS[18]);
  await pair(a, b);
  await a.sql("SELECT pg_create_logical_replication_slot('feed', 'pgoutput', failover => true)");
  await b.sql("ALTER SYSTEM SET wal_level = replica");
  await b.pgCtl("restart");
  const advice = /^slot feed would be lost.*: (.*)/m.exec(await faultsOf(b))?.[1];
  assert.equal(
    advice,
    "add `wal_level = logical` to postgresql.conf, and restart before you turn on sync_replication_slots",
  );
});
