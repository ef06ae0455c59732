/** A rewind or copy erases nothing before its replacement is known to work, on real servers. */
import assert from "node:assert/strict";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { StepOutcome } from "../../../src/core/model/state.js";
import { COPY_STALL_MS_MAX } from "../../../src/io/limits/databases.js";
import { Installation } from "../../../src/kinds/databases/postgresql/installation.js";
import { Log } from "../../../src/kinds/databases/postgresql/wal.js";
import { until } from "../../support/until.js";
import { asPostgres, exec, rejoinJob, type Site } from "./postgresql.fixture.js";
import {
  alone,
  faultsOf,
  paired,
  RELOAD,
  RESUME,
  recycleLog,
  waitsWith,
  wrap,
} from "./postgresql-plays.fixture.js";

const COUNT = "SELECT count(*) FROM t";

async function mount({ data }: Site): Promise<void> {
  await exec(
    "sh",
    "-ec",
    'mkdir "$0"; mount -t tmpfs -o size=400m,mode=700 none "$0"; chown postgres: "$0"',
    data,
  );
}

async function leaveFree({ data }: Site, megabytes: number): Promise<void> {
  const { blocks, bfree, bsize } = statfsSync(data);
  await exec("mount", "-o", `remount,size=${(blocks - bfree) * bsize + megabytes * 2 ** 20}`, data);
}

async function failsIntact(site: Site, source: Site, why: RegExp, rows: string): Promise<void> {
  assert.match((await site.attempt(rejoinJob(source))).message, why);
  await site.must({ kind: "start" });
  assert.equal(await site.sql(COUNT), rows);
}

paired("a source that cannot be copied is reported in advance, and costs no data", async ({ a, b }) => {
  mkdirSync(`${b.data}/lost+found`, { mode: 0o700 });
  assert.match(await faultsOf(a), /site b cannot be copied .*lost\+found/);
  assert.match(await faultsOf(b), /^postgres cannot read .*lost\+found/);
  await b.lead();
  await a.insert(2);
  await failsIntact(a, b, /lost\+found/, "2");
  await exec("chown", "postgres", `${b.data}/lost+found`);
  writeFileSync(`${b.data}/notes`, "root's", { mode: 0o600 });
  await failsIntact(a, b, /notes/, "2");
  rmSync(`${b.data}/notes`);
  const hba = readFileSync(`${b.data}/pg_hba.conf`, "utf8");
  writeFileSync(`${b.data}/pg_hba.conf`, hba.replace("postgres,replication", "postgres"));
  await b.sql(RELOAD);
  await failsIntact(a, b, /pg_hba/, "2");
  writeFileSync(`${b.data}/pg_hba.conf`, hba);
  await b.sql(RELOAD);
  assert.match(await a.join(b), /rewind$/);
});

paired(
  "a rewind that fails before it writes, and then a failed copy, leave the database whole",
  async ({ a, b }) => {
    await b.lead();
    await a.insert(2);
    mkdirSync(`${a.data}/lost+found`, { mode: 0o700 });
    await wrap(a, "pg_basebackup", "exit 1");
    await failsIntact(a, b, /pg_basebackup failed/, "2");
    await a.reopen();
    assert.match(await a.join(b), /after a copy/);
  },
);

