/** Restored and cloned MySQL and MariaDB servers, and intact ones that must not pass for them. */
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { shortfall } from "../../../src/core/model/database/history.js";
import { until } from "../../support/until.js";
import { inspected } from "./history.fixture.js";
import { paired, rejoinJob } from "./mysql.fixture.js";

const INSPECT = { kind: "inspect" } as const;
const RESUME = { kind: "promote", holdCommits: false } as const;
const VERIFY = { kind: "verify" } as const;

paired("a crash shortens no history, and only clients change the activity", async ({ a, b }) => {
  await b.sql("STOP REPLICA SQL_THREAD");
  const writer = a.insert(50_000).catch(() => {});
  await until("it writes", async () => (await a.rows()) > 20);
  const seen = await a.branches();
  await b.reads(({ history }) => shortfall(history?.branches ?? [], seen) === 0);
  await a.kill();
  await writer;
  assert.equal(await a.lacks([...seen, ...(await b.branches())]), 0);
  assert.equal(await a.isWritable(), false);
  await a.must(RESUME);
  const idle = await a.reads(({ activity }) => activity);
  for (const job of [VERIFY, RESUME, VERIFY]) {
    await a.must(job);
    await a.sql("FLUSH BINARY LOGS");
    await a.reopen();
    assert.equal((await a.reads(({ activity }) => activity)).activity, idle.activity);
  }
  await a.insert(1);
  await a.reads(({ activity }) => activity && activity !== idle.activity);
  await inspected(a, [...seen, ...(await a.branches())]);
});

paired(
  "a rebuilt server does not seem to lack its own earlier writes",
  async ({ a, b }) => {
    await b.lead();
    await b.insert(1);
    await a.kill();
    a.erase();
    await a.join(b);
    await b.must({ kind: "drain", to: a.id });
    await a.lead();
    assert.deepEqual(
      (await a.branches()).map(({ id }) => Number(id)),
      [b.port, a.port],
    );
    await a.kill();
    assert.equal(await a.lacks(await b.branches()), 0);
  },
  ["mariadb"],
);

paired("a source that comes back older, new or empty falls short", async ({ a, b }) => {
  const backup = await a.backUp();
  await a.must(RESUME);
  await a.insert(3);
  await b.equals(a);
  const [before, expected] = [await b.receives(a), await a.branches()];
  await a.kill();
  a.erase();
  await a.refuses(INSPECT, /empty/);
  await a.install();
  await a.sql("SET GLOBAL read_only = OFF");
  // MySQL answers for an unknown account with a plugin chosen at random.
  await a.refuses(INSPECT, /denied|Plugin .* is not loaded/);
  await assert.rejects(a.isWritable());
  await a.restore(backup);
  assert.equal(await a.lacks(expected), 3);
  await a.kill();
  assert.equal(await a.lacks(await b.branches()), 3);
  await b.refuses(rejoinJob(a), /read-only/);
  await b.reads(({ position, problem }) => position >= before.position && problem === undefined);
  await b.lead();
  // As a replica it would skip the transactions that carry its own id.
  assert.match(await a.join(b), /after a copy$/);
  assert.equal(await a.rows(), 3);
  assert.equal((await a.database.read()).diverged, undefined);
});

paired("an older copy that uses its lost GTIDs again is recognised, and kept", async ({ a, b }) => {
  const backup = await a.backUp();
  await a.must(RESUME);
  await a.insert(3);
  await b.equals(a);
  const expected = await a.branches();
  await b.sql("STOP REPLICA");
  // Binary logs are dated in whole seconds.
  await sleep(1000);
  await a.restore(backup);
  await a.start();
  await a.sql("SET GLOBAL read_only = OFF");
  await a.insert(5);
  assert.equal(shortfall(await inspected(a, expected, true), expected), 0);
  await a.kill();
  await inspected(a, expected, true);
  await b.lead();
  assert.equal((await a.waitsForConsent(b)).transactions, null);
  assert.equal(await a.rows(), 5);
});

for (const mishap of ["purges its logs", "was backed up as a replica"])
  paired(`an older copy's own writes are kept if it ${mishap}`, async ({ a, b }) => {
    const asReplica = mishap === "purges its logs" ? null : await b.backUp();
    await a.must({ kind: "stop", graceMs: 1000 });
    await b.lead();
    const backup = asReplica ?? (await b.backUp());
    await b.must(RESUME);
    await b.insert(4);
    await a.join(b);
    await b.restore(backup);
    await a.lead();
    await b.start();
    await b.promote();
    await b.insert(asReplica === null ? 2 : 6);
    await b.kill();
    await b.start();
    if (asReplica === null) await b.sql(`PURGE BINARY LOGS TO '${(await b.sql("SHOW BINARY LOGS")).at(-1)}'`);
    assert.equal((await b.waitsForConsent(a)).transactions, null);
  });

