/** An intact server covers every history that was reported of it, and an older one does not. */
import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { type Branch, shortfall } from "../../../src/core/model/database/history.js";
import { until } from "../../support/until.js";
import { inspected, reported } from "./history.fixture.js";
import {
  asPostgres,
  BINS,
  preparePrimary,
  rejoinJob,
  type Site,
  skipWithoutServer,
  startSites,
} from "./postgresql.fixture.js";

const CRASH = { kind: "stop", graceMs: 0 } as const;
const START = { kind: "start" } as const;
const RESUME = { kind: "promote", holdCommits: false } as const;
const SNAPSHOT = 'cp -a "$0" "$0-old"';
const RESTORE = 'rm -r "$0"; cp -a "$0-old" "$0"';

async function whileStopped(site: Site, script: string): Promise<void> {
  await site.pgCtl("stop", "-m", "immediate").catch(() => {});
  await site.must(CRASH);
  await asPostgres("sh", "-ec", script, site.data);
  await site.reopen();
}

async function lacks(site: Site, expected: readonly Branch[]): Promise<number> {
  return shortfall(await inspected(site, expected), expected);
}

for (const [version, bin] of Object.entries(BINS)) {
  const options = { skip: skipWithoutServer(bin) };

  test(`an intact primary never falls short (${version})`, options, async (t) => {
    const { a, b } = await startSites(t, bin);
    await a.lead();
    const message = "SELECT pg_logical_emit_message(false, '', repeat('x', 1500000))";
    const seen: Branch[] = [];
    const endings: Record<string, () => Promise<unknown>> = {
      "a commit": () => a.insert(1),
      "a switch of segments": () => a.sql("SELECT pg_switch_wal()"),
      "a commit record of several pages": () =>
        a.sql("DO $$ BEGIN FOR n IN 1..100 LOOP EXECUTE format('CREATE TABLE t%s ()', n); END LOOP; END $$"),
      "half a record": () => a.sql(message),
      "a shutdown after a switch": async () => {
        await a.sql("SELECT pg_switch_wal()");
        seen.push(...(await reported(a)));
        await a.pgCtl("stop");
      },
    };
    for (const [name, write] of Object.entries(endings))
      await t.test(`its log ends with ${name}`, async () => {
        await b.join(a);
        seen.push(...(await reported(a)));
        await write();
        seen.push(...((await a.database.read()).history?.branches ?? []));
        await whileStopped(a, ":");
        seen.push(...(await reported(b)));
        assert.equal((await b.database.read()).problem, undefined);
        const stopped = await inspected(a, seen);
        assert.equal(shortfall(stopped, seen), 0);
        await a.must(START);
        assert.deepEqual(await inspected(a), stopped);
        assert.deepEqual(await reported(a), stopped);
        await a.must(RESUME);
        assert.equal(shortfall(await reported(a), seen), 0);
        assert.equal(await lacks(a, seen), 0);
      });

    await t.test("a promoted standby has the same branches, and its own", async () => {
      await b.join(a);
      await a.must({ kind: "drain", to: b.id });
      const before = await inspected(a);
      await b.lead();
      const after = await reported(b);
      assert.deepEqual([shortfall(after, before), after.length], [0, before.length + 1]);
      await whileStopped(b, ":");
      assert.equal(await lacks(b, after), 0);
      await asPostgres("cp", `${b.data}/pg_wal/00000002.history`, `${a.data}/pg_wal`);
      await a.must(START);
      assert.deepEqual(await reported(a), before);
    });
  });

  test(
    `a source holds its commits if its settings leave out a synced site (${version})`,
    options,
    async (t) => {
      const { a, b } = await startSites(t, bin);
      await a.lead();
      await b.join(a);
      for (const sites of [[b.id], []]) {
        await a.must({ kind: "sync", sites });
        await whileStopped(a, ":");
        await a.must({ ...RESUME, synced: [b.id] });
        assert.match(
          await a.sql("SHOW synchronous_standby_names"),
          sites.length > 0 ? /pointsman_b/ : /holds_commits/,
        );
      }
    },
  );

  test(
    `a restored copy's own writes are kept, even if the source has dropped that log (${version})`,
    options,
    async (t) => {
      const { a, b } = await startSites(t, bin);
      await a.lead();
      await b.join(a);
      await whileStopped(a, SNAPSHOT);
      await a.must(RESUME);
      const segment = await a.sql("SELECT pg_walfile_name(pg_current_wal_insert_lsn())");
      await a.sql("SELECT pg_switch_wal()");
      await a.insert(1);
      await b.join(a);
      await a.must({ kind: "drain", to: b.id });
      await b.lead();
      await asPostgres("rm", "-f", `${b.data}/pg_wal/${segment}`);
      const write = `echo "CREATE TABLE other ()" | ${bin}/postgres --single -D "$0" postgres`;
      await whileStopped(a, `${RESTORE}; rm "$0/standby.signal"; ${write}`);
      assert.match((await a.attempt(rejoinJob(b))).message, /cannot be counted/);
    },
  );

  test(
    `a standby whose log a restored server has overwritten is unfit, and kept (${version})`,
    options,
    async (t) => {
      const { a, b } = await startSites(t, bin);
      await a.lead();
      await b.join(a);
      await whileStopped(a, SNAPSHOT);
      await a.must(RESUME);
      await a.insert(20);
      await b.join(a);
      await a.must({ kind: "drain", to: b.id });
      const abandons = await reported(b);
      // As Patroni's crash recovery does.
      const recover = `${bin}/postgres --single -D "$0" -c archive_mode=on -c archive_command=false postgres </dev/null`;
      await whileStopped(a, `${RESTORE}; rm "$0/standby.signal"; ${recover}`);
      await a.must({ ...RESUME, abandons });
      await until("it is unfit", async () => (await b.database.read()).problem?.includes("overwritten"));
      assert.match((await b.attempt(rejoinJob(a))).message, /cannot be counted/);
    },
  );

  test(`an older database falls short (${version})`, options, async (t) => {
    const { a } = await startSites(t, bin);
    await a.lead();
    await whileStopped(a, SNAPSHOT);
    await a.must(RESUME);
    await a.sql("SELECT pg_create_restore_point('before')");
    await a.insert(1);
    const seen = await reported(a);
    await whileStopped(a, 'cp -a "$0/pg_wal" "$0-archive"');

    await t.test("a snapshot, however often it is restarted", async () => {
      await whileStopped(a, RESTORE);
      const missing = await lacks(a, seen);
      assert.ok(missing > 0);
      await a.must(START);
      assert.equal(await lacks(a, seen), missing);
      // With an archive, each shutdown begins a new segment.
      const restart = `${bin}/postgres --single -D "$0" -c archive_mode=on -c archive_command=false postgres </dev/null`;
      await whileStopped(a, `rm "$0/standby.signal"; ${restart}; ${restart}`);
      assert.ok((await lacks(a, seen)) > 0);
    });

    await t.test("a snapshot that has been written to, until its log is longer", async () => {
      const write = `echo "CREATE TABLE other AS SELECT generate_series(1, 9999)" | ${bin}/postgres --single -D "$0" postgres`;
      await whileStopped(a, `${RESTORE}; rm "$0/standby.signal"; ${write}`);
      assert.equal(shortfall(await inspected(a, seen, true), seen), 0);
    });

    for (const action of ["pause", "promote"])
      await t.test(`a point-in-time restore that ends with ${action}`, async () => {
        await whileStopped(a, `${RESTORE}; mv "$0/standby.signal" "$0/recovery.signal"`);
        appendFileSync(
          `${a.data}/postgresql.auto.conf`,
          `restore_command = 'cp ${a.data}-archive/%f %p'\nrecovery_target_name = before\nrecovery_target_action = ${action}\n`,
        );
        await a.pgCtl("start");
        if (action === "promote")
          await until("it outgrows the original", () => a.insert(200).then(() => true));
        assert.ok((await lacks(a, seen)) > 0);
        assert.ok(shortfall(await reported(a), seen) > 0);
      });

    await t.test("a directory without its log is unknown", async () => {
      await whileStopped(a, `${RESTORE}; rm "$0"/pg_wal/0*`);
      assert.match((await a.attempt({ kind: "inspect" })).message, /cannot be read/);
    });

    await t.test("an unreadable segment does not pass for the end of the log", async () => {
      await whileStopped(a, RESTORE);
      await a.must(RESUME);
      const middle = await a.sql("SELECT pg_walfile_name(pg_switch_wal() + 1048576)");
      await a.sql("INSERT INTO t SELECT generate_series(1, 30000)");
      await whileStopped(a, `chmod 0 "$0/pg_wal/${middle}"`);
      assert.match((await a.attempt({ kind: "inspect" })).message, /Permission denied/);
    });

    await t.test("a new database", async () => {
      await whileStopped(a, 'rm -r "$0"');
      await preparePrimary(bin, a.data, Number(a.port));
      assert.equal(await lacks(a, seen), Infinity);
    });
  });

  for (const state of ["stopped", "writable", "without hot_standby", "on an earlier timeline"])
    test(
      `a standby has diverged from an accepted restore that was ${state} (${version})`,
      options,
      async (t) => {
        const { a, b } = await startSites(t, bin);
        await a.sql("ALTER SYSTEM SET wal_keep_size = '1GB'");
        await a.lead();
        await b.join(a);
        await whileStopped(a, SNAPSHOT);
        const isEarlier = state === "on an earlier timeline";
        if (isEarlier) await a.must(START).then(() => a.pgCtl("promote"));
        await a.must(RESUME);
        await a.insert(12);
        await b.join(a);
        const abandons = await reported(a);
        await b.pgCtl("stop");

        await whileStopped(a, RESTORE);
        if (state === "writable") await a.must(RESUME);
        if (state === "without hot_standby")
          appendFileSync(`${a.data}/postgresql.conf`, "hot_standby = off\n");
        // As an interrupted attempt leaves it.
        if (isEarlier)
          writeFileSync(
            `${a.data}/pg_wal/00000002.history`,
            "# This timeline was abandoned for a restore.\n",
          );
        await a.must({ ...RESUME, abandons });
        await a.must({ ...RESUME, abandons });
        assert.equal((await a.database.read()).timeline, isEarlier ? "3" : "2");
        await a.insert(100);

        await b.pgCtl("start");
        assert.equal((await b.attempt(rejoinJob(a))).code, "database_diverged");
        const { diverged } = await b.database.read();
        assert.equal(diverged?.transactions, 12);
        await b.join(a, diverged.id);
      },
    );

  test(`only clients' writes count as activity (${version})`, options, async (t) => {
    const { a } = await startSites(t, bin);
    await a.sql("ALTER SYSTEM SET autovacuum = off", "SELECT pg_reload_conf()");
    const activity = (): Promise<string> =>
      until("it answers", async () => (await a.database.read()).activity);
    const before = await activity();
    await a.lead();
    await a.must({ kind: "verify" });
    await a.reopen();
    await a.sql("CHECKPOINT", "SELECT pg_switch_wal()");
    assert.equal(await activity(), before);
    await a.insert(1);
    await until("it changes", async () => (await activity()) !== before);
  });
}
