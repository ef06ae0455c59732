/** What the PostgreSQL driver leaves out while nobody can write, and what it still checks. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { Installation } from "../../../src/kinds/databases/postgresql/installation.js";
import { Log } from "../../../src/kinds/databases/postgresql/wal.js";
import { until } from "../../support/until.js";
import { asPostgres, BINS, type Site, skipWithoutServer, startSites } from "./postgresql.fixture.js";
import { RESUME, STOP } from "./postgresql-plays.fixture.js";
import { watchSpawns } from "./spawns.fixture.js";

/** A busy machine may now and then make a kept shell late, and a checkpoint may lie at the end of a page. */
const TRIES = 6;

for (const [version, bin] of Object.entries(BINS)) {
  const options = { skip: skipWithoutServer(bin) };

  test(`a planned move of PostgreSQL ${version} starts no program after the shutdown`, options, async (t) => {
    const sites = await startSites(t, bin);
    const spawned = watchSpawns(t);
    const { kill } = process;
    t.mock.method(process, "kill", (pid: number, signal?: string) => {
      if (signal === "SIGINT") spawned.length = 0;
      return kill(pid, signal);
    });
    let [from, to] = [sites.a, sites.b];
    await from.lead();
    let started: string[] = [];
    for (let tries = 0; tries < TRIES; tries++, [from, to] = [to, from]) {
      await to.join(from);
      await from.insert(2);
      await from.must({ kind: "drain", to: to.id });
      assert.equal(await from.must(STOP), "PostgreSQL is stopped already");
      assert.equal((await from.database.read()).role, "stopped");
      await to.must({ kind: "promote", holdCommits: true });
      assert.equal((await to.database.read()).holdsCommits, true);
      await to.must({ kind: "sync", sites: [] });
      started = spawned.map(({ spawnargs }) => spawnargs.join(" "));
      assert.equal(await to.sql("SELECT count(*) FROM t"), `${2 * (tries + 1)}`);
      if (started.length === 0) break;
    }
    assert.deepEqual(started, []);
  });

  test(
    `the end of PostgreSQL ${version}'s log after a shutdown is what pg_waldump finds`,
    options,
    async (t) => {
      const { a } = await startSites(t, bin);
      const files = new Installation(a.config);
      const open = (): Promise<Log> => Log.open(files, AbortSignal.timeout(60_000));
      assert.equal(await (await open()).endOfShutdown(), null);
      await a.pgCtl("stop");
      for (let tries = 1; tries < TRIES && (await (await open()).endOfShutdown()) === null; tries++)
        await a.pgCtl("start").then(() => a.pgCtl("stop"));
      const end = await (await open()).endOfShutdown();
      assert.notEqual(end, null);
      assert.equal(end, await (await open()).end());

      // With an older pg_control, its checkpoint is not the last record.
      const control = readFileSync(files.path("global/pg_control"));
      await a.pgCtl("start");
      await a.insert(1);
      await a.pgCtl("stop");
      writeFileSync(files.path("global/pg_control"), control);
      assert.equal(await (await open()).endOfShutdown(), null);
    },
  );
}

test("the stop after a crash tries no connection to the dead server", {
  skip: skipWithoutServer(BINS[15]),
}, async (t) => {
  const { a } = await startSites(t, BINS[15]);
  await a.lead();
  const { pid } = a;
  process.kill(pid, "SIGKILL");
  await until("the postmaster is gone", () => !existsSync(`/proc/${pid}`));
  const spawned = watchSpawns(t);
  await a.must(STOP);
  assert.equal((await a.database.read()).role, "stopped");
  assert.deepEqual(
    spawned.filter(({ spawnargs }) => spawnargs.join(" ").includes("/psql ")),
    [],
  );
  await a.must(RESUME);
  assert.equal((await a.database.read()).role, "primary");
});

const signalOf = ({ data }: Site): string => `${data}/standby.signal`;

const MEDDLING: Record<string, (site: Site) => Promise<unknown>> = {
  "its seal is removed": async (site) => rmSync(signalOf(site)),
  "it is started writable, and sealed again": async (site) => {
    const seal = readFileSync(signalOf(site), "utf8");
    rmSync(signalOf(site));
    await site.pgCtl("start");
    await asPostgres("sh", "-c", 'printf %s "$1" >"$0"', signalOf(site), seal);
  },
  "it is given an upstream": (site) =>
    asPostgres("sh", "-c", `echo "primary_conninfo = 'port=1'" >>"$0/postgresql.auto.conf"`, site.data),
};

test("the stop after a drain is a whole one if anything has changed", {
  skip: skipWithoutServer(BINS[15]),
}, async (t) => {
  const { a, b } = await startSites(t, BINS[15]);
  await a.lead();
  for (const [what, meddle] of Object.entries(MEDDLING)) {
    await b.join(a);
    await a.must({ kind: "drain", to: b.id });
    await meddle(a);
    assert.equal(await a.must(STOP), "PostgreSQL is stopped", what);
    assert.equal((await a.database.read()).role, "stopped", what);
    assert.ok(existsSync(signalOf(a)), what);
    assert.doesNotMatch(readFileSync(`${a.data}/postgresql.auto.conf`, "utf8"), /^primary_conninfo.*port/m);
    await a.must(RESUME);
  }

  // A rollback has resumed the server, so the drain says nothing about this shutdown.
  await b.join(a);
  await a.must({ kind: "drain", to: b.id });
  await a.must(RESUME);
  await a.pgCtl("stop");
  assert.equal(await a.must(STOP), "PostgreSQL is stopped");
});
