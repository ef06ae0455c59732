/** Statements that change no data, logged on a MySQL or MariaDB server that is not the primary. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import type { DataEvidence } from "../../../src/core/health/database/evidence.js";
import { behindBytes, whyBeyondLoss } from "../../../src/core/health/database/fitness.js";
import { until } from "../../support/until.js";
import { inspected } from "./history.fixture.js";
import { paired, type Site } from "./mysql.fixture.js";

const UPKEEP = { kind: "upkeep" } as const;
const RESET = /after a reset of its binary log/;
const CHORES = `${"FLUSH PRIVILEGES;".repeat(11)} /* nightly */ analyze table shop.numbers; OPTIMIZE TABLE shop.filling`;

function asRoot(site: Site, sql: string): Promise<unknown> {
  const readOnly = site.isMysql ? "super_read_only" : "read_only";
  return site.sql(`SET GLOBAL ${readOnly} = OFF; ${sql}; SET GLOBAL ${readOnly} = ON`);
}

async function upkeep(site: Site): Promise<string> {
  await site.reads(({ needsUpkeep }) => needsUpkeep);
  return site.must(UPKEEP);
}

paired("harmless statements cost no copy, on a replica or an old primary", async ({ a, b }) => {
  await a.fill(1_000_000);
  await b.equals(a);
  const logs = await b.sql("SHOW BINARY LOGS");
  await asRoot(b, CHORES);
  if (b.isMysql)
    await asRoot(
      b,
      "SET @id = CONCAT(UUID(), ':1'); SET gtid_next = @id; BEGIN; COMMIT; SET gtid_next = AUTOMATIC",
    );
  else await b.sql("SET gtid_seq_no = 1000; FLUSH PRIVILEGES");
  assert.match(await b.join(a), RESET);
  assert.ok(`${await b.sql("SHOW BINARY LOGS")}` > `${logs.at(-1)}`, "no file's name is used again");

  let isBusy = true;
  const writer = (async () => {
    while (isBusy) await a.insert(20);
  })();
  for (let round = 0; round < 5; round++) {
    await asRoot(b, "FLUSH PRIVILEGES");
    assert.match(await upkeep(b), RESET);
  }
  isBusy = false;
  await writer;
  await b.equals(a);

  await b.lead();
  await a.must({ kind: "verify" });
  await a.sql(`FLUSH BINARY LOGS; ${CHORES}`);
  await a.kill();
  assert.match(await a.join(b), RESET);
  await asRoot(a, "FLUSH PRIVILEGES");
  assert.match(await upkeep(a), RESET);
  await b.insert(2);
  await a.equals(b);
  assert.equal((await a.database.read()).diverged, undefined);
  await b.must({ kind: "drain", to: a.id });
  await a.lead();
  await a.insert(1);
  assert.match(await b.join(a), /follows site a$/);
  const expected = await a.branches();
  await a.kill();
  await inspected(a, expected);
  assert.equal(await a.lacks([...expected, ...(await b.branches())]), 0);
});

paired("a harmless statement does not keep a replica from replacing a dead primary", async ({ a, b }) => {
  await asRoot(b, "FLUSH PRIVILEGES");
  await a.insert(5);
  const end = await a.reads(({ position, followers }) => followers?.[0]?.position === position);
  await a.kill();
  assert.match(await upkeep(b), RESET);
  await b.reads(({ problem, position }) => problem === undefined && position === end.position);
  await b.lead();
  assert.equal(await b.rows(), 5);
  await a.start();
  assert.match(await a.join(b), /follows site b$/);
});

paired(
  "an interrupted reset is finished, and a write among harmless statements is kept",
  async ({ a, b }) => {
    for (const isEmptied of [false, true]) {
      const [gtids] = await b.sql(`SELECT @@global.${b.isMysql ? "gtid_executed" : "gtid_binlog_state"}`);
      await asRoot(b, "STOP REPLICA SQL_THREAD; FLUSH PRIVILEGES");
      const mark = JSON.parse(readFileSync(b.file(".pointsman"), "utf8"));
      writeFileSync(b.file(".pointsman"), JSON.stringify({ ...mark, reset: { gtids, resumes: true } }));
      if (isEmptied) await b.sql(b.isMysql ? "RESET BINARY LOGS AND GTIDS" : "RESET MASTER");
      await a.insert(1);
      await b.reopen();
      await upkeep(b);
      await b.equals(a);
    }
    await asRoot(b, `${CHORES}; INSERT INTO shop.numbers VALUES (1); FLUSH PRIVILEGES`);
    assert.doesNotMatch(await upkeep(b), RESET);
    await b.reads(({ problem, needsUpkeep }) => problem?.includes("errant") && !needsUpkeep);
    assert.equal((await b.waitsForConsent(a)).transactions, 15);
  },
);

paired(
  "a statement of the primary that lost its GTID to a FLUSH is not run twice",
  async ({ a, b }) => {
    const reader = await b.connect();
    await reader.query("BEGIN; SELECT * FROM shop.numbers");
    await a.sql("ALTER TABLE shop.numbers ADD INDEX (id)");
    await until("the applier waits", async () =>
      /metadata lock/.test(`${await b.sql("SHOW PROCESSLIST", 6)}`),
    );
    await b.sql("FLUSH PRIVILEGES");
    await reader.end();
    await upkeep(b);
    await b.join(a);
    const definition = "SHOW CREATE TABLE shop.numbers";
    assert.deepEqual(await b.sql(definition, 1), await a.sql(definition, 1));
  },
  ["mariadb"],
);

paired(
  "a log is not reset where rows without transactions could be applied twice",
  async ({ a, b }) => {
    await a.sql("CREATE TABLE shop.hits (n int) ENGINE = MyISAM; INSERT INTO shop.hits VALUES (1)");
    await b.equals(a);
    await b.sql("FLUSH PRIVILEGES");
    assert.doesNotMatch(await upkeep(b), RESET);
    assert.match(await b.join(a), /after a copy/);
  },
  ["mariadb"],
);

paired("a replica of the standby does not go on as if nothing had been reset", async ({ a, b, c }) => {
  await c.install();
  await c.replicate("127.0.0.1", b.port);
  await asRoot(b, "FLUSH PRIVILEGES");
  await until("it has the statement", async () => (await c.branches()).length === 2);
  assert.match(await b.faults(), /other servers replicate from this standby/);
  assert.match(await upkeep(b), RESET);
  await a.insert(2);
  await b.equals(a);
  await until("it stops with an error", async () => {
    const client = await c.connect();
    const [rows] = await client.query("SHOW REPLICA STATUS").finally(() => client.destroy());
    assert.match(JSON.stringify(rows), /error 1236/);
    return true;
  });
});

paired("a few rows in another binary log are not taken for gigabytes", async ({ a, b }) => {
  const evidence = async (): Promise<DataEvidence> => {
    const reading = { ...(await a.reads(({ followers }) => followers?.length === 0)), ageMs: 0 };
    const claim = { facts: await b.reads(({ role }) => role === "standby") };
    const sites = new Map([[b.id, { claim, ageMs: 0 }]]);
    return { reading, sites, limits: { lossBytes: 10_000 }, slackMs: 0 } as unknown as DataEvidence;
  };
  await b.sql("STOP REPLICA IO_THREAD");
  await a.insert(1);
  assert.ok(behindBytes(await evidence(), b.id));
  await a.sql("FLUSH BINARY LOGS");
  assert.equal(behindBytes(await evidence(), b.id), null);
  assert.match(whyBeyondLoss(await evidence(), b.id) ?? "", /lag is unknown/);
});
