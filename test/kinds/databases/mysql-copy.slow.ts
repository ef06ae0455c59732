/** A copy has exactly what its source has, and ends if it makes no progress. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { appendFileSync, existsSync, mkdirSync } from "node:fs";
import mysql from "mysql2/promise";
import { COPY_STALL_MS_MAX } from "../../../src/io/limits/databases.js";
import { READ_ROWS } from "../../../src/kinds/databases/mysql/mariadb-rows.js";
import { until } from "../../support/until.js";
import { alone, paired, rejoinJob, type Site } from "./mysql.fixture.js";

const BYTES = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)).toString("hex");
const ODD = mysql.escapeId("ö'\"`\\n\t\n$(x) //;&");
/** Two values of each type. */
const VALUES: Record<string, readonly [string, string]> = {
  float: ["52.520008", "-3.402823466e38"],
  "float(12, 4)": ["1234567.8912", "0.0001"],
  double: ["0.1e0 + 0.2e0", "5e-324"],
  "decimal(40, 20)": ["12345678901234567890.12345678901234567891", "0"],
  "bigint unsigned": ["~0", "0"],
  "bit(64)": ["~0", "39"],
  "bit(3)": ["5", "0"],
  "char(4) CHARSET cp932": ["x'8790'", "x'955C'"],
  "text CHARSET cp1250": [`x'${BYTES}'`, "'NULL'"],
  "char(4) CHARSET utf16": ["'ß'''", "''"],
  "varchar(20) CHARSET utf8mb4": ["'🚂\\r\\n '", "',?\\tNULL\\t?'"],
  blob: [`x'${BYTES}'`, "x'E25C'"],
  "enum('2', '1', 'ä') CHARSET latin1": ["'1'", "'invalid'"],
  [`set(${Array.from({ length: 64 }, (_, at) => `'m${at}'`)})`]: ["'m0,m63'", "''"],
  uuid: ["UUID()", "UUID()"],
  inet6: ["'2001:db8::1:2:34'", "'::'"],
  point: ["POINT(0.1, 2)", "ST_GeomFromText('POINT(1 1)', 4326)"],
  json: ["'[\"é\"]'", "'null'"],
  date: ["'0000-00-00'", "'2020-02-31'"],
  "timestamp(6) NULL": ["NOW(6)", "0"],
  "time(3)": ["'-838:59:59.5'", "0"],
  "float zerofill": ["1.1754944e-38", "0.1"],
  year: ["0", "2000"],
};

async function assertSame(one: Site, other: Site, query: string): Promise<void> {
  const rows = await one.sql(query);
  assert.notDeepEqual(rows, []);
  assert.deepEqual(await other.sql(query), rows, query);
}

