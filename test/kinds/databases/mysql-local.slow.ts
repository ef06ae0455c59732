/** What replication does not carry, and settings that somebody else changes, against real servers. */
import assert from "node:assert/strict";
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import mysql from "mysql2/promise";
import { DATABASE_SLOW_QUERY_MS_MAX } from "../../../src/io/limits/databases.js";
import { runningLoginFaults } from "../../../src/kinds/databases/mysql/logins.js";
import { MARIADB } from "../../../src/kinds/databases/mysql/mariadb.js";
import { MYSQL } from "../../../src/kinds/databases/mysql/mysql.js";
import { Server } from "../../../src/kinds/databases/mysql/server.js";
import { Session } from "../../../src/kinds/databases/mysql/session.js";
import { exec } from "../../e2e/harness/data/mysql-instance.js";
import { makeCertificates } from "../../support/database-certificates.js";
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

async function missingLogins(site: Site): Promise<string> {
  const faults = await site.database.check(false);
  for (const { message } of faults) assert.doesNotMatch(message, /[0-9a-f]{16}|sesame|be compared with/i);
  const missing = faults.filter(({ code }) => code === "login_missing");
  for (const { message, blocks } of missing) assert.ok(!blocks && message.length <= 400, message);
  return missing.map(({ message }) => message).join("\n");
}

/** Whether an application can log in over the network, and read its table. */
async function admits({ host, port }: Site, user: string, hasTls = false): Promise<boolean> {
  const login = {
    host,
    port,
    user,
    password: "sesame",
    allowPublicKeyRetrieval: true,
    ...(hasTls && { ssl: { rejectUnauthorized: false } }),
  };
  try {
    const connection = await mysql.createConnection(login);
    await connection.query("SELECT * FROM shop.numbers").finally(() => connection.destroy());
    return true;
  } catch (error) {
    assert.match(`${(error as NodeJS.ErrnoException).code}`, /^(ER_|HANDSHAKE_NO_SSL_SUPPORT)/, `${error}`);
    return false;
  }
}

function createUser(name: string, identified = "BY 'sesame'"): string {
  return `CREATE USER IF NOT EXISTS ${name} IDENTIFIED ${identified}; GRANT SELECT ON shop.* TO ${name}`;
}

