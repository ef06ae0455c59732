/** Servers that differ in what replication does not carry, and settings that somebody else changes. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { BIN, startNodes } from "./patroni.fixture.js";
import { BINS, type Site, skipWithoutServer } from "./postgresql.fixture.js";
import { paired, RELOAD } from "./postgresql-plays.fixture.js";

type Host = Pick<Site, "database" | "must">;

/** Runs the jobs that readings ask for, until the line of one matches. */
async function upkeep(host: Host, line = /./): Promise<void> {
  await until(
    `upkeep says ${line}`,
    async () => (await host.database.read()).needsUpkeep && line.test(await host.must({ kind: "upkeep" })),
    { everyMs: 200 },
  );
}

async function cautionsOf({ database }: Host): Promise<string> {
  const faults = await database.check(false);
  return faults.flatMap(({ code, message }) => (code === "database_caution" ? message : [])).join("\n");
}

paired("a standby names other access rules and settings, but no password", async ({ a, b }) => {
  const cautions = async (): Promise<string> => {
    await a.reopen();
    await upkeep(a);
    assert.doesNotMatch(readFileSync(`${a.data}/pgsql_tmp.profile`, "utf8"), /sesame/);
    return cautionsOf(b);
  };
  // As on Debian, the replication role cannot read this file.
  const [atA, atB] = [`${a.data}.hba`, `${b.data}/pg_hba.conf`];
  renameSync(`${a.data}/pg_hba.conf`, atA);
  await a.sql(`ALTER SYSTEM SET hba_file = '${atA}'`, "ALTER SYSTEM SET work_mem = '9MB'");
  await a.pgCtl("restart");
  await a.lead();
  for (const [at, file] of [atA, atB].entries())
    appendFileSync(
      file,
      `host replication all 127.0.1.${at}/32 md5\nhost postgres pointsman 127.0.1.${at}/32 md5\n`,
    );
  assert.equal(await cautions(), "");

  const lines = ["host shop all 127.0.2.0/24 md5\n", "host shop all all reject\n"];
  appendFileSync(atA, lines.join(""));
  appendFileSync(atB, lines.reverse().join(""));
  assert.match(await cautions(), /another order at a/);

  appendFileSync(
    atA,
    "host crm app all radius radiusservers=127.0.0.1 radiussecrets=sesame\nhost all all all md5 sesame\n",
  );
  appendFileSync(`${b.data}/pg_ident.conf`, "staff ann app\n");
  appendFileSync(
    `${a.data}/postgresql.conf`,
    "app.key = sesame\nstatement_timeout = 1h\nsession_preload_libraries = plpgsql\n",
  );
  await a.sql(RELOAD);
  const found = await cautions();
  for (const words of [
    "`host crm app all radius` is only at a",
    "`an invalid line` is only at a",
    "`staff ann app` is only here",
    "statement_timeout is 0 here and 1h at a",
    "session_preload_libraries is empty here and plpgsql at a",
    "app.key",
  ])
    assert.ok(found.includes(words), `${words} is not in:\n${found}`);
  assert.equal(await cautionsOf(a), "");

  const profile = JSON.parse(readFileSync(`${a.data}/pgsql_tmp.profile`, "utf8"));
  profile.settings = {
    pg_available_extensions: `${profile.settings.pg_available_extensions},postgis 3.5`,
    "the collation version of ICU": "1",
  };
  writeFileSync(`${a.data}/pgsql_tmp.profile`, JSON.stringify(profile));
  assert.match(
    await cautionsOf(b),
    /postgis 3.5 only at a; the collation version of ICU is [\d.]+ here and 1/,
  );
});

paired("a profile that cannot be read does not pass for an equal one", async ({ a, b }) => {
  await upkeep(a);
  assert.equal(await cautionsOf(b), "");
  await a.sql("REVOKE EXECUTE ON FUNCTION pg_stat_file(text, boolean) FROM pointsman");
  assert.match(await cautionsOf(b), /could not be compared between the sites: .*permission denied/);
  await a.sql("ALTER ROLE pointsman PASSWORD 'other'");
  assert.match(await cautionsOf(b), /could not be compared between the sites: .*password/);
  // The readings report a server that is down.
  await a.pgCtl("stop");
  assert.equal(await cautionsOf(b), "");
});

paired("settings and standby.signal are put back before a reload or a start needs them", async ({ a, b }) => {
  await a.must({ kind: "sync", sites: [b.id] });
  await a.sql("ALTER SYSTEM RESET ALL");
  appendFileSync(`${a.data}/postgresql.conf`, "restore_command = 'false'\n");
  writeFileSync(`${b.data}/postgresql.auto.conf`, `port = ${b.port}\nprimary_slot_name = 'other'\n`);
  for (const { data } of [a, b]) rmSync(`${data}/standby.signal`);
  await upkeep(a, /synchronous_standby_names was put back; standby.signal/);
  await upkeep(b, /primary_conninfo was put back; primary_slot_name/);
  await b.pgCtl("restart");
  await until("it follows", async () => (await b.database.read()).following === a.id);
  await a.pgCtl("restart");
  assert.match(
    await a.sql("SELECT pg_is_in_recovery()", "SHOW synchronous_standby_names", "SHOW restore_command"),
    /^t\n.*pointsman_b.*\n: pointsman_main/,
  );
});

paired("a reset that has been loaded shows in the readings, and their jobs undo it", async ({ a, b }) => {
  await a.must({ kind: "sync", sites: [b.id] });
  for (const site of [a, b]) await site.sql("ALTER SYSTEM RESET ALL", RELOAD);
  await until("commits wait for nobody", async () => (await a.database.read()).waitsFor?.length === 0);
  await until("it follows nobody", async () => (await b.database.read()).following === undefined);
  await b.join(a);
  await a.must({ kind: "sync", sites: [b.id] });
  assert.deepEqual((await a.database.read()).waitsFor, [b.id]);
});

const skip = skipWithoutServer(BINS[15]) || skipWithout(`${BIN}/patroni`) || skipWithout("etcd");

test("a member of Patroni's standby cluster names only what really differs", { skip }, async (t) => {
  const { a, b } = await startNodes(t, ["a", "b"]);
  await a.lead();
  await b.join(a);
  await upkeep(a);
  assert.doesNotMatch(await cautionsOf(b), /a move|compared/);
  await b.sql("ALTER SYSTEM SET TimeZone = 'Asia/Tokyo'", RELOAD);
  assert.match(await cautionsOf(b), /TimeZone is Asia\/Tokyo here/);
});