alone(
  "the old data stays until the copy follows, even if the agent restarts in between",
  async ({ a, b }) => {
    await a.lead();
    await a.insert(3);
    await mount(b);
    await b.join(a);
    await b.pgCtl("stop");
    await asPostgres("sh", "-ec", 'mv "$0/pg_wal" "$0-wal"; ln -s "$0-wal" "$0/pg_wal"', b.data);
    await recycleLog(a);
    await wrap(b, "pg_ctl", "exit 1");
    assert.match((await b.attempt(rejoinJob(a))).message, /did not start/);
    // As if the agent had been killed before the copy was in place.
    writeFileSync(
      `${b.data}/PG_VERSION`,
      `half rebuilt by Pointsman: ${readFileSync(`${a.data}/PG_VERSION`)}`,
    );
    assert.match((await b.attempt(rejoinJob(a))).message, /did not start/);
    const old = `${b.data}/pgsql_tmp.old`;
    const count = `cd "$1"; cp ../*.conf .; rm standby.signal; echo "${COUNT}" | "$0/postgres" --single -D . postgres`;
    assert.match(await asPostgres("sh", "-ec", count, `${b.config.bin}`, old), /count = "3"/);

    await b.reopen();
    await b.pgCtl("start");
    await a.insert(1);
    await b.equals(a);
    await until("it answers", async () => (await b.database.read()).role === "standby");
    assert.equal((await b.database.read()).following, undefined);
    assert.equal(await b.join(a), "PostgreSQL follows site a");
    assert.ok(!existsSync(old));
  },
);

alone("without room for both, the old data goes only after a whole trial backup", async ({ a, b }) => {
  await a.lead();
  await a.insert(3);
  await mount(b);
  await b.join(a);
  await leaveFree(b, 30);
  assert.match(await faultsOf(b), /a copy needs \d+ MB/);
  await b.pgCtl("stop");
  await recycleLog(a);
  await failsIntact(b, a, /a copy needs \d+ MB/, "3");
  await leaveFree(b, 76);
  // Only a real backup opens an empty file.
  writeFileSync(`${a.data}/empty`, "", { mode: 0o600 });
  await failsIntact(b, a, /trial backup failed.*empty/, "3");
  rmSync(`${a.data}/empty`);
  await asPostgres("mkdir", `${a.data}-space`);
  await a.sql(`CREATE TABLESPACE space LOCATION '${a.data}-space'`);
  await failsIntact(b, a, /a tablespace needs/, "3");
  await a.sql("DROP TABLESPACE space");
  assert.match(await b.join(a), /copy$/);
});

for (const where of ["a directory", "a mount point"])
  alone(`large server logs in ${where} survive a rewind, also one that is cut short`, async ({ a, b }) => {
    await a.lead();
    if (where === "a mount point") await mount(b);
    await b.join(a);
    await asPostgres(
      "sh",
      "-ec",
      'mkdir "$0/log" "$1/log"; echo a >"$0/log/a"; fallocate -l 65M "$1/log/b"',
      a.data,
      b.data,
    );
    const assertLogs = (): void =>
      assert.deepEqual(
        [readdirSync(`${b.data}/log`), statSync(`${b.data}/log/b`).size, existsSync(`${b.data}.own-files`)],
        [["b"], 65 * 2 ** 20, false],
      );
    await b.lead();
    await a.insert(1);
    assert.match(await b.join(a), /rewind$/);
    assertLogs();

    await b.lead();
    await a.insert(1);
    // The job ends at its next step, with the logs still aside.
    await wrap(b, "pg_rewind", '$real "$@"; chmod 0 pg_wal');
    assert.equal((await b.attempt(rejoinJob(a))).kind, "failed");
    assert.deepEqual(readdirSync(`${b.data}/log`), ["a"]);
    await exec("chmod", "700", `${b.data}/pg_wal`);
    await b.reopen();
    await b.join(a);
    assertLogs();
  });

paired("what could not be checked or read does not pass", async ({ a, b, c }) => {
  await a.reopen({ hosts: { a: `127.0.0.1:${a.port}`, b: `127.0.0.1:${c.port}` } });
  assert.match(await faultsOf(a), /^the login at site b could not be checked/);
  await a.sql("SET allow_system_table_mods = on", "ALTER VIEW pg_file_settings RENAME TO hidden");
  assert.match(await faultsOf(a), /the roles and settings could not be checked/);
  await b.pgCtl("stop");
  assert.match(await faultsOf(b, null), /the settings could not be checked/);

  const state = `${a.data}/../../state/a`;
  mkdirSync(state, { recursive: true });
  appendFileSync(`${state}/diverged.json`, "{");
  assert.equal((await a.database.read()).diverged?.transactions, null);
  rmSync(`${state}/diverged.json`);
  mkdirSync(`${state}/diverged.json`);
  assert.equal((await a.database.read()).diverged?.transactions, null);
});

