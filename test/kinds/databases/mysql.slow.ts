/** The ways in which MySQL and MariaDB lose data or hang without a word, each on real servers. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createConnection, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { AS_OWNER, exec } from "../../e2e/harness/data/mysql-instance.js";
import { until } from "../../support/until.js";
import { alone, paired, rejoinJob, type Site } from "./mysql.fixture.js";

const STOP = { kind: "stop", graceMs: 0 } as const;
const HOLD = { kind: "promote", holdCommits: true } as const;
const RESUME = { kind: "promote", holdCommits: false } as const;

/** Site `to` takes over without what `write` does. */
async function failOver(from: Site, to: Site, write: () => Promise<unknown>): Promise<void> {
  await to.equals(from);
  await to.lead();
  await write();
  await exec(from.database.stopCommand);
  await assert.rejects(from.isWritable());
  await to.insert(3);
}

alone("an empty site is built, and planned moves need no restart and no copy", async ({ a, b }) => {
  await a.lead();
  await a.sql(`USE shop; CREATE TABLE blobs (b longblob, t text CHARSET utf8mb4, f float); CREATE VIEW v AS SELECT 1;
    INSERT INTO blobs VALUES (REPEAT(x'ff', 9e6), '🚂', 1.2345678); CREATE PROCEDURE p() SQL SECURITY INVOKER DO 0;
    CREATE TABLE größe (j char(2) CHARSET cp932, w text CHARSET utf16, e enum('ä', 'ö') CHARSET latin1, d char(2) CHARSET latin1 DEFAULT 'ü', o json) COMMENT 'é';
    INSERT INTO größe VALUES (x'81E0', 'ß', 'ö', DEFAULT, '["é"]')`);
  await b.reads(({ role }) => role === "empty");
  await b.refuses(HOLD, /empty/);
  if (!a.isMysql) {
    await a.sql("CREATE TABLE shop.gone (n int)");
    await a.sql("USE shop; CREATE VIEW stale AS SELECT n FROM gone; DROP TABLE gone");
    await b.refuses(rejoinJob(a), /shop.stale. references invalid/);
    await b.reads(({ role }) => role === "empty");
    await a.sql(
      "USE shop; CREATE DEFINER = app FUNCTION f() RETURNS int DETERMINISTIC RETURN 1; ALTER DEFINER = app VIEW stale AS SELECT f()",
    );
  }
  assert.match(await b.join(a), /after a copy/);
  await b.sql("CALL shop.p()");
  const definition = "SHOW CREATE TABLE shop.größe";
  assert.deepEqual(await b.sql(definition, 1), await a.sql(definition, 1));
  assert.deepEqual([await a.faults(), await b.faults()], ["", ""]);
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    const [clients, logs] = [
      [await from.connect("app"), await to.connect("app")],
      await from.sql("SHOW BINARY LOGS"),
    ];
    await exec(to.database.stopCommand);
    await from.must({ kind: "drain", to: to.id });
    await from.must(STOP);
    await to.must(HOLD);
    await to.reopen({}, "false");
    await to.reads(({ role, holdsCommits }) => role === "primary" && holdsCommits);
    await to.refuses({ kind: "sync", sites: [] }, /lease has ended/);
    assert.deepEqual([await from.isWritable(), await to.isWritable()], [false, false]);
    for (const client of clients) await assert.rejects(client.query("DO 0"));
    await to.reopen();
    await to.lead();
    const before = await to.reads(({ holdsCommits }) => holdsCommits === false);
    await to.must({ kind: "verify" });
    await to.reads(({ position }) => position > before.position);
    assert.match(await from.join(to), /follows site .$/);
    assert.deepEqual(await from.sql("SHOW BINARY LOGS"), logs);
  }
});

