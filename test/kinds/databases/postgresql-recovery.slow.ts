/** Point-in-time restores and a shared WAL archive, on real servers. */
import assert from "node:assert/strict";
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { until } from "../../support/until.js";
import { asPostgres, type Site } from "./postgresql.fixture.js";
import { alone, faultsOf, paired, RELOAD, RESUME, STOP, waitsWith } from "./postgresql-plays.fixture.js";

const RESTORE = "cp '../archive/%f' %p";
const TARGETS = "SELECT name FROM pg_settings WHERE name ~ '^recovery_target' AND setting <> boot_val";

async function useArchive(site: Site, file: string): Promise<void> {
  await asPostgres("mkdir", `${site.data}/../archive`, `${site.data}/conf.d`);
  appendFileSync(
    `${site.data}/postgresql.conf`,
    "archive_mode = on\narchive_command = 'cp %p ../archive/new-$$ && mv ../archive/new-$$ ../archive/%f'\ninclude_dir 'conf.d'\n",
  );
  appendFileSync(`${site.data}/${file}`, `restore_command = '${RESTORE.replaceAll("'", "''")}' # shared\n`);
  await site.pgCtl("restart");
}

async function archiveAll(site: Site): Promise<void> {
  const segment = await site.sql("SELECT pg_walfile_name(pg_switch_wal() - 1)");
  await until("the log is archived", () => existsSync(`${site.data}/../archive/${segment}`));
}

for (const file of ["postgresql.auto.conf", "conf.d/own.conf"]) {
  alone(
    `an old primary that boots replays no foreign log, with restore_command in ${file}`,
    async ({ a, b }) => {
      await useArchive(a, file);
      await a.lead();
      await b.join(a);
      await a.sql("ALTER SYSTEM SET work_mem = '5MB'");
      assert.equal(await faultsOf(a), "");
      await b.lead();
      await a.insert(18);
      await a.pgCtl("stop", "-m", "immediate");
      await b.insert(3);
      await archiveAll(b);
      await a.pgCtl("start");
      assert.equal(await a.sql("SELECT count(*) FROM t"), "18");
      await a.join(b, await waitsWith(18, a, b));
      await a.must({ kind: "release" });
      assert.equal(
        await a.sql("SELECT setting, sourcefile FROM pg_settings WHERE name = 'restore_command'"),
        `${RESTORE}|${a.data}/${file}`,
      );
    },
  );

  alone(`a restore reaches its target in ${file}, and no standby inherits that`, async ({ a, b }) => {
    await useArchive(a, file);
    await a.lead();
    const backup = ["-D", `${a.data}-backup`, "-h", dirname(a.data), "-p", a.port, "-c", "fast"];
    await asPostgres(`${a.config.bin}/pg_basebackup`, ...backup);
    await a.insert(2);
    const time = await a.sql("SELECT now()");
    await a.insert(5);
    await archiveAll(a);
    await a.pgCtl("stop");
    await asPostgres("sh", "-ec", 'rm -r "$0"; mv "$0-backup" "$0"; touch "$0/recovery.signal"', a.data);
    appendFileSync(
      `${a.data}/${file}`,
      `recovery_target_time = '${time}'\nrecovery_target_action = promote\n`,
    );

    await a.must(STOP);
    for (const job of [{ kind: "start" } as const, RESUME])
      assert.match((await a.attempt(job)).message, /unfinished restore/);
    await a.pgCtl("start");
    await until("it is promoted", async () => (await a.database.read()).role === "primary");
    assert.equal(await a.sql("SELECT count(*) FROM t"), "2");
    assert.match(await faultsOf(a), /sets recovery_target_time/);

    await b.join(a);
    await a.lead();
    await a.must({ kind: "drain", to: b.id });
    await b.lead();
    await a.pgCtl("start");
    assert.deepEqual([await a.sql(TARGETS), await b.sql(TARGETS)], ["", ""]);
    await b.insert(1);
    await a.join(b);
  });
}

paired(
  "a standby that runs with a recovery target is reported, and restarted without it",
  async ({ a, b }) => {
    await b.pgCtl("restart", "-o", "-c recovery_target_name=x --recovery-target-action=promote");
    assert.match(await faultsOf(b), /started with a recovery target/);
    await b.join(a);
    assert.deepEqual([await b.sql(TARGETS), await faultsOf(b)], ["", ""]);
  },
);

alone("a restore_command that changes on a primary is reported until it is guarded", async ({ a }) => {
  await a.lead();
  const file = `${a.data}/postgresql.conf`;
  const before = readFileSync(file, "utf8");
  for (const line of ["restore_command = 'false'", "restore_command = 'exit 2'", ""]) {
    writeFileSync(file, `${before}${line}\n`);
    await a.sql(RELOAD);
    assert.match(await faultsOf(a), /^restore_command .* reload the agent$/);
    await a.must(RESUME);
    assert.equal(await faultsOf(a), "");
  }
});

alone(
  "an accepted snapshot is not rolled forward from the archive, and takes a free timeline",
  async ({ a, b }) => {
    await useArchive(a, "postgresql.conf");
    await a.lead();
    await b.join(a);
    await b.lead();
    await archiveAll(b);
    await a.insert(2);
    await a.must(STOP);
    await asPostgres("cp", "-a", a.data, `${a.data}-snapshot`);
    await a.must(RESUME);
    await a.insert(5);
    const { branches } = await until("its history is known", async () => (await a.database.read()).history);
    await archiveAll(a);
    await a.must(STOP);
    await asPostgres("sh", "-ec", 'rm -r "$0"; mv "$0-snapshot" "$0"', a.data);
    await a.must({ ...RESUME, abandons: branches });
    assert.equal(
      await a.sql("SELECT count(*), left(pg_walfile_name(pg_current_wal_lsn()), 8) FROM t"),
      "2|00000003",
    );
  },
);

alone("a standby that is ahead and restarts does not follow the archive", async ({ a, b, c }) => {
  await useArchive(a, "postgresql.conf");
  await a.lead();
  await b.join(a);
  await c.join(a);
  await c.sql("ALTER SYSTEM RESET restore_command", "ALTER SYSTEM SET bgwriter_lru_maxpages = 0", RELOAD);
  await until("it asks for upkeep", async () => (await c.database.read()).needsUpkeep);
  await c.must({ kind: "upkeep" });
  await b.lead();
  await a.insert(18);
  await c.equals(a);
  for (const site of [c, a]) await site.pgCtl("stop", "-m", "immediate");
  await b.insert(3);
  await archiveAll(b);
  await c.pgCtl("start");
  await c.join(b, await waitsWith(18, c, b));
});
