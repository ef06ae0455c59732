/** Servers that differ in what replication does not carry, and settings that somebody else changes. */
import assert from "node:assert/strict";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { test } from "node:test";
import { openDatabase } from "../../../src/kinds/databases/drivers.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { BIN, startNodes } from "./patroni.fixture.js";
import { BINS, exec, type Site, skipWithoutServer } from "./postgresql.fixture.js";
import { alone, faultsOf, paired, RELOAD } from "./postgresql-plays.fixture.js";

type Host = Pick<Site, "database" | "must">;

/** Runs the jobs that readings ask for, until the line of one matches. */
async function upkeep(host: Host, line = /./): Promise<void> {
  await until(
    `upkeep says ${line}`,
    async () => (await host.database.read()).needsUpkeep && line.test(await host.must({ kind: "upkeep" })),
    { everyMs: 200 },
  );
}

async function cautionsOf(
  { database }: Pick<Host, "database">,
  wanted = "database_caution",
): Promise<string> {
  const faults = await database.check(false);
  return faults.flatMap(({ code, message }) => (code === wanted ? message : [])).join("\n");
}

const missingAt = (host: Pick<Host, "database">): Promise<string> => cautionsOf(host, "login_missing");

/** Waits until readings alone have replaced the primary's profile, as they must while the group only observes. */
async function profileChanges(site: Site): Promise<void> {
  const read = (): string => readFileSync(`${site.data}/pgsql_tmp.profile`, "utf8");
  const before = read();
  await site.reopen();
  await until("the profile changes", () => site.database.read().then(() => read() !== before));
}

paired("a standby names other access rules and settings, but no password", async ({ a, b }) => {
  const cautions = async (): Promise<string> => {
    await (existsSync(`${a.data}/pgsql_tmp.profile`) ? profileChanges(a) : upkeep(a));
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
  appendFileSync(atB, lines.join(""));
  appendFileSync(atA, lines.reverse().join(""));
  assert.match(await cautions(), /another order at a/);
  assert.equal(await missingAt(b), "");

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
    "pg_hba.conf has an invalid line at a",
    "`staff ann app` is only here",
    "statement_timeout is 0 here and 1h at a",
    "session_preload_libraries is empty here and plpgsql at a",
    "app.key",
  ])
    assert.ok(found.includes(words), `${words} is not in:\n${found}`);
  assert.match(await missingAt(b), /^only site a admits `host crm app all radius \.\.\.`/);
  assert.doesNotMatch(found, /radius|work_mem/);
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

paired(
  "a login that only the primary admits is a fault, also while the standby is stopped",
  async ({ a, b }) => {
    const rule = 'host postgres "An App",ann 127.0.0.1/32 trust';
    const hasIncludes = a.config.bin !== BINS[15];
    mkdirSync(`${a.data}/hba.d`);
    writeFileSync(`${a.data}/hba.d/apps`, '"An App" # the shop\nann\n');
    const written = `host postgres \\\n @${a.data}/hba.d/apps 127.0.0.1/32 trust\n`;
    writeFileSync(`${a.data}/hba.d/shop.conf`, written);
    appendFileSync(
      `${a.data}/pg_hba.conf`,
      hasIncludes ? "include_dir hba.d\ninclude_if_exists none\n" : written,
    );
    await a.sql('CREATE USER "An App"');
    await a.reopen();
    await upkeep(a);
    const fault = `only site a admits \`${rule}\`: admit it in pg_hba.conf`;
    assert.ok((await missingAt(b)).startsWith(fault));
    assert.equal(await cautionsOf(b), "");
    await b.pgCtl("stop");
    assert.ok((await missingAt(b)).startsWith(fault));

    const place = { group: "shop", site: b.id, stateDir: `${b.data}.state`, addresses: [], hasLease: "true" };
    const accepting = { database: openDatabase(b.config, { ...place, intended: [rule] }) };
    assert.equal(await missingAt(accepting), "");
    assert.match(await cautionsOf(accepting), /^as intended, only site a admits/);
    await accepting.database.close();

    appendFileSync(`${b.data}/pg_hba.conf`, `${rule}\n`);
    assert.equal(await missingAt(b), "");
    await b.pgCtl("start");
    assert.equal((await missingAt(b)) + (await cautionsOf(b)), "");
    const login = `host=127.0.0.1 port=${b.port} dbname=postgres user='An App'`;
    await until("it logs in", () => exec(`${b.config.bin}/psql`, "-XAtw", login, "-c", "SELECT 1"));

    // The profile of an older agent has only the lines of the views.
    const { settings, rules, maps } = JSON.parse(readFileSync(`${a.data}/pgsql_tmp.profile`, "utf8"));
    const older = { settings, maps, rules: [...rules, "host crm app 10.0.0.0 255.0.0.0 md5"] };
    writeFileSync(`${a.data}/pgsql_tmp.profile`, JSON.stringify(older));
    assert.match(await missingAt(b), /^only site a admits `host crm app 10.0.0.0 255.0.0.0 md5`:/);

    appendFileSync(`${b.data}/pg_hba.conf`, "hots all all all md5\n");
    assert.match(await missingAt(b), /pg_hba.conf has an invalid line, so this server cannot load it/);
  },
);

alone(
  "the profile has no password that a missing quotation mark has put into another option",
  async ({ a }) => {
    await a.lead();
    const rule = 'host crm all all ldap ldapserver=127.0.0.1 ldapbasedn="dc=crm ldapbindpasswd=sesame';
    appendFileSync(`${a.data}/pg_hba.conf`, `${rule}\r\n`);
    await a.reopen();
    await upkeep(a);
    const profile = readFileSync(`${a.data}/pgsql_tmp.profile`, "utf8");
    assert.match(profile, /"host crm all all ldap".*"host crm all all ldap \.\.\."/);
    assert.doesNotMatch(profile, /sesame/);
  },
);

alone("the check names RHEL's package for pg_waldump", async ({ a }) => {
  const bin = `${a.data}-bin`;
  mkdirSync(bin);
  for (const name of readdirSync(`${a.config.bin}`).filter((one) => one !== "pg_waldump"))
    symlinkSync(`${a.config.bin}/${name}`, `${bin}/${name}`);
  await a.reopen({ bin });
  assert.match(await faultsOf(a), /pg_waldump was not found.*postgresql-contrib/);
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

alone("a primary reports a profile that it cannot bring up to date", async ({ a }) => {
  await a.lead();
  await upkeep(a);
  const draft = `${a.data}/pgsql_tmp.pgsql_tmp.profile`;
  mkdirSync(draft);
  await a.sql("ALTER SYSTEM SET lock_timeout = '9s'", RELOAD);
  const isReported = async (): Promise<boolean> => {
    await a.database.read();
    return /could not be saved, so a standby .*pgsql_tmp\.profile/.test(await cautionsOf(a));
  };
  await a.reopen();
  await until("the failure is reported", isReported);
  rmSync(draft, { recursive: true });
  await until("the next try succeeds", async () => !(await isReported()), { everyMs: 1000 });
  assert.match(readFileSync(`${a.data}/pgsql_tmp.profile`, "utf8"), /"lock_timeout":"9s"/);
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
  assert.equal(await missingAt(b), "");
  appendFileSync(await a.sql("SHOW hba_file"), "host crm app all md5\n");
  await until("the login is missing", () => a.database.read().then(() => missingAt(b).then(Boolean)), {
    everyMs: 2000,
  });
  assert.match(await missingAt(b), /`host crm app all md5`.*Patroni's pg_hba/);
});