paired("what only the old primary has is counted and readable before it is removed", async ({ a, b }) => {
  await a.insert(4);
  await failOver(a, b, async () => {
    await a.insert(6);
    await a.sql("FLUSH BINARY LOGS");
    await a.insert(6);
  });
  const { id, transactions, keptIn, tables } = await a.waitsForConsent(b);
  assert.deepEqual([transactions, tables], [12, "12 rows in shop.numbers"]);
  await a.kill();
  await a.refuses(rejoinJob(b, "another"), /--discard/);
  assert.match(await a.join(b, id), a.isMysql ? /after a copy$/ : /after a flashback$/);
  const listed = await exec(["sh", "-c", `cd ${keptIn}; ${a.keys.bin}/$(tail -n 1 README)`]);
  assert.equal(listed.match(/### INSERT/g)?.length, 12);
  await failOver(b, a, () => b.insert(1));
  await b.join(a);
  await b.reads(({ diverged }) => diverged?.transactions === 1 && !diverged.isWaiting);
});

paired(
  "a flashback is used only where it restores every row",
  async ({ a, b }) => {
    await a.sql(`USE shop; CREATE TABLE wide (id int PRIMARY KEY, n int, t text); INSERT INTO wide SELECT seq, 1, MD5(seq) FROM seq_1_to_3000;
    CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int REFERENCES parent (id) ON DELETE CASCADE);
    INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1)`);
    let [from, to] = [a, b];
    for (const [sql, way] of [
      [
        "BEGIN; UPDATE wide SET id = id + 1, n = NULL ORDER BY id DESC; DELETE FROM wide WHERE id % 2; COMMIT; UPDATE wide SET t = ''",
        /a flashback$/,
      ],
      ["DELETE FROM parent", /a copy.*parent/],
      ["SET binlog_row_image = MINIMAL; DELETE FROM wide LIMIT 1", /a copy.*wide/],
      ["SET binlog_format = STATEMENT; DELETE FROM wide", /a copy.*Query/],
      ["TRUNCATE wide", /a copy.*plain/],
    ] as const) {
      await failOver(from, to, () => from.sql(`USE shop; ${sql}`));
      assert.match(await from.join(to), way);
      [from, to] = [to, from];
    }
  },
  ["mariadb"],
);

paired("a promotion applies the relay log, even if both threads were stopped", async ({ a, b }) => {
  await a.insert(2);
  await b.equals(a);
  await b.sql("STOP REPLICA SQL_THREAD");
  await a.insert(20);
  assert.match((await b.receives(a)).problem ?? "", /paused/);
  await a.refuses({ kind: "drain", to: b.id }, /still accepts writes/);
  await a.kill();
  await b.sql("STOP REPLICA");
  await b.lead();
  assert.equal(await b.rows(), 22);
});

paired("half a transaction and a silent source do not hold up a promotion", async ({ a, b }, t) => {
  let budget = 500_000;
  const relay = createServer((near) => {
    const far = createConnection(a.port, "127.0.0.1").on("error", () => {});
    near.on("error", () => {}).pipe(far);
    far.on("data", (bytes) => {
      budget -= bytes.length;
      if (budget > 0) near.write(bytes);
    });
    t.after(() => near.destroy());
  }).listen(0, "127.0.0.1");
  t.after(() => void relay.close());
  await once(relay, "listening");
  await b.reopen({ a: `127.0.0.1:${(relay.address() as AddressInfo).port}` });
  await b.join(a);
  await a.insert(2);
  await a.sql(`BEGIN; ${"INSERT INTO shop.filling (text) VALUES (REPEAT('x', 10000));".repeat(100)} COMMIT`);
  await until("the line is cut", () => budget <= 0);
  await b.reads(({ following }) => following === undefined);
  await b.lead();
  assert.deepEqual([await b.rows(), await b.sql("SELECT id FROM shop.filling")], [2, []]);
});

paired("rotation, purging and restarts leave no false lag", async ({ a, b }) => {
  for (const disturb of [
    () => a.sql("FLUSH LOGS"),
    () => a.outrunStandby(),
    () => a.kill().then(() => a.must(RESUME)),
    () => b.kill().then(() => b.start()),
  ]) {
    await disturb();
    await b.equals(a);
    await a.reads(({ position, followers }) => followers?.[0]?.position === position);
  }
  await a.insert(5);
  await b.equals(a);
  // MySQL's applier publishes its position only every 300 ms.
  await sleep(1000);
  const before = await b.receives(a);
  await a.kill();
  await b.kill();
  await b.start();
  await b.reads(({ position }) => position === before.position);
});

paired(
  "semi-synchronous replication loses acknowledged writes, and a restarted replica admits it",
  async ({ a, b, c }) => {
    const [source, replica] = a.isMysql ? ["source", "replica"] : ["master", "slave"];
    await c.install();
    await c.replicate("127.0.0.1", a.port);
    if (a.isMysql) await a.sql("INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so'");
    for (const setting of ["timeout = 4294967295", "wait_point = AFTER_SYNC", "enabled = ON"])
      await a.sql(`SET GLOBAL rpl_semi_sync_${source}_${setting}`);
    for (const one of [b, c]) {
      if (a.isMysql) await one.secretly("INSTALL PLUGIN rpl_semi_sync_replica SONAME 'semisync_replica.so'");
      await one.sql(
        `STOP REPLICA; SET GLOBAL rpl_semi_sync_${replica}_enabled = ON, GLOBAL sync_relay_log = 1, GLOBAL sync_${source}_info = 1`,
      );
    }
    await c.sql("START REPLICA");
    await a.insert(1);
    assert.equal(await b.rows(), 0, "only a replica that could be at the same site has acknowledged it");
    await c.kill();
    await b.sql("START REPLICA");
    await b.equals(a);
    const applied = await b.receives(a);
    await b.sql("STOP REPLICA SQL_THREAD");
    await a.insert(5);
    assert.deepEqual(await a.sql(`SHOW STATUS LIKE 'Rpl_semi_sync_${source}_no_tx'`, 1), ["0"]);
    await a.kill();
    await b.kill();
    await b.start();
    const { position } = await b.reads(({ role }) => role === "standby");
    assert.ok(position <= applied.position);
    await b.lead();
    // MySQL would have kept them without relay_log_recovery; MariaDB never does.
    assert.equal(await b.rows(), 1);
  },
);

paired("an errant transaction makes a running replica unfit, and is kept each time", async ({ a, b }) => {
  const kept = new Set<string | undefined>();
  for (let round = 0; round < 2; round++) {
    await b.sql("SET GLOBAL read_only = OFF; INSERT INTO shop.numbers VALUES (1); SET GLOBAL read_only = ON");
    await b.reads(({ problem, following }) => problem?.includes("errant") && following === undefined);
    await b.join(a);
    kept.add((await b.reads(({ diverged }) => diverged?.transactions === 1)).diverged?.keptIn);
  }
  assert.equal(kept.size, 2);
});

alone("an unrelated database, or one without its log, is kept whole and needs consent", async ({ a, b }) => {
  await a.lead();
  await b.create();
  const { id, transactions } = await b.waitsForConsent(a);
  assert.equal(transactions, null);
  await b.join(a, id);
  await b.reads(
    ({ diverged }) => diverged?.keptIn !== b.keys.data && existsSync(`${diverged?.keptIn}/shop/numbers.ibd`),
  );
  await failOver(a, b, () => a.insert(1));
  a.eraseLog();
  assert.match(await a.join(b, (await a.waitsForConsent(b)).id), /after a copy/);
});

paired("a purged log leads to a copy, and half a copy is never promoted", async ({ a, b }) => {
  await b.kill();
  await a.outrunStandby();
  const cancel = new AbortController();
  const rejoin = b.database.run(rejoinJob(a), cancel.signal);
  await b.reads(({ problem }) => problem?.includes("not finished"));
  cancel.abort();
  await rejoin;
  await b.reopen();
  await b.must(STOP);
  await b.refuses(HOLD, /half rebuilt/);
  assert.match(await b.join(a), /after a copy/);
});

alone("a stop kills a server that cannot be made read-only, and none starts writable", async ({ a }) => {
  await a.lead();
  const [pidFile = ""] = await a.sql("SELECT @@pid_file");
  process.kill(Number(readFileSync(pidFile, "utf8")), "SIGSTOP");
  await a.reads(({ role }) => role === "unknown");
  assert.match(await a.must(STOP), /stopped/);
  await a.must(RESUME);
  const client = await a.connect("app");
  await client.query("LOCK TABLES shop.numbers WRITE");
  assert.match(await a.must({ kind: "stop", graceMs: 20_000 }), /not writable/);
  if (a.isMysql) await a.sql("SET PERSIST_ONLY read_only = OFF");
  else appendFileSync(a.keys.config, "read-only = 0\n");
  await a.refuses(RESUME, /would start writable/);
  await a.kill();
  await a.refuses({ kind: "start" }, /would start writable/);
  await a.reads(({ startsWritable }) => startsWritable);
});

alone("a server whose working directory is hidden from its owner is still stopped", async ({ a }) => {
  await a.kill();
  // As Debian's unit starts it, and as mysqld_safe does.
  for (const how of [[...AS_OWNER, "--inh-caps=+ipc_lock", "--ambient-caps=+ipc_lock"], []]) {
    await a.start(how);
    await a.must(RESUME);
    await exec(a.database.stopCommand);
    await assert.rejects(a.sql("SHUTDOWN"));
  }
});

alone(
  "a killed server that nobody has reaped does not keep the next one from starting",
  async ({ a }, t) => {
    await a.kill();
    const parent = spawn("setpriv", [
      ...AS_OWNER.slice(1),
      "sh",
      "-c",
      "sleep 0.1 & echo $!; exec sleep 600",
    ]);
    t.after(() => void parent.kill());
    const pid = Number(`${await once(parent.stdout, "data")}`);
    await until("it is a zombie", () => readFileSync(`/proc/${pid}/status`).includes("zombie"));
    writeFileSync(a.file("../s.lock"), `${pid}\n`);
    await a.must(RESUME);
  },
  ["mysql"],
);

paired("check names what would break a switch", async ({ a, b }) => {
  await a.sql(`CREATE USER mighty; GRANT ALL ON *.* TO mighty; CREATE TABLE shop.old (n int) ENGINE = MyISAM;
    CREATE EVENT shop.nightly ON SCHEDULE EVERY 1 DAY DO DO 0; SET GLOBAL sync_binlog = 0, GLOBAL event_scheduler = ON`);
  await b.equals(a);
  assert.match(
    await a.faults(),
    a.isMysql ? /sync_binlog = 1.*shop.old/s : /sync_binlog = 1.*for mighty@%\n.*shop.nightly.*shop.old/s,
  );
  await a.must({ kind: "drain", to: b.id });
  assert.deepEqual(await a.sql("SELECT @@event_scheduler"), [a.isMysql ? "ON" : "OFF"]);
  await b.lead();
  assert.match(await b.faults(), /did not move.*shop.nightly/);
  await b.sql("CREATE TABLE shop.m (n int) ENGINE = MEMORY; CREATE PROCEDURE shop.p() DELETE FROM shop.m");
  await b.reopen({ b: `127.0.0.2:${b.port}` });
  assert.match(await b.faults(), a.isMysql ? /bind_address.*MEMORY/s : /bind_address.*shop\.p\n.*MEMORY/s);
  await a.reopen({ b: `[::ffff:127.0.0.1]:${b.port}` });
  if (a.isMysql) assert.match(await a.faults(), /no IPv6 address/);
  await b.sql("REVOKE SELECT ON *.* FROM pointsman@'%'");
  assert.match(await a.faults(), /GRANT SELECT ON/);
  await a.sql(`SET GLOBAL server_id = ${b.port}`);
  assert.match(await a.faults(), /also has server_id/);
  await a.refuses(rejoinJob(b), /also has server_id/);
  writeFileSync(a.keys.secretFile, "another-password");
  assert.match(await a.faults(), /denied.*GRANT ALL/);
});
