/** What a restart must keep, and what it must not bring back, on real servers. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../support/until.js";
import { asPostgres, exec, type Site } from "./postgresql.fixture.js";
import { alone, faultsOf, paired, RESUME } from "./postgresql-plays.fixture.js";

const COUNTS = "SELECT (SELECT count(*) FROM near), (SELECT count(*) FROM far)";
const FILL = `TRUNCATE near, far; INSERT INTO near (p) SELECT point(n, n) FROM generate_series(1, 1000) n;
  INSERT INTO far SELECT string_agg(md5(n::text), '') FROM generate_series(1, 1000) n`;

function saved({ data }: Site): Promise<string> {
  return exec("find", "-L", data, "-name", "pgsql_tmp.unlogged");
}

alone("unlogged tables come through a restart whole, or else empty", async ({ a }, t) => {
  await asPostgres("mkdir", `${a.data} space`);
  await a.sql(
    `CREATE TABLESPACE space LOCATION '${a.data} space'`,
    "CREATE UNLOGGED TABLE near (id serial PRIMARY KEY, p point); CREATE INDEX ON near USING gist (p)",
    "CREATE UNLOGGED TABLE far (body text) TABLESPACE space",
  );
  await a.lead();
  assert.match(await faultsOf(a), /^(?=.{1,400}$)a move would empty `unlogged tables in postgres`/m);
  assert.doesNotMatch(await faultsOf(a), /restore_command/);
  const play = (name: string, counts: string, then: () => Promise<unknown>): Promise<void> =>
    t.test(name, async () => {
      await a.sql(FILL);
      // Debian's pg_ctlcluster clears the environment.
      await asPostgres(
        "env",
        "-i",
        `${a.config.bin}/pg_ctl`,
        "restart",
        "-D",
        a.data,
        "-l",
        `${a.data}/server.log`,
      );
      await assert.rejects(a.insert(1), /read-only/);
      await then();
      const message = await a.must(RESUME);
      assert.equal(await a.sql(COUNTS), counts, message);
      assert.equal(await saved(a), "");
    });
  await play("a clean restart", "1000|1", async () => {});
  assert.equal(await a.sql("SELECT nextval('near_id_seq'), length(body || '.') FROM far"), "1001|32001");
  assert.doesNotMatch(await exec(`${a.config.bin}/pg_controldata`, a.data), /unlogged rels: +0\/0*3E8\n/);
  await play("a crash while it is read-only", "1000|1", () => a.pgCtl("restart", "-m", "immediate"));
  await play("a saved file is missing", "0|0", () =>
    exec("sh", "-ec", 'cd "$0"/pg_tblspc/*/*/*/pgsql_tmp.unlogged; rm $(tail -n 1 list)', a.data),
  );
  await play("it was promoted by hand meanwhile", "0|0", async () => {
    await a.sql("SELECT pg_promote()");
    await a.pgCtl("stop", "-m", "immediate");
    await a.must({ kind: "start" });
  });
  await play("a crash of the primary", "0|0", async () => {
    await a.must(RESUME);
    await a.pgCtl("restart", "-m", "immediate");
  });
});

alone(
  "an operator's pg_ctl restart succeeds although the agent finds the server still starting",
  async ({ a }, t) => {
    await a.sql("CREATE UNLOGGED TABLE u AS SELECT 1", "ALTER SYSTEM SET restore_command = 'false'");
    await a.must(RESUME);
    // The start waits for this lock before it saves the unlogged tables.
    const lock = spawn("flock", [a.data, "sh", "-c", "echo taken; read line"]);
    t.after(() => lock.stdin.end());
    await once(lock.stdout, "data");
    const resumeMeanwhile = async (): Promise<void> => {
      await until("it is starting", () =>
        readFileSync(`${a.data}/postmaster.pid`, "utf8").includes("starting"),
      );
      await Promise.all([a.must(RESUME), sleep(1000).then(() => lock.stdin.end())]);
    };
    await Promise.all([a.pgCtl("restart"), resumeMeanwhile()]);
    assert.equal(await a.sql("SELECT count(*) FROM u"), "1");
  },
);

alone(
  "a server gets a restore_command for its first unlogged table, and it aborts a restore",
  async ({ a }) => {
    await a.lead();
    assert.equal(await a.sql("SHOW restore_command"), "");
    await a.sql("CREATE UNLOGGED TABLE u AS SELECT 1");
    await until("upkeep is due", async () => (await a.database.read()).needsUpkeep);
    await a.must({ kind: "upkeep" });
    await a.pgCtl("restart");
    await a.must(RESUME);
    assert.equal(await a.sql("SELECT count(*) FROM u"), "1");
    await a.pgCtl("stop");
    await asPostgres("touch", `${a.data}/recovery.signal`);
    await a.pgCtl("start").catch(() => {});
    await until("the restore fails, and says why", () =>
      /^delete the restore_command that Pointsman left.*FATAL/ms.test(
        readFileSync(`${a.data}/server.log`, "utf8"),
      ),
    );
  },
);

paired("saved unlogged tables do not outlast another site's turn", async ({ a, b }) => {
  await a.sql("CREATE UNLOGGED TABLE u AS SELECT 1");
  await a.must(RESUME);
  await a.pgCtl("restart");
  assert.notEqual(await saved(a), "");
  await b.lead();
  await a.join(b);
  assert.equal(await saved(a), "");
  assert.equal(await a.sql("SHOW restore_command"), "");
  await a.lead();
  assert.equal(await a.sql("SELECT count(*) FROM u"), "0");
});

paired("a restarted standby shows the part of a record that it has stored, and no more", async ({ a, b }) => {
  const received = await until("part of a record arrives", async () => {
    await a.sql(
      "BEGIN; SELECT pg_logical_emit_message(false, 'large', repeat('x', 1500000)); ROLLBACK",
      "SELECT pg_sleep(1)",
    );
    return (
      Number(
        await b.sql(
          "SELECT r - '0/0' FROM pg_last_wal_receive_lsn() r WHERE r - pg_last_wal_replay_lsn() > 1496000",
        ),
      ) || false
    );
  });
  const last = await a.sql(`SELECT pg_walfile_name('0/0'::pg_lsn + ${received - 1})`);
  await a.pgCtl("stop", "-m", "immediate");
  await b.pgCtl("restart");
  await until("it shows that part", async () => (await b.database.read()).position === received);
  await exec("rm", `${b.data}/pg_wal/${last}`);
  await b.pgCtl("restart");
  const left = Math.floor((received - 1) / 2 ** 20) * 2 ** 20;
  await until("it shows less", async () => (await b.database.read()).position === left);
});
