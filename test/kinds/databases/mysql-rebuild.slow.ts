/** Copies of MySQL and MariaDB that fail, and checks that must not pass. */
import assert from "node:assert/strict";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { AS_OWNER, exec } from "../../e2e/harness/data/mysql-instance.js";
import { until } from "../../support/until.js";
import { alone, paired, rejoinJob, type Site } from "./mysql.fixture.js";

const OLD = ".pointsman-old";
const START = { kind: "start" } as const;

/** Leaves the replica stopped, with three rows and in need of a copy. */
async function outrun(source: Site, replica: Site): Promise<void> {
  await source.insert(3);
  await replica.equals(source);
  await replica.kill();
  await source.outrunStandby();
}

function inData(site: Site, script: string): Promise<string> {
  return exec([...AS_OWNER, "sh", "-ec", `cd "$0"; ${script}`, site.keys.data]);
}

/** Makes one of MariaDB's programs fail if its arguments match the shell pattern. */
async function impair(site: Site, program: string, pattern: string): Promise<void> {
  const [bin, real] = [site.file("../bin"), site.keys.bin];
  rmSync(bin, { recursive: true, force: true });
  mkdirSync(bin);
  symlinkSync(join(real, "../sbin/mariadbd"), join(bin, "mariadbd"));
  for (const name of readdirSync(real).filter((one) => /^mariadb(-|$)/.test(one))) {
    const fail = name === program ? `case "$*" in ${pattern}) echo impaired >&2; exit 1;; esac` : "";
    writeFileSync(join(bin, name), `#!/bin/sh\n${fail}\nexec ${real}/${name} "$@"\n`, { mode: 0o755 });
  }
  Object.assign(site.config, { bin });
  await site.reopen();
}

/** Run at each login, it holds a replica that has connected and not yet asked for the log, but only one at a time. */
const HOLD_REPLICA = `DO IF(EXISTS (SELECT 1 FROM performance_schema.session_account_connect_attrs
  WHERE processlist_id = CONNECTION_ID() AND attr_name = '_client_role'), IF(GET_LOCK('held', 0), SLEEP(600), 0), 0)`;

paired(
  "a replica that starts after a purge does not pass for joined before the source has answered",
  async ({ a, b }) => {
    await outrun(a, b);
    await a.sql(`SET GLOBAL init_connect = "${HOLD_REPLICA}"`);
    const holdOnlyFirst = async (): Promise<void> => {
      await until("the replica is held", async () => `${await a.sql("SELECT IS_FREE_LOCK('held')")}` === "0");
      await a.sql("SET GLOBAL init_connect = ''");
    };
    const [message] = await Promise.all([b.must(rejoinJob(a)), holdOnlyFirst()]);
    assert.match(message, /after a copy/);
    await b.equals(a);
  },
  ["mysql"],
);

paired("the old database and the logs outlast interrupted copies", async ({ a, b }) => {
  await outrun(a, b);
  const logs = "logs/slow host-slow.log error.log.1.gz";
  await inData(b, `mkdir logs; echo why | tee ${logs}`);
  appendFileSync(b.keys.config, "slow_query_log_file=logs/slow\n");
  await b.reopen();
  const cancel = new AbortController();
  const rejoin = b.database.run(rejoinJob(a), cancel.signal);
  await b.reads(({ problem }) => problem?.includes(b.file(OLD)));
  cancel.abort();
  await rejoin;
  await b.kill();
  // As the guide says.
  b.erase(/^(?!\.pointsman-old|logs|host-|error)/);
  await inData(b, `mv ${OLD}/* .`);
  await b.must(START);
  assert.equal(await b.rows(), 3);
  assert.match(await b.join(a), /after a copy/);
  assert.equal(existsSync(b.file(OLD)), false);
  assert.equal(await inData(b, `cat ${logs}`), "why\nwhy\nwhy");
  // As if the agent had been killed just before the end.
  await inData(b, `mkdir ${OLD}`);
  await b.reads(({ role, following }) => role === "standby" && following === undefined);
  assert.match(await b.join(a), /follows site a$/);
});