paired("a directory that is older than its binary logs elsewhere is recognised", async ({ a, b }) => {
  await a.moveLogs();
  const backup = await a.backUp();
  await a.must(RESUME);
  assert.match(JSON.stringify(await a.database.check(null)), /is outside `data`/);
  await a.fill(1_000_000);
  await b.equals(a);
  const expected = await a.branches();
  await a.kill();
  await inspected(a, expected);
  await a.restore(backup);
  assert.equal(shortfall(await inspected(a, expected, true), expected), 0);
  await b.lead();
  assert.match(await a.join(b, (await a.waitsForConsent(b)).id), /after a copy$/);
});

paired("a backup from a source's time as a replica does not count what it skips", async ({ a, b }) => {
  const backup = await b.backUp();
  await a.must({ kind: "stop", graceMs: 1000 });
  await b.lead();
  await b.insert(12);
  await a.join(b);
  const abandons = await b.branches();
  await b.restore(backup);
  await b.start();
  await b.reads(({ problem }) => problem?.includes("its own time"));
  await sleep(1500);
  assert.equal(await b.rows(), 0);
  assert.ok(shortfall(await b.branches(), abandons) >= 12);
  assert.ok((await b.lacks(abandons)) >= 12);
  await b.must({ ...RESUME, abandons });
  await b.insert(20);
  assert.equal((await a.waitsForConsent(b)).transactions, 12);
  assert.equal(await a.rows(), 12);
});

paired("a restored replica that skips its own transactions is unfit, and rebuilt", async ({ a, b }) => {
  const backup = await b.backUp();
  await a.must({ kind: "stop", graceMs: 1000 });
  await b.lead();
  await b.insert(3);
  await a.join(b);
  await b.restore(backup);
  await b.reads(({ role }) => role === "stopped");
  await a.lead();
  await a.insert(1);
  await b.start();
  await until("it has only the last row", async () => (await b.rows()) === 1);
  await b.reads(({ problem, following }) => problem?.includes("its own time") && following === undefined);
  assert.match(await b.join(a), /after a copy$/);
});

paired("after an accepted restore, a replica that was away is found diverged", async ({ a, b }) => {
  const backup = await a.backUp();
  await a.must(RESUME);
  await a.insert(2);
  // The core may know less than the replica has.
  const accept = { ...RESUME, abandons: await a.branches() };
  await a.insert(10);
  await b.equals(a);
  await b.kill();
  await a.restore(backup);
  await a.must(accept);
  const renewed = await a.branches();
  await a.must(accept);
  assert.deepEqual(await a.branches(), renewed);
  await a.kill();
  assert.equal(await a.lacks(renewed), 0);
  await a.must(RESUME);
  await a.must(VERIFY);
  await a.insert(30);
  await b.start();
  await until("the source refuses it", async () => {
    const client = await b.connect();
    const [rows] = await client.query("SHOW REPLICA STATUS").finally(() => client.destroy());
    return JSON.stringify(rows).includes("error 1236");
  });
  const { id, transactions } = await b.waitsForConsent(a);
  assert.deepEqual([transactions, await b.rows()], [12, 12]);
  assert.match(await b.join(a, id), /after a copy$/);
  await a.must({ kind: "drain", to: b.id });
  await b.lead();
  await b.insert(1);
  assert.match(await a.join(b), /follows site b$/);
});

paired(
  "a later write under a restored source's old id does not hide the divergence",
  async ({ a, b }) => {
    const backup = await a.backUp();
    await a.must(RESUME);
    await a.insert(3);
    await b.equals(a);
    const abandons = await a.branches();
    await b.kill();
    await a.restore(backup);
    await a.must({ ...RESUME, abandons });
    await a.insert(5);
    await a.sql(`SET server_id = ${a.port}; INSERT INTO shop.numbers VALUES (1)`);
    await until("the rejoin waits", () => b.waitsForConsent(a));
    assert.equal(await b.rows(), 3);
  },
  ["mariadb"],
);

paired("a clone of the replica does not pass for it", async ({ a, b, c }) => {
  await a.reads(({ followers }) => followers?.length === 1);
  await a.reopen({ c: `127.0.0.2:${c.port}` });
  await c.restore(await b.backUp());
  await b.start();
  await b.sql("STOP REPLICA IO_THREAD");
  appendFileSync(c.keys.config, `server_id=${b.port}\n`);
  await c.start();
  await c.equals(a);
  await a.refuses({ kind: "drain", to: b.id }, /not replicating/);
  assert.deepEqual((await a.reads(({ followers }) => followers)).followers, []);
  await b.kill();
  await a.refuses({ kind: "drain", to: b.id }, /ECONNREFUSED|refused/);
  assert.deepEqual((await a.reads(({ followers }) => followers)).followers, []);
  assert.equal(await a.isWritable(), true);
});
