/** Members under Patroni while their agent is away: a former primary with a shared WAL archive, and a standby. */
import assert from "node:assert/strict";
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { skipWithout } from "../../support/programs.js";
import { BIN, rejoinJob, startNodes } from "./patroni.fixture.js";
import { asPostgres, BINS, skipWithoutServer } from "./postgresql.fixture.js";

const skip = skipWithoutServer(BINS[15]) || skipWithout(`${BIN}/patroni`) || skipWithout("etcd");

test("a former primary that boots before its agent is still counted", { skip }, async (t) => {
  const { a, b } = await startNodes(t, ["a", "b"], {
    postgresql: {
      parameters: {
        archive_mode: "on",
        archive_command: "cp %p ../archive/new-$$ && mv ../archive/new-$$ ../archive/%f",
      },
      recovery_conf: { restore_command: "cp ../archive/%f %p" },
    },
  });
  await asPostgres("mkdir", `${a.data}/../archive`);
  await a.lead();
  await b.join(a);
  await b.lead();
  await a.insert(18);
  await a.kill();
  await b.insert(3);
  const segment = await b.sql("SELECT pg_walfile_name(pg_switch_wal() - 1)");
  await b.eventually("has archived", async () => existsSync(`${b.data}/../archive/${segment}`));

  const logged = (): string => readFileSync(`${a.data}.log`, "utf8");
  const before = logged().length;
  await a.boot();
  await a.eventually("has tried to start", async () =>
    /not a child|restored log file "00000002\w/.test(logged().slice(before)),
  );
  const { code, message } = await a.attempt(rejoinJob(b));
  assert.equal(code, "database_diverged", `${message}\n${logged().slice(before)}`);
  const { diverged } = await a.database.read();
  assert.equal(diverged?.transactions, 18, logged().slice(before));
  assert.equal(await a.sql("SELECT count(*) FROM t"), "18");

  const target = `recovery_target_time = '${await b.sql("SELECT now()")}'`;
  appendFileSync(`${a.data}/postgresql.auto.conf`, `${target}\nrecovery_target_action = promote\n`);
  await b.insert(1);
  await a.join(b, diverged.id);
  assert.doesNotMatch(readFileSync(`${a.data}/server.log`, "utf8"), /recovery stopping/);
});

test("a pause of reconnects lasts as long as the agent does", { skip, timeout: 300_000 }, async (t) => {
  const { a, b } = await startNodes(t, ["a", "b"]);
  const interval = (): Promise<string> => b.sql("SHOW wal_retrieve_retry_interval");
  await a.lead();
  await b.join(a);
  // The join's last reading may still be ending a pause, in the file that ALTER SYSTEM writes.
  await b.eventually("keeps the user's interval", async () => {
    await b.sql("ALTER SYSTEM SET wal_retrieve_retry_interval = '2s'");
    await sleep(2000);
    return readFileSync(`${b.data}/postgresql.auto.conf`, "utf8").includes("'2s'");
  });
  await a.must({ kind: "stop", graceMs: 0 });
  await b.eventually("has stopped reconnecting", async () => {
    await b.database.read();
    return (await interval()) === "3599s";
  });
  await a.must({ kind: "promote", holdCommits: false });
  await a.insert(1);
  // Longer than the pause outlives an agent.
  await sleep(36_000);
  assert.deepEqual([await interval(), await b.sql("SELECT count(*) FROM t")], ["3599s", "0"]);

  // Closing changes nothing on the host, so it stands for the agent's death.
  await b.database.close();
  await b.equals(a);
  assert.equal(await interval(), "2s");
});