paired(
  "neither failing programs nor half a move cost the old database",
  async ({ a, b }) => {
    await outrun(a, b);
    for (const program of ["mariadb", "mariadb-dump"]) {
      await impair(b, program, "*");
      await b.refuses(rejoinJob(a), /cannot be copied.*impaired/);
      assert.match(await b.faults(), /cannot be copied.*impaired/);
    }
    await impair(b, "mariadb-install-db", "*");
    await b.refuses(rejoinJob(a), /creating a database/);
    await b.must(START);
    assert.equal(await b.rows(), 3);
    await b.kill();
    const files = ["ibdata1", "shop/numbers.ibd"];
    const before = files.map((name) => readFileSync(b.file(name)));
    await inData(
      b,
      `echo '{"role":"rebuilding","hasOldFiles":true}' >.pointsman; mkdir ${OLD}; mv ibdata1 ${OLD}`,
    );
    await impair(b, "mariadb-dump", "*--routines*");
    for (let attempt = 0; attempt < 2; attempt++) await b.refuses(rejoinJob(a), /impaired/);
    assert.ok(files.every((name, at) => before[at]?.equals(readFileSync(b.file(`${OLD}/${name}`)))));
  },
  ["mariadb"],
);

paired(
  "without room for both, space and the whole dump are proved first",
  async ({ a, b }) => {
    await outrun(a, b);
    const backup = await b.backUp();
    const leave = async (megabytes: number): Promise<void> => {
      const { blocks, bfree, bsize } = statfsSync(b.keys.data);
      await exec([
        "mount",
        "-o",
        `remount,size=${(blocks - bfree) * bsize + megabytes * 2 ** 20}`,
        b.keys.data,
      ]);
    };
    await exec(["mount", "-t", "tmpfs", "-o", "size=400m", "tmpfs", b.keys.data]);
    try {
      await b.restore(backup);
      await b.must(START);
      await a.sql(
        "USE shop; INSERT INTO filling (text) SELECT REPEAT('x', 1e6) FROM seq_1_to_20; ANALYZE TABLE filling",
      );
      await leave(2);
      assert.match(await b.faults(), /make room/);
      await b.refuses(rejoinJob(a), /make room/);
      await leave(90);
      assert.equal(await b.faults(), "");
      await impair(b, "mariadb-dump", "*--routines*");
      await b.refuses(rejoinJob(a), /impaired/);
      assert.equal(await b.rows(), 3);
      await impair(b, "mariadb-dump", "never");
      assert.match(await b.join(a), /after a copy/);
    } finally {
      await b.kill();
      await exec(["umount", "--lazy", b.keys.data]);
    }
  },
  ["mariadb"],
);

paired(
  "a clone that is refused leaves a whole database",
  async ({ a, b }) => {
    await outrun(a, b);
    await a.sql("SET GLOBAL max_allowed_packet = 1048576");
    assert.match(await b.faults(), /max_allowed_packet/);
    await a.sql("SET GLOBAL max_allowed_packet = DEFAULT, GLOBAL character_set_server = latin1");
    await b.refuses(rejoinJob(a), /character_set_server/);
    await b.must(START);
    assert.equal(await b.rows(), 3);
  },
  ["mysql"],
);

alone(
  "check names accounts and roles from before READ_ONLY ADMIN",
  async ({ a }) => {
    await a.sql(`INSERT INTO mysql.global_priv VALUES ('%', 'elder', '{"access":1073740799}'),
    ('', 'elders', '{"access":1073740799,"is_role":true}'), ('%', 'reader', '{"access":1}');
    CREATE USER recent; GRANT SUPER ON *.* TO recent; FLUSH PRIVILEGES; SET GLOBAL read_only = ON`);
    const client = await a.connect("elder");
    await client.query("INSERT INTO shop.numbers VALUES (1)").finally(() => client.destroy());
    assert.match(await a.faults(), /READ_ONLY ADMIN.* for (elders@, elder@%|elder@%, elders@)$/);
  },
  ["mariadb"],
);

paired(
  "a check that could not finish has not passed",
  async ({ a, b }) => {
    const client = await a.connect();
    await client.query("LOCK TABLES mysql.global_priv WRITE");
    const faults = a.faults();
    const waiting = "SELECT id FROM information_schema.processlist WHERE state LIKE 'Waiting for table%'";
    await a.sql(`KILL ${await until("the check waits", async () => (await a.sql(waiting))[0])}`);
    client.destroy();
    assert.match(await faults, /site a could not be checked/);
    assert.equal(await a.faults(), "");
    assert.match(JSON.stringify(await a.database.check(null)), /site c could not be checked/);
    await a.sql("USE shop; CREATE VIEW stale AS SELECT id FROM filling; DROP TABLE filling");
    assert.match(await b.faults(), /cannot open shop.stale/);
  },
  ["mariadb"],
);