alone(
  "a copy alters no value, while the source takes writes",
  async ({ a, b }) => {
    await a.lead();
    const types = Object.keys(VALUES);
    const rows = [0, 1, 2].map((at) => `(${Object.values(VALUES).map((pair) => pair[at] ?? "NULL")})`);
    const engines = ["InnoDB", "MyISAM", "Aria"];
    await a.sql("CREATE TABLE shop.memory ENGINE = MEMORY SELECT 7 n");
    for (const engine of engines)
      await a.sql(`SET sql_mode = 'ALLOW_INVALID_DATES'; CREATE TABLE shop.${engine} (${types.map((type, at) => `c${at} ${type}`)}) ENGINE = ${engine};
      INSERT INTO shop.${engine} VALUES ${rows}`);
    await a.sql("CREATE TABLE shop.large (b longblob) ENGINE = MyISAM SELECT REPEAT(x'ff', 9e6) b");
    await a.sql(`SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'; CREATE DATABASE more; USE more;
    CREATE TABLE ${ODD} (${ODD} int); INSERT INTO ${ODD} VALUES (1);
    CREATE TABLE g (id serial, n int, v int AS (n + 1), s int AS (n + 2) STORED, i int INVISIBLE, d date NOT NULL);
    INSERT INTO g (id, n, i, d) VALUES (0, 1, 7, 0); CREATE TABLE G (other int) ENGINE = MyISAM WITH SYSTEM VERSIONING; INSERT INTO G VALUES (3);
    CREATE TRIGGER doubles BEFORE INSERT ON g FOR EACH ROW SET NEW.n = 2 * NEW.n; CREATE VIEW w AS SELECT n FROM g;
    CREATE TABLE h (n int PRIMARY KEY) WITH SYSTEM VERSIONING; INSERT INTO h VALUES (1); UPDATE h SET n = 2;
    CREATE TABLE p (n int, s timestamp(6) AS ROW START, e timestamp(6) AS ROW END, PERIOD FOR SYSTEM_TIME (s, e)) WITH SYSTEM VERSIONING;
    INSERT INTO p (n) VALUES (1); DELETE FROM p; CREATE SEQUENCE q; DO NEXTVAL(q);
    INSERT INTO shop.filling (text) VALUES (REPEAT('''x\\n', 3e6)); INSERT INTO shop.filling (text) SELECT UUID() FROM seq_1_to_50000`);
    for (const [at, status] of ["ENABLE", "DISABLE", "DISABLE ON SLAVE"].entries())
      await a.sql(`CREATE DEFINER = app EVENT shop.e${at} ON SCHEDULE EVERY 1 DAY ${status} DO DO 0`);
    await a.sql(
      "SET GLOBAL max_allowed_packet = 1048576, GLOBAL time_zone = '+05:00', GLOBAL sql_mode = 'ANSI_QUOTES', GLOBAL tx_isolation = 'READ-COMMITTED'",
    );
    let isCopying = true;
    const write = async (): Promise<void> => {
      while (isCopying) await a.insert(5);
    };
    await Promise.all([b.must(rejoinJob(a)).finally(() => (isCopying = false)), write()]);
    await a.sql("SET GLOBAL time_zone = DEFAULT");
    const exact = types.map(
      (type, at) => `QUOTE(${type.startsWith("float") ? `c${at} + 0e0` : `HEX(CONCAT(c${at}))`})`,
    );
    for (const [columns, table] of [
      ...engines.flatMap((engine) => exact.map((column) => [column, `shop.${engine}`])),
      ["n", "shop.memory"],
      [ODD, `more.${ODD}`],
      ["id, g.n, v, s, i, d, other, w.n", "more.g, more.G, more.w"],
      ["n, row_start, row_end", "more.h FOR SYSTEM_TIME ALL"],
      ["n, s, e", "more.p FOR SYSTEM_TIME ALL"],
      ["next_not_cached_value > 1", "more.q"],
      ["trigger_name, action_statement", "information_schema.triggers"],
      ["name, status", "mysql.event"],
    ])
      await assertSame(a, b, `SELECT CONCAT_WS(' ', ${columns}) FROM ${table} ORDER BY 1`);
    await b.equals(a);
  },
  ["mariadb"],
);

alone(
  "generated columns keep the values of the time zone that they were written in",
  async ({ a, b }) => {
    await a.lead();
    await a.sql("SET GLOBAL time_zone = '+05:00'; CREATE DATABASE more");
    appendFileSync(b.keys.config, "default_time_zone = +05:00\n");
    const zones = { utc: "+00:00", [ODD]: "+05:00", other: "-08:00" };
    for (const [table, zone] of Object.entries(zones))
      await a.sql(`SET time_zone = '${zone}'; CREATE TABLE more.${table} (at timestamp, ${ODD} int AS (HOUR(at)) STORED);
        INSERT INTO more.${table} (at) VALUES ('2020-01-01 02:00')`);
    await b.refuses(rejoinJob(a), /run ALTER TABLE `more`.`other` FORCE, ALGORITHM = COPY/);
    await a.sql("SET time_zone = DEFAULT; ALTER TABLE more.other FORCE, ALGORITHM = COPY");
    await b.join(a);
    for (const table of Object.keys(zones))
      await assertSame(a, b, `SELECT CONCAT(UNIX_TIMESTAMP(at), ' ', ${ODD}) FROM more.${table}`);
  },
  ["mariadb"],
);

alone("lost+found is no database", async ({ a, b }) => {
  for (const site of [a, b]) mkdirSync(site.file("lost+found"), { mode: 0o700 });
  await a.lead();
  await a.insert(3);
  assert.match(await b.join(a), /after a copy/);
  assert.deepEqual([await a.faults(), await b.faults()], ["", ""]);
  assert.ok(existsSync(b.file("lost+found")));
});

alone(
  "what cannot be copied is named beforehand, and never passes for a copy",
  async ({ a, b }) => {
    await a.lead();
    await a.sql(`CREATE TABLE shop.t (n int, s bigint unsigned AS ROW START, e bigint unsigned AS ROW END,
    PERIOD FOR SYSTEM_TIME (s, e)) WITH SYSTEM VERSIONING`);
    assert.match(await b.faults(), /shop.t is versioned by transaction/);
    await a.sql("DROP TABLE shop.t; CREATE TABLE sys.t (n int)");
    assert.match(await b.faults(), /sys.t would be left out/);
    await a.sql(
      "USE shop; DROP TABLE sys.t; CREATE TABLE hits (n int) ENGINE = MyISAM SELECT seq n FROM seq_1_to_20000",
    );
    assert.match(await a.faults(), /written meanwhile.*shop.hits/);
    let isCopying = true;
    const write = async (): Promise<void> => {
      while (isCopying) await a.sql("INSERT INTO shop.hits VALUES (1)");
    };
    await Promise.all([
      b.refuses(rejoinJob(a), /shop.hits has no snapshots/).finally(() => (isCopying = false)),
      write(),
    ]);
    await b.refuses({ kind: "start" }, /half rebuilt/);
  },
  ["mariadb"],
);

