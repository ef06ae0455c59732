/** The ways in which PostgreSQL loses data or hangs without a word, each on real servers. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import {
  appendFileSync,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { until } from "../../support/until.js";
import { asPostgres, exec, preparePrimary, rejoinJob, type Site } from "./postgresql.fixture.js";
import {
  alone,
  copyByHand,
  paired,
  RELOAD,
  RESUME,
  recycleLog,
  STOP,
  waitsWith,
  wrap,
} from "./postgresql-plays.fixture.js";

paired(
  "a rollback resumes the old timeline, and the site that was promoted unseen is rewound",
  async ({ a, b }) => {
    await a.must({ kind: "drain", to: b.id });
    await b.must({ kind: "promote", holdCommits: true });
    const held = assert.rejects(b.insert(1));
    await b.hasWaitingCommit();
    await b.must({ kind: "stop", graceMs: 1000 });
    await held;
    await a.must({ kind: "start" });
    await a.must(RESUME);
    await a.insert(2);
    assert.equal((await a.database.read()).timeline, "1");
    assert.match(await b.join(a), /rewind$/);
    assert.equal((await b.database.read()).diverged?.transactions, 1);
    assert.equal((await b.database.read()).timeline, "1");
    assert.equal(await b.join(a), "PostgreSQL follows site a");
    await a.must({ kind: "drain", to: b.id });
    await b.lead();
    assert.equal(await a.join(b), "PostgreSQL follows site b");
  },
);

paired(
  "two promotions to one timeline at one position do not end with different tables",
  async ({ a, b, c }) => {
    await c.join(a);
    await a.must({ kind: "drain", to: b.id });
    for (const site of [b, c]) await site.lead();
    await a.join(b);
    await b.insert(11);
    await a.equals(b);
    await c.insert(30);
    // One more is the test write of `sync`.
    for (const site of [b, a]) assert.match(await site.join(c, await waitsWith(12, site, c)), /copy$/);
  },
);

paired(
  "a standby that is ahead of the new source is counted, and one that is behind just follows",
  async ({ a, b, c }) => {
    await c.join(a);
    await b.pgCtl("stop");
    await a.insert(15);
    await c.equals(a);
    await a.must(STOP);
    await b.lead();
    for (const site of [c, a]) assert.match(await site.join(b, await waitsWith(15, site, b)), /rewind$/);
    const { pid } = c;
    await b.must(STOP);
    await a.lead();
    await c.join(a);
    assert.equal(c.pid, pid);
  },
);

paired(
  "a diverged standby that was pointed at the source by hand never counts as following",
  async ({ a, b }) => {
    const conninfo = (await b.sql("SHOW primary_conninfo"))
      .replace(`port=${a.port}`, `port=${b.port}`)
      .replace("pointsman_b", "pointsman_a");
    await b.lead();
    await a.insert(20);
    await b.insert(100);
    await a.sql(
      `ALTER SYSTEM SET primary_conninfo = $$${conninfo}$$`,
      "ALTER SYSTEM SET primary_slot_name = pointsman_a",
      "ALTER SYSTEM SET wal_retrieve_retry_interval = 10",
    );
    await a.pgCtl("restart");
    for (let round = 0; round < 200; round++)
      assert.deepEqual(
        [(await a.database.read()).following, (await b.database.read()).followers],
        [undefined, []],
      );
    await a.attempt(rejoinJob(b));
    const { diverged } = await a.database.read();
    assert.ok(diverged?.isWaiting && (diverged.transactions ?? 20) >= 20);
    await a.join(b, diverged.id);
  },
);

paired(
  "a source that was restored from a snapshot does not silently take its standby back",
  async ({ a, b }) => {
    await a.pgCtl("stop");
    await exec("cp", "-a", a.data, `${a.data}-snapshot`);
    await a.must(RESUME);
    await a.insert(40);
    await b.join(a);
    await a.must(STOP);
    await exec("sh", "-ec", 'rm -r "$0"; mv "$0-snapshot" "$0"', a.data);
    await b.pgCtl("stop");
    await a.must(RESUME);
    await b.pgCtl("start");
    await a.sql("INSERT INTO t VALUES (1), (2)");
    await until("it has reconnected", () =>
      b
        .sql(RELOAD)
        .then(() => a.sql("SELECT 1 FROM pg_stat_replication WHERE state = 'streaming'"))
        .then(Boolean),
    );
    assert.deepEqual((await a.database.read()).followers, []);
    await b.join(a, await waitsWith(null, b, a));
  },
);

alone(
  "an unrelated database, or a copy that was started as a primary, waits for consent and is kept",
  async ({ a, b, c }) => {
    await preparePrimary(`${b.config.bin}`, b.data, Number(b.port));
    await b.pgCtl("start");
    await copyByHand(a, c);
    await a.lead();
    await a.insert(50);
    for (const site of [b, c]) {
      await site.insert(2);
      await site.join(a, await waitsWith(null, site, a));
      await site.reopen();
      const keptIn = (await site.database.read()).diverged?.keptIn ?? "";
      const count =
        'rm "$1/standby.signal"; echo "SELECT count(*) FROM t" | "$0/postgres" --single -D "$1" postgres';
      assert.match(await asPostgres("sh", "-ec", count, `${site.config.bin}`, keptIn), /count = "2"/);
    }
  },
);

paired(
  "a standby that fell behind is copied without asking, but not an old primary whose log is gone",
  async ({ a, b }) => {
    await b.pgCtl("stop");
    await asPostgres("sh", "-ec", 'mv "$0/pg_wal" "$0-wal"; ln -s "$0-wal" "$0/pg_wal"', b.data);
    await recycleLog(a);
    assert.match(await b.join(a), /copy$/);
    assert.ok(lstatSync(`${b.data}/pg_wal`).isSymbolicLink());
    await b.lead();
    await recycleLog(a);
    await a.join(b, await waitsWith(null, a, b));
  },
);

paired(
  "a rewind that fails halfway leaves nothing that starts, and a copy with the site's own files follows",
  async ({ a, b }) => {
    appendFileSync(`${a.data}/pg_hba.conf`, "# only at a\n");
    await b.lead();
    await a.insert(2);
    await wrap(
      a,
      "pg_rewind",
      '$real "$@"; touch ../rewound; until [ -e ../go ]; do sleep 0.05; done; exit 1',
    );
    const cancel = new AbortController();
    const job = a.attempt(rejoinJob(b), cancel.signal);
    await until("the rewind has run", () => existsSync(`${a.data}/../rewound`));
    cancel.abort();
    const { role, progress } = await a.database.read();
    assert.deepEqual([role, progress], ["stopped", "rewinding"]);
    await assert.rejects(a.pgCtl("start"));
    await a.reopen();
    assert.equal((await a.attempt(RESUME)).retriable, false);
    const next = a.join(b);
    writeFileSync(`${a.data}/../go`, "");
    await job;
    assert.match(await next, /copy$/);
    assert.match(readFileSync(`${a.data}/pg_hba.conf`, "utf8"), /only at a/);
    assert.equal((await a.database.read()).diverged?.transactions, 2);
  },
);

paired(
  "a cancelled copy shows its progress, and leaves the old standby ready for promotion",
  async ({ a, b }) => {
    await b.pgCtl("stop");
    await recycleLog(a);
    await wrap(b, "pg_basebackup", 'exec $real -r 1M "$@"');
    const cancel = new AbortController();
    const job = b.attempt(rejoinJob(a), cancel.signal);
    await until("progress", async () =>
      /^copying: \d+ MB of \d+ MB$/.test((await b.database.read()).progress ?? ""),
    );
    cancel.abort();
    assert.equal((await job).kind, "unknown");
    await b.lead();
    await b.insert(1);
  },
);

alone(
  "a mount point is filled only if it has room, and its old database is kept elsewhere",
  async ({ a, b }) => {
    await a.lead();
    await exec(
      "sh",
      "-ec",
      'mkdir "$0"; mount -t tmpfs -o size=70m,mode=700 none "$0"; chown postgres: "$0"',
      b.data,
    );
    await preparePrimary(`${b.config.bin}`, b.data, Number(b.port));
    const id = await waitsWith(null, b, a);
    assert.match((await b.attempt(rejoinJob(a, id))).message, /a copy needs \d+ MB .* are free/);
    await exec("mount", "-o", "remount,size=300m", b.data);
    await b.join(a, id);
    assert.ok(existsSync(`${(await b.database.read()).diverged?.keptIn}/global/pg_control`));
  },
);

alone(
  "a standby made by hand is adopted while it runs, and the user's slot and settings survive",
  async ({ a, b }) => {
    await copyByHand(a, b, "-R", "-C", "-S", "mine");
    await a.sql("ALTER SYSTEM SET synchronous_standby_names = walreceiver", RELOAD);
    assert.match((await a.database.check(true))[0]?.message ?? "", /sets synchronous_standby_names/);
    const { pid } = b;
    await a.lead();
    await b.must(STOP);
    await b.join(a);
    // No slot counts as unused just after the server's start.
    await until("the user's slot is reported", async () =>
      /pg_drop_replication_slot\('mine'\)/.test((await a.database.check(true))[0]?.message ?? ""),
    );
    assert.equal(b.pid, pid);
    assert.equal(await a.sql("SELECT active FROM pg_replication_slots WHERE slot_name = 'mine'"), "f");
    assert.match(readFileSync(`${a.data}/postgresql.auto.conf`, "utf8"), /# replaced.*walreceiver/);
    await b.must({ kind: "release" });
    await b.pgCtl("restart");
    assert.equal((await b.database.read()).role, "standby");
  },
);

paired(
  "commits wait for all listed sites, also after a crash, and no stop acknowledges one",
  async ({ a, b, c }) => {
    await c.join(a);
    await a.must({ kind: "sync", sites: [c.id, b.id] });
    await c.pgCtl("stop");
    const lost = assert.rejects(a.insert(1));
    await a.hasWaitingCommit();
    await a.must({ kind: "verify" });
    await exec(...a.database.stopCommand);
    await lost;
    await a.must(RESUME);
    assert.deepEqual((await a.database.read()).waitsFor, [b.id, c.id]);
    const waiting = a.insert(1);
    await a.hasWaitingCommit();
    await a.must({ kind: "sync", sites: [b.id] });
    await waiting;
    await a.sql("ALTER SYSTEM SET synchronous_commit = local", RELOAD);
    await until("it waits for nobody", async () => (await a.database.read()).waitsFor?.length === 0);
  },
);

paired(
  "a lost source neither restarts a standby nor delays its promotion by the retry interval",
  async ({ a, b }) => {
    await b.sql("ALTER SYSTEM SET wal_retrieve_retry_interval = '1h'", RELOAD);
    const { pid } = b;
    await a.must(STOP);
    assert.equal((await b.attempt(rejoinJob(a))).kind, "failed");
    await a.must(RESUME);
    await b.join(a);
    await a.must(STOP);
    await b.lead();
    assert.equal(b.pid, pid);
  },
);

paired(
  "a drain touches nothing for a paused standby, and does not wait for a frozen third site",
  async ({ a, b, c }) => {
    assert.equal((await a.attempt({ kind: "drain", to: c.id })).code, "database_behind");
    await c.join(a);
    await b.sql("SELECT pg_wal_replay_pause()");
    await a.insert(1);
    await until("the backlog shows", async () => ((await b.database.read()).applyMs ?? 0) > 500);
    assert.match((await b.database.read()).problem ?? "", /paused/);
    assert.equal((await a.attempt({ kind: "drain", to: b.id })).code, "database_behind");
    await b.sql("SELECT pg_wal_replay_resume()");
    await a.sql("ALTER SYSTEM SET wal_sender_timeout = 0", RELOAD);
    process.kill(Number(await c.sql("SELECT pid FROM pg_stat_wal_receiver")), "SIGSTOP");
    await a.insert(1);
    await a.must({ kind: "drain", to: b.id });
    const { code, retriable } = await a.attempt({ kind: "drain", to: c.id });
    assert.deepEqual([code, retriable], ["database_behind", false]);
  },
);

alone(
  "a killed postmaster's backend is found and ended, and a stale pid file harms no other process",
  async ({ a }, t) => {
    await a.lead();
    const busy = assert.rejects(a.sql("DO $$ BEGIN LOOP END LOOP; END $$"));
    await until("it is busy", () =>
      a.sql("SELECT 1 FROM pg_stat_activity WHERE query ~ '^DO'").then(Boolean),
    );
    process.kill(a.pid, "SIGKILL");
    await until("it may be writable", async () => (await a.database.read()).role === "unknown");
    await exec(...a.database.stopCommand);
    await busy;
    await a.must(RESUME);
    const file = `${a.data}/postmaster.pid`;
    const text = readFileSync(file, "utf8");
    await a.must(STOP);
    const other = spawn("sleep", ["600"], {
      cwd: a.data,
      uid: lstatSync(a.data).uid,
      gid: lstatSync(a.data).gid,
    });
    t.after(() => other.kill());
    writeFileSync(file, text.replace(/\d+/, `${other.pid}`));
    assert.equal((await a.database.read()).role, "stopped");
    await exec(...a.database.stopCommand);
    await a.must({ kind: "stop", graceMs: 1000 });
    await a.must(RESUME);
    assert.equal(other.signalCode, null);
    process.kill(a.pid, "SIGSTOP");
    await a.must({ kind: "stop", graceMs: 100 });
    assert.equal((await a.database.read()).role, "stopped");
  },
);

alone(
  "a primary that restarts after a backend's crash is resumed, even if it cannot open read-only",
  async ({ a }) => {
    await a.lead();
    process.kill(
      Number(await a.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'")),
      "SIGKILL",
    );
    await until("it is read-only", async () => (await a.database.read()).role === "standby");
    await a.must(RESUME);
    // More than 64 open subtransactions at a checkpoint keep a standby from accepting connections.
    const open = assert.rejects(
      a.sql(
        "BEGIN",
        "SAVEPOINT s; INSERT INTO t VALUES (1);".repeat(70),
        "CHECKPOINT",
        "SELECT pg_sleep(600)",
      ),
    );
    await until("it sleeps", () =>
      a.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'").then(Boolean),
    );
    await a.must(STOP);
    await open;
    assert.match((await a.attempt({ kind: "start" }, AbortSignal.timeout(20_000))).message, /still starting/);
    await a.must(RESUME);
    await a.insert(1);
  },
);

alone(
  "a full server is still read and changed, and the agent does not hold up a smart shutdown",
  async ({ a }) => {
    await a.pgCtl("restart", "-o", "-c max_connections=5");
    await a.database.read();
    await a.lead();
    const clients = Array.from({ length: 6 }, () => a.sql("SELECT pg_sleep(600)").catch(String));
    assert.match(await Promise.race(clients), /too many clients/);
    await a.must({ kind: "sync", sites: [] });
    assert.equal((await a.database.read()).role, "primary");
    await a.must(STOP);
    await a.must(RESUME);
    assert.equal(await a.sql("SHOW max_connections"), "5");
    await a.database.read();
    await a.pgCtl("stop", "-W", "-m", "smart");
    await until("it has stopped", async () => (await a.database.read()).role === "stopped");
  },
);

paired(
  "a server with its configuration outside the data directory is rewound and started",
  async ({ a, b }) => {
    await a.pgCtl("stop");
    const move = `mkdir "$0-etc"; cd "$0"; mv postgresql.conf pg_*.conf "$0-etc"; echo "data_directory = '$0'" >>"$0-etc/postgresql.conf"`;
    await asPostgres("sh", "-ec", move, a.data);
    await a.pgCtl("start", "-D", `${a.data}-etc`);
    await a.must(RESUME);
    await b.lead();
    await a.insert(1);
    assert.match(await a.join(b), /rewind$/);
    assert.equal(await a.sql("SHOW config_file"), `${a.data}-etc/postgresql.conf`);
  },
);

alone("a wrong directory is left alone, and root writes through no link", async ({ a, b }) => {
  await asPostgres("mkdir", "-p", `${b.data}/main`);
  assert.match((await b.attempt(rejoinJob(a))).message, /has main but no PG_VERSION/);
  assert.deepEqual(readdirSync(b.data), ["main"]);
  const target = `${a.data}/../../root-only`;
  writeFileSync(target, "kept", { mode: 0o600 });
  symlinkSync(target, `${a.data}/pgsql_tmp.standby.signal`);
  await a.attempt(RESUME);
  assert.equal(readFileSync(target, "utf8"), "kept");
});

alone(
  "the check names each missing line, and a test write falls back only for a refused login",
  async ({ a, b }) => {
    const faults = async (site: Site): Promise<string> =>
      (await site.database.check(true)).map(({ message, blocks }) => `${blocks} ${message}`).join("\n");
    const setHba = async (text: string): Promise<void> => {
      writeFileSync(`${a.data}/pg_hba.conf`, text);
      await a.pgCtl("restart");
    };
    await a.reopen({}, ["127.0.0.2"]);
    assert.equal((await a.attempt({ kind: "verify" })).kind, "failed");
    assert.match(await faults(a), /listen_addresses = '127.0.0.1,127.0.0.2'/);
    await a.reopen({}, ["127.0.0.1/32"]);
    assert.match(await a.must({ kind: "verify" }), /through 127.0.0.1/);
    await b.reopen({ passFile: `${b.data}-none` });
    assert.match(await faults(b), /^false .*add `\*:\*:\*:pointsman:PASSWORD` to .*-none$/);
    await b.reopen();
    await setHba("local all postgres peer\nhost all all 127.0.0.1/32 scram-sha-256\n");
    assert.match(
      await faults(b),
      /^false .*`host postgres,replication pointsman 127.0.0.1\/32 scram-sha-256`/,
    );
    await a.sql(
      "REVOKE pg_checkpoint FROM pointsman",
      "DROP OWNED BY pointsman",
      "ALTER SYSTEM SET max_slot_wal_keep_size = -1",
      "ALTER DATABASE template1 SET synchronous_commit = off",
    );
    await setHba("local all postgres peer\n");
    assert.match(await a.must({ kind: "verify" }), /locally, because/);
    const found = await faults(a);
    assert.equal(found.match(/^false/gm)?.length, 4, found);
    for (const [, sql = ""] of found.matchAll(/run `(.*)`/g)) await a.sql(sql);
    assert.match(await faults(a), /^false max_slot_wal_keep_size[^\n]*$/);
    await setHba("local all postgres reject\n");
    assert.match(await faults(a), /^true .*`local postgres postgres peer`/);
    await a.attempt({ kind: "drain", to: b.id });
    assert.equal((await a.database.read()).role, "unknown");
  },
);

paired("segments that were allocated in advance do not make the log unreadable", async ({ a, b }) => {
  // Unless it is given a file, pg_waldump takes the segment size from whichever it finds first.
  await asPostgres(
    "sh",
    "-ec",
    'cd "$0/pg_wal"; truncate -s 1M $(seq -f 000000010000000000000%g 100 400)',
    a.data,
  );
  await a.must({ kind: "drain", to: b.id });
  await b.lead();
  assert.equal(await a.join(b), "PostgreSQL follows site b");
});

alone("a server that the agent starts has neither its priority nor its OOM score", async ({ a }, t) => {
  const [priority, score] = [os.getPriority(), readFileSync("/proc/self/oom_score_adj")];
  // Few hosts let a test raise its priority. If it only seems raised, the server ends up lower by as much.
  const raised = t.mock.method(os, "getPriority", () => -1);
  syncBuiltinESMExports();
  t.after(() => {
    raised.mock.restore();
    syncBuiltinESMExports();
    writeFileSync("/proc/self/oom_score_adj", score);
  });
  writeFileSync("/proc/self/oom_score_adj", "7");
  await a.must(STOP);
  await a.must(RESUME);
  raised.mock.restore();
  assert.equal(os.getPriority(a.pid), Math.min(priority + 1, os.constants.priority.PRIORITY_LOW));
  assert.equal(readFileSync(`/proc/${a.pid}/oom_score_adj`, "utf8"), "0\n");
});

paired(
  "a restarted primary is resumed without closing its port, unless the next timeline may be taken",
  async ({ a, b, c }) => {
    await c.join(a);
    await a.must({ kind: "sync", sites: [b.id] });
    await a.pgCtl("restart", "-m", "immediate");
    const { pid } = a;
    await a.must(RESUME);
    assert.deepEqual([a.pid, (await a.database.read()).waitsFor], [pid, [b.id]]);
    await a.insert(1);
    for (const site of [b, c]) assert.equal(await site.join(a), "PostgreSQL follows site a");
    await c.must({ kind: "promote", holdCommits: true });
    for (const site of [c, a]) await site.pgCtl("restart");
    await a.must(RESUME);
    assert.equal((await a.database.read()).timeline, "2");
  },
);
