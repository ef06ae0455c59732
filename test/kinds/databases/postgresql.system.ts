/** Every job of the PostgreSQL driver, once, on real servers. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { BINS, exec, rejoinJob, skipWithoutServer, startSites } from "./postgresql.fixture.js";

for (const [version, bin] of Object.entries(BINS)) {
  test(`PostgreSQL ${version} is copied, moved, failed over and rewound, and loses nothing uncounted`, {
    skip: skipWithoutServer(bin),
  }, async (t) => {
    const { a, b } = await startSites(t, bin);
    assert.equal((await b.database.read()).role, "empty");
    assert.deepEqual([await a.database.check(true), await b.database.check(true)], [[], []]);
    await a.lead();
    assert.match(await b.join(a), /after a copy/);
    await a.must({ kind: "sync", sites: [b.id] });
    assert.deepEqual((await a.database.read()).waitsFor, [b.id]);
    await a.insert(3);

    for (let twice = 0; twice < 2; twice++) await a.must({ kind: "drain", to: b.id });
    for (let twice = 0; twice < 2; twice++) await b.must({ kind: "promote", holdCommits: true });
    assert.equal((await b.database.read()).holdsCommits, true);
    const held = b.insert(1);
    await b.hasWaitingCommit();
    await b.must({ kind: "sync", sites: [] });
    await held;
    await b.must({ kind: "verify" });
    assert.equal(await a.join(b), "PostgreSQL follows site b");
    assert.equal(await a.sql("SELECT count(*) FROM pg_replication_slots"), "0");

    await exec(...a.database.stopCommand);
    assert.equal((await a.database.read()).role, "standby");
    await a.lead();
    await b.insert(12);
    await exec(...b.database.stopCommand);
    assert.equal((await b.database.read()).role, "stopped");
    await b.pgCtl("start");
    await assert.rejects(b.insert(1), /read-only/);
    assert.equal((await b.attempt(rejoinJob(a))).code, "database_diverged");
    const { diverged } = await b.database.read();
    assert.equal(diverged?.transactions, 12);
    assert.ok(readdirSync(diverged.keptIn).some((name) => name.length === 24));
    assert.match(await b.join(a, diverged.id), /after a rewind/);
    assert.equal(await b.sql("SELECT count(*) FROM t"), "4");
    assert.equal((await b.database.read()).diverged?.tables, "12 rows in postgres.public.t");

    await a.must({ kind: "release" });
    await a.pgCtl("restart");
    await a.insert(1);
  });
}
