/** What replication does not carry, and settings that somebody else changes, against real servers. */
import assert from "node:assert/strict";
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { DATABASE_SLOW_QUERY_MS_MAX } from "../../../src/io/limits/databases.js";
import { Session } from "../../../src/kinds/databases/mysql/session.js";
import { exec } from "../../e2e/harness/data/mysql-instance.js";
import { until } from "../../support/until.js";
import { alone, paired, type Site } from "./mysql.fixture.js";

const EVENTS = `SELECT CONCAT_WS(' ', event_name, status, definer, sql_mode, time_zone, starts, on_completion,
  character_set_client, collation_connection, event_comment) FROM information_schema.events ORDER BY 1`;
const INSERT = "DO INSERT INTO shop.runs VALUES (@@server_id)";

async function cautions(site: Site): Promise<string> {
  const faults = await site.database.check(false);
  assert.deepEqual(
    faults.filter(({ code }) => code !== "database_caution"),
    [],
  );
  return faults.map(({ message }) => message).join("\n");
}

paired("events move with the primary", async ({ a, b }) => {
  for (const site of [a, b]) appendFileSync(site.keys.config, "event_scheduler = ON\n");
  const create = (name: string, rest: string): string =>
    `CREATE DEFINER = app EVENT shop.${name} ON SCHEDULE ${rest}`;
  await a.sql(`SET GLOBAL event_scheduler = ON; CREATE TABLE shop.runs (server int); SET time_zone = '+03:00';
    ${create("`it's ``fällig```", `EVERY 1 SECOND ON COMPLETION PRESERVE COMMENT 'mine' ${INSERT}`)};
    ${create("retired", `EVERY 1 SECOND DISABLE ${INSERT}`)}; ${create("withdrawn", `EVERY 1 DAY ${INSERT}`)};
    SET NAMES latin1; ${create("legacy", `AT NOW() + INTERVAL 1 DAY ${INSERT}`)}`);
  await until("the replica has them", async () => (await b.sql(EVENTS)).length === 4);
  if (a.isMysql) {
    await a.sql("REVOKE EVENT ON *.* FROM pointsman@'%'");
    assert.match(await cautions(b), /fällig.*would stop.*GRANT EVENT/);
    await a.sql("GRANT EVENT ON *.* TO pointsman@'%'");
  }
  assert.match(await b.upkeep(), /which events/);
  assert.equal(await cautions(b), "");

  // The agent at b has not recorded this change.
  await sleep(1000);
  await a.sql("ALTER DEFINER = app EVENT shop.withdrawn DISABLE");
  const before = await a.sql(EVENTS);
  await a.must({ kind: "drain", to: b.id });
  await b.lead();
  assert.doesNotMatch(await b.upkeep(), /withdrawn/);
  assert.match(await b.upkeep(), /withdrawn is disabled/);
  assert.deepEqual(await b.sql(EVENTS), before);
  const runsAt = async ({ port }: Site, site: Site): Promise<number> =>
    Number(await site.sql(`SELECT COUNT(*) FROM shop.runs WHERE server = ${port}`));
  await until("it runs at b", async () => (await runsAt(b, b)) > 0);
  assert.match(await a.join(b), /follows site b$/);

  await a.upkeep();
  await b.kill();
  await a.reopen();
  const earlier = await runsAt(a, a);
  await a.lead();
  await a.upkeep();
  assert.deepEqual(await a.sql(EVENTS), before);
  await until("it runs at a", async () => (await runsAt(a, a)) > earlier);
  assert.equal(await a.faults(), "");
});

paired("a one-time event that came with a copy does not run again", async ({ a, b }) => {
  appendFileSync(b.keys.config, "event_scheduler = ON\n");
  await a.sql("CREATE TABLE shop.runs (server int)");
  await b.equals(a);
  const create = "CREATE DEFINER = app EVENT shop.once ON SCHEDULE AT NOW() + INTERVAL 3 SECOND";
  await b.secretly(`${create} ON COMPLETION PRESERVE ${INSERT}`);
  await sleep(4000);
  await b.lead();
  await sleep(2000);
  assert.deepEqual(await b.sql("SELECT * FROM shop.runs"), []);
  assert.deepEqual(await b.sql("SELECT @@event_scheduler"), ["ON"]);
  assert.match(await b.faults(), /did not move.*shop.once/);
  await b.sql("SET GLOBAL event_scheduler = OFF");
  assert.match(await b.faults(), /runs no events/);
});

alone("the server has a time limit of its own for the agent's queries", async ({ a }, t) => {
  const login = { address: { path: a.file("../s") }, user: "root", password: "" };
  const session = new Session("the server", async () => login);
  t.after(() => session.end());
  const [limit] = await session.column(
    `SELECT ${a.isMysql ? "@@max_execution_time" : "1000 * @@max_statement_time"}`,
  );
  assert.equal(Number(limit), DATABASE_SLOW_QUERY_MS_MAX);
});

alone("an unknown account is denied, whichever plugin the server pretends that it has", async ({ a }) => {
  for (let number = 0; number < 30; number++) {
    const login = { address: { path: a.file("../s") }, user: `nobody${number}`, password: "x" };
    const session = new Session("the server", async () => login);
    await assert.rejects(session.run("DO 0"), { code: /^ER_ACCESS_DENIED/, message: /nobody\d+/ });
    session.end();
  }
});

paired("differences and changed settings are repaired or named", async ({ a, b }) => {
  assert.deepEqual([await a.faults(), await b.faults()], ["", ""]);
  const plugin = a.isMysql ? "auth_socket SONAME 'auth_socket.so'" : "ed25519 SONAME 'auth_ed25519'";
  await a.sql(`SET GLOBAL sql_mode = CONCAT(@@global.sql_mode, ',ANSI_QUOTES'), GLOBAL time_zone = '+02:00',
    GLOBAL init_connect = "SET @key = 'sesame'"; INSTALL PLUGIN ${plugin};
    SET sql_log_bin = 0; CREATE USER early IDENTIFIED BY 'sesame'`);
  const found = await cautions(b);
  assert.match(found, /ANSI_QUOTES only at a; time_zone is \S+ here and \+02:00 at a; init_connect differs/);
  assert.match(
    found,
    /lacks plugins of site a \((auth_socket|ed25519)\).*\n.*lacks accounts of site a \(early@%\)/,
  );
  assert.doesNotMatch(found, /sesame/);

  const [name, wrong, right] = b.isMysql ? ["super_read_only", "OFF", "1"] : ["event_scheduler", "ON", "OFF"];
  await b.sql(`SET GLOBAL ${name} = ${wrong}`);
  await b.upkeep();
  assert.deepEqual(await b.sql(`SELECT @@${name}`), [right]);

  const filter = b.isMysql
    ? "CHANGE REPLICATION FILTER REPLICATE_IGNORE_DB = (x)"
    : "SET GLOBAL replicate_ignore_db = 'x'";
  await b.sql(`STOP REPLICA; ${filter}; START REPLICA`);
  writeFileSync(b.keys.config, readFileSync(b.keys.config, "utf8").replace(/^gtid_.*/m, ""));
  assert.match(await cautions(b), /in a restart: add `gtid_\w+ = ON` to.*\n.*Replicate_Ignore_DB/);

  const prefix = `rpl_semi_sync_${b.isMysql ? "source" : "master"}`;
  if (b.isMysql) await b.secretly(`INSTALL PLUGIN ${prefix} SONAME 'semisync_source.so'`);
  await b.sql(`SET GLOBAL ${prefix}_timeout = 600000, GLOBAL ${prefix}_enabled = ON`);
  const [, remedy] = /wait up to 600 s.*?`(.*?)`/.exec(await cautions(b)) ?? assert.fail("no caution");
  await b.sql(`SET GLOBAL ${remedy}`);
  assert.doesNotMatch(await cautions(b), /semi-sync/);
  await a.kill();
  await b.lead();
  await b.must({ kind: "verify" });
});

alone("with readOnlyFile, only a managed server starts read-only", async ({ a }) => {
  const readOnlyFile = `${a.keys.config}.pointsman`;
  const own = readFileSync(a.keys.config, "utf8").replace(/^(super_)?read_only=ON$/m, "");
  writeFileSync(a.keys.config, `${own}!include ${readOnlyFile}\n`);
  a.config = { ...a.config, readOnlyFile };
  await a.reopen();
  const startsWritable = async (): Promise<boolean> => {
    await a.kill();
    await a.start();
    return a.isWritable();
  };
  await a.reads(({ role }) => role === "primary");
  assert.doesNotMatch(await a.faults(), /start writable/);
  assert.equal(await startsWritable(), true);

  // The lease ends before the first job has run.
  await exec(a.database.stopCommand);
  assert.equal(await startsWritable(), false);
  await a.lead();
  rmSync(readOnlyFile);
  assert.match(await a.upkeep(), /starts read-only again/);
  assert.equal(await startsWritable(), false);

  await a.lead();
  assert.match(await a.must({ kind: "release" }), /starts writable/);
  assert.equal(await startsWritable(), true);
});

paired("an empty marker file is named, and its remedies work", async ({ a, b }) => {
  for (const site of [a, b]) {
    writeFileSync(site.file(".pointsman"), "");
    await site.reopen();
    await site.reads(({ problem }) =>
      /\.pointsman is damaged: on the primary, delete it/.test(problem ?? ""),
    );
  }
  rmSync(a.file(".pointsman"));
  await a.lead();
  await a.insert(1);
  await b.kill();
  for (const name of readdirSync(b.file("."))) rmSync(b.file(name), { recursive: true });
  await b.join(a);
  await b.equals(a);
});
