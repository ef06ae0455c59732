/** The Patroni driver against real clusters. */
import assert from "node:assert/strict";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { shortfall } from "../../../src/core/model/database/history.js";
import { findScript } from "../../../src/kinds/databases/patroni/daemon.js";
import { skipWithout } from "../../support/programs.js";
import { inspected, reported } from "./history.fixture.js";
import { BIN, type Node, rejoinJob, startNodes } from "./patroni.fixture.js";
import { asPostgres, BINS, exec, skipWithoutServer } from "./postgresql.fixture.js";

const options = {
  skip: skipWithoutServer(BINS[15]) || skipWithout(`${BIN}/patroni`) || skipWithout("etcd"),
  timeout: 400_000,
};
const RESUME = { kind: "promote", holdCommits: false } as const;
const STOP = { kind: "stop", graceMs: 0 } as const;
const STARTED = "SELECT pg_postmaster_start_time()";

/** The file that created the first cluster would create another. */
async function assertOnlyBootstraps({ database }: Node): Promise<void> {
  const found = (await database.check(false)).map(({ code, message }) => `${code}: ${message}`);
  assert.match(found.join("\n"), /^database_caution: .*delete `bootstrap`.*$/);
}

test("one member at each site", options, async (t) => {
  const { a, b } = await startNodes(t, ["a", "b"]);

  await t.test("adopting two running clusters restarts neither", async () => {
    await b.boot();
    await b.reads({ role: "standby", member: "leader" });
    const before = [await a.sql(STARTED), await b.sql(STARTED)];
    await a.lead();
    await b.must(STOP);
    await b.join(a);
    await exec(...b.database.stopCommand);
    assert.deepEqual([await a.sql(STARTED), await b.sql(STARTED)], before);
    await a.eventually("lists b", async () => (await a.database.read()).followers?.[0]?.site === b.site);
    await assertOnlyBootstraps(a);
    assert.deepEqual(await b.database.check(false), []);
  });

  await t.test("a planned move holds commits, and needs no rewind", async () => {
    await a.insert(3);
    await a.must({ kind: "drain", to: b.site });
    await a.must({ kind: "drain", to: b.site });
    await b.must({ kind: "promote", holdCommits: true });
    await b.reads({ role: "primary", holdsCommits: true });
    await b.lead();
    await b.insert(1);
    assert.equal(await a.join(b), "Patroni follows site b");
    assert.equal(await a.sql("SELECT count(*) FROM t", "SELECT count(*) FROM pg_replication_slots"), "4\n0");
  });

  await t.test(
    "a former primary is not promoted after a reboot, nor rewound before it is counted",
    async () => {
      await a.lead();
      await b.insert(11);
      await b.sql("INSERT INTO t SELECT generate_series(1, 100000)");
      await exec(...b.database.stopCommand);
      await b.exited();
      await b.boot();
      await b.reads({ role: "standby" });
      await b.exited();
      assert.deepEqual(
        readdirSync(`${b.data}/pg_wal`).filter((name) => name.startsWith("00000003")),
        [],
      );
      assert.equal((await b.attempt(rejoinJob(a))).code, "database_diverged");
      const { diverged } = await b.database.read();
      assert.ok(diverged?.isWaiting && (diverged.transactions ?? 0) >= 12);
      assert.match(await b.join(a, diverged.id), /after a rewind/);
    },
  );

  await t.test("a promotion is not allowed after the lease's end", async () => {
    await a.must(STOP);
    writeFileSync(`${a.data}.lapsed`, "");
    assert.match((await a.attempt(RESUME)).message, /the lease has ended/);
    assert.equal(await a.sql("SELECT pg_is_in_recovery()"), "t");
    rmSync(`${a.data}.lapsed`);
    await a.must(RESUME);
    await a.insert(1);
    await b.join(a);
  });

  await t.test("two promotions with the same timeline number do not pass for one", async () => {
    await a.must({ kind: "drain", to: b.site });
    await b.lead();
    await b.insert(1);
    await b.must(STOP);
    await a.must(RESUME);
    await a.insert(2);
    assert.match(await b.join(a), /after a copy/);
  });

  await t.test("an emptied standby leader is copied anew", async () => {
    await a.kill();
    await b.lead();
    await asPostgres("rm", "-r", a.data);
    assert.match(await a.join(b), /after a copy/);
  });

  await t.test("an operator's pause is reported and left alone", async () => {
    await a.control("pause");
    await a.reads({ problem: "Patroni is paused: run `patronictl resume`" });
    assert.match((await a.attempt(rejoinJob(b))).message, /paused/);
    await a.control("resume");
  });

  await t.test("after a release, Patroni promotes by itself and commits return", async () => {
    await a.must({ kind: "release" });
    await a.control("edit-config", "--force", "-s", "standby_cluster=null");
    await a.reads({ role: "primary", holdsCommits: false });
    await a.insert(1);
  });
});