paired(
  "an account that replication has missed is a missing login, until it is repeated",
  async ({ a, b }) => {
    const isNamed = async (why: RegExp, repair: string): Promise<void> => {
      assert.match(await missingLogins(b), why);
      assert.deepEqual([await admits(a, "web"), await admits(b, "web")], [true, false], `${why}`);
      await a.sql(repair);
      // The replica may not have the repair yet.
      assert.equal(await missingLogins(b), "");
      await b.equals(a);
      assert.ok(await admits(b, "web"), repair);
    };
    await a.sql(`SET sql_log_bin = 0; ${createUser("web")}`);
    b.intended = ["web@%"];
    await b.reopen();
    assert.equal(await cautions(b), "as intended, only site a admits `web@%`");
    b.intended = [];
    await b.reopen();
    await isNamed(/^only site a admits `web@%`: repeat/, createUser("web"));
    assert.equal(await a.faults(), "");

    await b.secretly("ALTER USER web ACCOUNT LOCK");
    await isNamed(/`web@%` \(it is locked/, "ALTER USER web ACCOUNT UNLOCK");
    await b.secretly("ALTER USER web REQUIRE SSL");
    await isNamed(/requires TLS here/, "ALTER USER web REQUIRE NONE");
    await b.secretly("REVOKE SELECT ON shop.* FROM web");
    await isNamed(/lacks SELECT on shop\.\* here/, "GRANT SELECT ON shop.* TO web");
    await b.secretly("ALTER USER web IDENTIFIED BY 'other'");
    const setAgain = "ALTER USER web IDENTIFIED BY 'sesame'";
    if (a.isMysql) {
      assert.match(await cautions(b), /passwords of web@% cannot be compared/);
      await a.sql(setAgain);
    } else await isNamed(/another password here/, setAgain);
    await a.sql("CREATE ROLE clerk; SET sql_log_bin = 0; GRANT clerk TO web");
    assert.match(await missingLogins(b), /lacks the role clerk here/);

    // Neither wider rights, nor an account that nobody can use, nor one that is on its way are missing.
    await b.secretly("REVOKE SELECT ON shop.* FROM web; GRANT SELECT ON *.* TO web; GRANT clerk TO web");
    await a.sql("SET sql_log_bin = 0; CREATE USER former ACCOUNT LOCK");
    await b.delay(2);
    await a.sql(createUser("late"));
    assert.equal(await cautions(b), "");
    await a.kill();
    await b.lead();
    assert.deepEqual([await admits(b, "web"), await admits(b, "late")], [true, true]);
  },
);

alone("an account for the standby's own host name is not missing there", async ({ a }, t) => {
  await a.sql(`${createUser("web@db1")}; ${createUser("web@db2")}`);
  const place = { group: "shop", site: a.id, stateDir: a.file("../state"), addresses: [], hasLease: "true" };
  const server = new Server(a.isMysql ? MYSQL : MARIADB, a.config, place);
  // All servers of a test have one host name.
  const sessionAt = (host: string): Session => {
    const session = server.session();
    const run = session.run.bind(session);
    session.run = (sql, ...rest) => run(sql.replaceAll("@@hostname", `'${host}'`), ...rest);
    t.after(() => session.end());
    return session;
  };
  const signal = AbortSignal.timeout(45_000);
  assert.deepEqual(await runningLoginFaults(server, sessionAt("db2"), a.id, sessionAt("db1"), signal), []);
});

alone("a server that does not start is reported with the errors of that start", async ({ a }) => {
  await a.kill();
  const original = readFileSync(a.keys.config, "utf8");
  for (const [name, text] of [
    ["first_typo", original],
    ["second_typo", original],
    ["third_typo", original.replace(/^log_error=.*\n/m, "")],
  ]) {
    writeFileSync(a.keys.config, `${text}${name}=1\n`);
    await a.reopen();
    await a.refuses({ kind: "start" }, new RegExp(`does not start: [^']*unknown variable '${name}=1'`));
  }
});

paired("options that refuse a login are named, also while the standby is stopped", async ({ a, b }) => {
  const top = a.file("../../tls");
  makeCertificates(top, { server: `IP:${a.host}` }, "mysql");
  const isMysql8 = `${await a.sql("SELECT @@version")}`.startsWith("8.");
  const ofMysql = isMysql8
    ? ["mysql_native_password", "mysql_native_password=ON"]
    : ["auth_socket", "plugin_load_add=auth_socket.so"];
  const [plugin, loaded] = a.isMysql ? ofMysql : ["ed25519", "plugin_load_add=auth_ed25519"];
  const open = `skip_name_resolve=OFF\nmax_connect_errors=4294967295\n${loaded}
    ssl_cert=${top}/server.crt\nssl_key=${top}/server.key\n`;
  const original = readFileSync(b.keys.config, "utf8");
  const configure = async (lines: string): Promise<void> => {
    await b.kill();
    writeFileSync(b.keys.config, original + lines);
    await b.reopen();
  };
  await a.kill();
  appendFileSync(a.keys.config, open);
  await a.lead();
  await configure(open);
  assert.equal(await missingLogins(b), "");
  await b.join(a);
  const identified = a.isMysql ? `WITH ${plugin} BY 'sesame'` : `VIA ${plugin} USING PASSWORD('sesame')`;
  await a.sql(`${createUser("web")}; ${createUser("plugged", identified)}; CREATE USER named@'web.example'`);
  await b.equals(a);
  assert.equal(await missingLogins(b), "");
  assert.deepEqual([await admits(b, "web"), await admits(b, "web", true)], [true, true]);

  const isNamed = async (lines: string, why: RegExp): Promise<void> => {
    await configure(lines);
    assert.match(await missingLogins(b), why);
    await b.start();
    assert.match(await missingLogins(b), why);
  };
  await isNamed(`${open}require_secure_transport=ON\n`, /admits `logins without TLS` \([^)]*\): /);
  assert.deepEqual([await admits(a, "web"), await admits(b, "web")], [true, false]);
  await isNamed(
    a.isMysql ? "tls_version=\n" : "skip_ssl\n",
    /`logins with TLS`.*`named@web.example` \(skip_name_resolve.*`plugged@%` \(the plugin \w+ is not loaded/,
  );
  assert.deepEqual([await admits(a, "web", true), await admits(b, "web", true)], [true, false]);
  // The client library has only this one of the plugins.
  if (isMysql8) assert.deepEqual([await admits(a, "plugged"), await admits(b, "plugged")], [true, false]);
});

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
    GLOBAL init_connect = "SET @key = 'sesame'"; INSTALL PLUGIN ${plugin}`);
  const found = await cautions(b);
  assert.match(found, /ANSI_QUOTES only at a; time_zone is \S+ here and \+02:00 at a; init_connect differs/);
  assert.match(found, /lacks plugins of site a \((auth_socket|ed25519)\)/);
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
