/** An operator's everyday changes to a managed server: its limits, a typo in its files, a missing package. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { LIMITS } from "../../../src/kinds/databases/postgresql/requirements.js";
import { until } from "../../support/until.js";
import type { Site } from "./postgresql.fixture.js";
import { alone, paired, RELOAD, RESUME, STOP, wrap } from "./postgresql-plays.fixture.js";

const SHOW_LIMITS = `SELECT DISTINCT setting FROM pg_settings WHERE name = ANY ('{${LIMITS.join()}}')`;

function configure({ data }: Site, text: string): void {
  appendFileSync(`${data}/postgresql.conf`, text);
}

function setLimits(site: Site, value: number): void {
  configure(site, LIMITS.map((name) => `${name} = ${value}\n`).join(""));
}

async function configFaults({ database }: Site): Promise<string> {
  const faults = await database.check(true);
  return faults.flatMap(({ code, message }) => (code === "database_config" ? message : [])).join("\n");
}

/** An operator's restart, which PostgreSQL refuses. */
async function failsToRestart(site: Site): Promise<void> {
  await site.database.read();
  await site.pgCtl("stop");
  await assert.rejects(site.pgCtl("start"));
  const { whyStopped } = await until("the agent knows that it must start the server", async () => {
    const facts = await site.database.read();
    return facts.isStartRefused === true && facts;
  });
  assert.match(whyStopped ?? "", /^FATAL: .*insufficient parameter.*max_connections = 30 is a lower setting/);
}

alone("limits are lowered and raised at either site first, and an old primary rejoins", async ({ a, b }) => {
  setLimits(a, 40);
  await a.pgCtl("restart");
  await a.lead();
  await b.join(a);

  for (const site of [a, b]) setLimits(site, 30);
  await failsToRestart(b);
  await b.must({ kind: "start" });
  assert.equal(await b.sql(SHOW_LIMITS), "40", "a standby keeps what its primary has");
  assert.doesNotMatch(readFileSync(`${b.data}/postgresql.auto.conf`, "utf8"), /^max_/m);
  await failsToRestart(a);
  await a.must({ kind: "inspect" });
  assert.equal((await a.database.read()).role, "stopped");
  await a.must(RESUME);
  assert.equal(await a.sql(SHOW_LIMITS), "30");
  await a.insert(1);
  await b.equals(a);

  // The new primary still has the higher values.
  await a.must({ kind: "drain", to: b.id });
  await b.lead();
  await b.insert(1);
  await a.join(b);
  assert.equal(await a.sql(SHOW_LIMITS), "40");

  // Its replay pauses, until a rejoin restarts it.
  setLimits(b, 50);
  await b.pgCtl("restart");
  await b.must(RESUME);
  await b.insert(1);
  await a.join(b);
  assert.equal(await a.sql(SHOW_LIMITS), "50");
});

alone(
  "a server that is only stopped with lower limits is left alone, and starts read-only",
  async ({ a }) => {
    await a.lead();
    await a.pgCtl("restart");
    await a.database.read();
    configure(a, "max_connections = 30\n");
    await a.pgCtl("stop", "-m", "immediate");
    appendFileSync(`${a.data}/server.log`, "PANIC: a marker\n");
    const facts = await until("the agent has looked", async () => {
      const found = await a.database.read();
      return found.whyStopped !== undefined && found;
    });
    assert.equal(facts.isStartRefused, undefined);
    await a.must({ kind: "start" });
    await assert.rejects(a.insert(1), /read-only/);
  },
);