alone(
  "a slow copy keeps no MyISAM table locked",
  async ({ a }, t) => {
    await a.sql("USE shop; CREATE TABLE hits (n int) ENGINE = MyISAM SELECT seq n FROM seq_1_to_300000");
    const reader = spawn(`${a.keys.bin}/mariadb`, [
      "--no-defaults",
      "--quick",
      `--socket=${a.file("../s")}`,
      "mysql",
    ]);
    t.after(() => reader.kill("SIGKILL"));
    reader.stdin.end(READ_ROWS);
    const blocked =
      "SELECT 1 FROM information_schema.processlist WHERE db = 'mysql' AND state = 'Writing to net' AND time > 0";
    await until("the source waits for the reader", async () => (await a.sql(blocked)).length > 0);
    await a.sql("SET lock_wait_timeout = 5; UPDATE shop.hits SET n = 0 LIMIT 1");
  },
  ["mariadb"],
);

alone(
  "tables that are swapped during a copy do not pass",
  async ({ a, b }, t) => {
    await a.lead();
    await a.sql(`USE shop; CREATE TABLE live SELECT 1 n; CREATE TABLE next SELECT 2 n;
      CREATE TABLE first (n int) ENGINE = MyISAM SELECT seq n FROM seq_1_to_300000`);
    const reader = spawn(`${a.keys.bin}/mariadb`, [
      "--no-defaults",
      "--quick",
      `--socket=${a.file("../s")}`,
      "mysql",
    ]);
    t.after(() => reader.kill("SIGKILL"));
    reader.stdin.end(READ_ROWS);
    const blocked =
      "SELECT 1 FROM information_schema.processlist WHERE state = 'Writing to net' AND time > 0";
    await until("the source waits for the reader", async () => (await a.sql(blocked)).length > 0);
    await a.sql("USE shop; RENAME TABLE live TO old, next TO live, old TO next");
    reader.stdout.resume();
    assert.match((await reader.stderr.toArray()).join(""), /`(live|next)` was renamed or altered/);
    await a.sql("DROP TABLE shop.first");
    await b.join(a);
  },
  ["mariadb"],
);

alone("a copy that makes no progress ends", async ({ a, b }, t) => {
  await a.lead();
  const client = await a.connect();
  t.after(() => client.destroy());
  await client.query("LOCK TABLES shop.numbers WRITE");
  if (b.isMysql) appendFileSync(b.keys.config, "loose_clone_delay_after_data_drop=3600\n");
  const refusal = b.refuses(rejoinJob(a), /no progress/);
  await b.reads(({ progress = "" }) => /^copying: \d+ MB of about \d+ MB$/.test(progress));
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => (now() * COPY_STALL_MS_MAX) / 1000);
  await refusal;
});

paired(
  "a replica that has just received an old backlog is not taken for a current one",
  async ({ a, b }, t) => {
    await b.sql("STOP REPLICA IO_THREAD");
    await b.reads(({ following }) => following === undefined);
    await a.sql(
      "SET timestamp = UNIX_TIMESTAMP() - 3600; INSERT INTO shop.filling (text) VALUES (''); INSERT INTO shop.numbers VALUES (1)",
    );
    const reader = await b.connect();
    t.after(() => reader.destroy());
    await reader.query("LOCK TABLES shop.numbers READ");
    await b.sql("START REPLICA IO_THREAD");
    await b.reads(({ applyMs = 0 }) => applyMs > 3_000_000);
    await reader.query("UNLOCK TABLES");
    await b.equals(a);
  },
);

paired(
  "a flashback is judged by the tables that it changes",
  async ({ a, b }) => {
    await a.sql(
      "USE shop; CREATE TRIGGER other BEFORE INSERT ON filling FOR EACH ROW DO 0; CREATE DATABASE more; CREATE TABLE more.`it's``.``ö` (n int)",
    );
    await b.equals(a);
    await b.sql("STOP REPLICA IO_THREAD");
    await a.sql("INSERT INTO more.`it's``.``ö` VALUES (1)");
    await a.insert(1);
    await a.kill();
    await b.lead();
    assert.match(await a.join(b), /after a flashback/);
    assert.deepEqual(await a.sql("SELECT n FROM more.`it's``.``ö`"), []);
  },
  ["mariadb"],
);