test("two members at a site, in synchronous mode", options, async (t) => {
  const { a1, a2, b } = await startNodes(t, ["a1", "a2", "b"], { synchronous_mode: true });
  const isSynchronous = async (): Promise<boolean> => (await a1.control("list")).includes("Sync Standby");
  await a2.boot();
  await a1.lead();
  await b.join(a1);

  await t.test("a stopped leader is replaced within its site, and comes back as a spare", async () => {
    await a2.reads({ role: "standby", member: "spare" });
    await a1.eventually("has a synchronous standby", isSynchronous);
    await a1.reads({ member: "leader", holdsCommits: false, waitsFor: [] });
    await assertOnlyBootstraps(a1);
    const seen = await reported(a1);
    await a1.insert(1);
    await exec(...a1.database.stopCommand);
    await a2.reads({ member: "leaderless" });
    assert.equal(shortfall(await inspected(a2), seen), 0);
    await a2.must(RESUME);
    await a2.insert(1);
    await b.join(a2);
    await a1.reads({ member: "spare" });
    await a1.must(RESUME);
    await a1.equals(a2);
    await a2.eventually("has a synchronous standby", isSynchronous);
  });

  await t.test("a member that has not heard of the drain is not promoted", async () => {
    await a2.must({ kind: "drain", to: b.site });
    await a1.reads({ member: "leaderless" });
    assert.match((await a1.attempt(RESUME)).message, /a2 has been stopped for a planned move/);
    await a2.reads({ role: "stopped", member: "leader" });
  });

  await t.test("both members rejoin, and the site takes over again", async () => {
    await b.lead();
    await b.insert(1);
    await a2.must({ kind: "start" });
    await asPostgres("sed", "-i", "s/scram-sha-256/reject/", `${a2.data}/pg_hba.conf`);
    await a2.sql(
      "SELECT pg_reload_conf()",
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'copier'",
    );
    assert.match((await a1.attempt(rejoinJob(b))).message, /may have more log/);
    await asPostgres("sed", "-i", "s/reject/scram-sha-256/", `${a2.data}/pg_hba.conf`);
    await a2.kill();
    await a1.join(b);
    await a2.join(b);
    await a2.reads({ member: "spare" });
    await b.must({ kind: "drain", to: a1.site });
    await a1.lead();
    await a1.insert(1);
    await a2.equals(a1);
    await a1.eventually("has a synchronous standby", isSynchronous);
  });
});

test(
  "a restored primary falls short, and its standby has diverged once that is accepted",
  options,
  async (t) => {
    const { a, b } = await startNodes(t, ["a", "b"]);
    await a.lead();
    await b.join(a);
    const before = await reported(a);
    await a.must(STOP);
    await a.exited();
    assert.equal(shortfall(await inspected(a), before), 0);
    const snapshot = await inspected(a);
    await asPostgres("cp", "-a", a.data, `${a.data}.old`);
    await a.must(RESUME);
    await a.insert(12);
    // Without a rejoin to wake it, Patroni usually has yet to compare the new timeline when the primary stops.
    await b.equals(a);
    const abandons = await reported(a);
    await a.must(STOP);
    await a.exited();
    await b.eventually("has stopped reconnecting", async () => {
      await b.database.read();
      return (await b.sql("SHOW wal_retrieve_retry_interval")) === "3599s";
    });
    assert.deepEqual(await b.database.check(false), []);

    await asPostgres("sh", "-c", 'rm -r "$0"; mv "$0.old" "$0"', a.data);
    await a.boot();
    await a.reads({ role: "standby" });
    assert.deepEqual(await inspected(a), snapshot, "Patroni's crash recovery adds nothing");
    assert.ok(shortfall(await reported(a), abandons) > 0);

    await a.must({ ...RESUME, abandons });
    await a.must({ ...RESUME, abandons });
    await a.reads({ timeline: "3" });
    await a.insert(100);
    // Time for a reconnection, and then for a round of Patroni's loop.
    await sleep(20_000);
    assert.equal((await b.attempt(rejoinJob(a))).code, "database_diverged");
    const { diverged } = await b.database.read();
    assert.ok(diverged?.isWaiting);
    assert.equal(await b.sql("SELECT count(*) FROM t"), "12");
    await b.join(a, diverged.id);
    // Patroni's crash recovery has written before the fork, so nothing is counted, and everything is kept.
    const keptIn = (await b.database.read()).diverged?.keptIn ?? "";
    assert.ok(keptIn !== b.data && readdirSync(keptIn).includes("base"));
  },
);

test("a standby site's new leader is no impostor", options, async (t) => {
  const { a, b1, b2 } = await startNodes(t, ["a", "b1", "b2"]);
  const isFollowed = async (): Promise<boolean> => {
    await a.insert(1);
    const { followers, impostors = [] } = await a.database.read();
    accused.push(...impostors);
    return followers?.length === 1;
  };
  const accused: unknown[] = [];
  await a.lead();
  await b1.join(a);
  await b2.join(a);
  await a.eventually("lists b", isFollowed);
  await asPostgres("sh", "-c", `kill $(${findScript(b1.file)})`);
  await a.eventually(
    "lists b again",
    async () =>
      (await isFollowed()) && (await a.sql("SELECT application_name FROM pg_stat_replication")) === "b2",
  );
  await a.must({ kind: "drain", to: b2.site });
  assert.deepEqual(accused, []);
});