paired("a typo is reported, and holds up neither the loss of a standby nor a promotion", async ({ a, b }) => {
  const file = `${a.data}/postgresql.conf`;
  configure(a, "work_mem = 7MB\n");
  await a.must({ kind: "sync", sites: [b.id] });
  const typos = ["work_mem = 8 MB", "log_min_duration_statment = 500", "last ="];
  writeFileSync(file, readFileSync(file, "utf8").replace("work_mem = 7MB\n", typos.join("\n")));
  const before = readFileSync(file, "utf8");
  await a.sql(RELOAD);
  assert.match(await configFaults(a), /postgresql\.conf line \d+ has an error.*cannot reload or start/);

  await b.pgCtl("stop");
  let isAcknowledged = false;
  const commit = a.insert(1).then(() => {
    isAcknowledged = true;
  });
  await a.hasWaitingCommit();
  assert.deepEqual([isAcknowledged, readFileSync(file, "utf8")], [false, before]);
  await a.must({ kind: "sync", sites: [] });
  await commit;
  const after = readFileSync(file, "utf8");
  assert.equal(after.replace(/^# disabled by Pointsman: |.*kept by Pointsman\n/gm, ""), `${before}\n`);
  assert.equal(after.match(/^# disabled/gm)?.length, typos.length);
  assert.equal(await a.sql("SHOW work_mem"), "7MB");
  assert.match(await configFaults(a), /^the agent has disabled a line of .*postgresql\.conf/);
  writeFileSync(file, after.replace(/^# disabled.*\n/gm, ""));
  assert.equal(await configFaults(a), "");

  await b.join(a);
  await a.must(STOP);
  configure(b, "include 'tunning.conf'\n");
  await b.lead();
  await b.insert(1);
});

alone("a disabled line keeps its running value, also if an earlier line has that setting", async ({ a }) => {
  const file = `${a.data}/postgresql.conf`;
  configure(a, "# first = 1\nwork_mem = 5MB\r\n Work_Mem = 7MB\r\ntemp_buffers = 9MB\n");
  await a.lead();
  await a.sql(RELOAD);
  await until("it has loaded", async () => (await a.sql("SHOW work_mem")) === "7MB");
  writeFileSync(
    file,
    readFileSync(file, "utf8").replace("# first =", "first = =").replace("= 7MB", "= 8 MB"),
  );
  await a.must({ kind: "sync", sites: [], awaitsStandby: true });
  assert.equal(await a.sql("SHOW work_mem"), "7MB");
  const kept = readFileSync(file, "utf8").match(/^\w+(?=.*kept by Pointsman)/gm);
  assert.deepEqual(kept, ["work_mem"], "the correct lines after a syntax error are not repeated");
});

alone("several typos are disabled in a file without a final newline", async ({ a }) => {
  const file = `${a.data}/postgresql.conf`;
  configure(a, "work_mem = 7MB\ntemp_buffers = 9MB\n");
  await a.lead();
  await a.sql(RELOAD);
  await until("it has loaded", async () => (await a.sql("SHOW work_mem")) === "7MB");
  const typos = ["work_mem = 8 MB", "temp_bufers = 8MB", "last ="];
  writeFileSync(file, readFileSync(file, "utf8").replace(/work_mem = 7MB.*/s, typos.join("\n")));
  const before = readFileSync(file, "utf8");
  await a.must({ kind: "sync", sites: [], awaitsStandby: true });
  const after = readFileSync(file, "utf8");
  assert.equal(after.replace(/^# disabled by Pointsman: |.*kept by Pointsman\n/gm, ""), `${before}\n`);
  assert.equal(await a.sql("SHOW work_mem", "SHOW temp_buffers"), "7MB\n9MB");
});

alone("files that cannot be checked do not pass", async ({ a }) => {
  await a.lead();
  await a.sql("ALTER VIEW pg_file_settings RENAME COLUMN error TO other");
  assert.match(
    await configFaults(a),
    /^the configuration files could not be checked: .*"error" does not exist/,
  );
  await a.pgCtl("stop");
  assert.equal(await configFaults(a), "");
  // A link to itself cannot be read, even by root. It might have had a disabled line.
  symlinkSync("loop.conf", `${a.data}/loop.conf`);
  configure(a, "include_if_exists 'loop.conf'\n");
  assert.match(await configFaults(a), /^the configuration files could not be checked: .*loop\.conf/);
});

alone("a file that keeps the server from reloading or starting is named in the failure", async ({ a }) => {
  await a.lead();
  configure(a, "shared_buffers = 32MB\n");
  assert.equal(await configFaults(a), "", "a setting that waits for a restart is no error");
  configure(a, "shared_buffers = 4G\n");
  assert.match(await configFaults(a), /^PostgreSQL would not start again .*"shared_buffers": "4G"/);
  assert.equal(await configFaults(a), await configFaults(a), "the text has no time or pid");

  // The server can read this directory, but only root can write there.
  const included = `${a.data}/../../included.conf`;
  writeFileSync(included, "misspelt = on\n", { mode: 0o644 });
  configure(a, `include '${included}'\n`);
  const sync = await a.attempt({ kind: "sync", sites: [], awaitsStandby: true });
  assert.match(sync.message, /^PostgreSQL cannot reload, because .*included\.conf line 1 has an error/);
  await a.must(STOP);
  const start = await a.attempt({ kind: "start" });
  assert.match(start.message, /^PostgreSQL did not start: .*"misspelt".* line 1 FATAL: .*contains errors/);
});

paired("a planned move without pg_waldump names the package, and stops nothing", async ({ a, b }) => {
  await wrap(a, "pg_waldump", "exit 1");
  rmSync(`${a.data}-bin/pg_waldump`);
  const { message } = await a.attempt({ kind: "drain", to: b.id });
  assert.match(message, /^pg_waldump was not found.*postgresql-contrib/);
  await a.insert(1);
});