paired("a replayed segment without a record does not pass for intact", async ({ a, b }) => {
  const isOverwritten = async (position: string): Promise<boolean | "unknown"> => {
    const log = await Log.open(new Installation(b.config), AbortSignal.timeout(60_000));
    return log.isOverwritten(Number(position));
  };
  // No record begins in the last segment of this one.
  const long = await a.sql("SELECT pg_logical_emit_message(false, '', repeat('x', 2500000)) - '0/0'");
  await a.sql("SELECT pg_switch_wal()");
  await a.insert(1);
  await b.equals(a);
  assert.equal(await isOverwritten(long), false);

  await b.sql("ALTER SYSTEM SET primary_conninfo = ''", RELOAD);
  await until("its receiver ends", async () => (await b.sql("SELECT pid FROM pg_stat_wal_receiver")) === "");
  const replayed = await b.sql("SELECT pg_last_wal_replay_lsn() - '0/0'");
  const segment = await a.sql(`SELECT pg_walfile_name('0/0'::pg_lsn + ${replayed})`);
  assert.equal(await isOverwritten(replayed), false);
  writeFileSync(`${b.data}/pg_wal/${segment}`, Buffer.alloc(2 ** 20));
  assert.equal(await isOverwritten(replayed), true);
  rmSync(`${b.data}/pg_wal/${segment}`);
  assert.equal(await isOverwritten(replayed), "unknown");
  await waitsWith(null, b, a);
  assert.equal(await b.sql(COUNT), "1");
});

paired("a slow rewind goes on, and a stalled one is ended and replaced by a copy", async ({ a, b }, t) => {
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  t.mock.method(performance, "now", () => now() + skippedMs);
  const [slow, stalls, waiting] = ["slow", "stalls", "waiting"].map((name) => `${b.data}-${name}`) as [
    string,
    string,
    string,
  ];
  const script = `$real "$@"; touch ${waiting}; while [ -e ${slow} ]; do sleep 0.05; done; [ ! -e ${stalls} ] || sleep 120`;
  await wrap(b, "pg_rewind", script);
  const rejoinWhile = async (mark: string, signal?: AbortSignal): Promise<{ job: Promise<StepOutcome> }> => {
    rmSync(waiting, { force: true });
    writeFileSync(mark, "");
    await b.lead();
    await a.insert(1);
    const job = b.attempt(rejoinJob(a), signal);
    await until("the files are rewound", () => existsSync(waiting));
    return { job };
  };
  // `until` would take the skipped time for its own timeout.
  const skipWhileRewinding = async (): Promise<void> => {
    while ((await new Installation(b.config).processes("pg_rewind")).length > 0) {
      skippedMs += COPY_STALL_MS_MAX;
      await sleep(700);
    }
  };

  const advancing = await rejoinWhile(slow);
  for (let round = 0; round < 4; round++) {
    skippedMs += COPY_STALL_MS_MAX;
    await sleep(700);
  }
  rmSync(slow);
  assert.match((await advancing.job).message, /after a rewind$/);

  const cancel = new AbortController();
  const cancelled = await rejoinWhile(stalls, cancel.signal);
  cancel.abort();
  await skipWhileRewinding();
  assert.equal((await cancelled.job).kind, "unknown");
  assert.match((await b.attempt(RESUME)).message, /is half rebuilt/);
  assert.match(await b.join(a), /after a copy$/);

  const stalled = await rejoinWhile(stalls);
  await skipWhileRewinding();
  assert.match((await stalled.job).message, /after a copy \(pg_rewind made no progress for 10 minutes\)$/);
  await b.equals(a);
});
