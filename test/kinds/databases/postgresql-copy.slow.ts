/** Copies with tablespaces, and with the user's own command, on real servers. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { asPostgres, exec, rejoinJob, type Site } from "./postgresql.fixture.js";
import { alone, copyByHand, faultsOf, paired, recycleLog, wrap } from "./postgresql-plays.fixture.js";

const COUNT = "SELECT count(*) FROM t";
const BACKUP = '"$0/pg_basebackup" -D "$PGDATA" -d "$POINTSMAN_SOURCE" -Nc fast';

function spaceOf({ data }: Site): string {
  return `${data} "$pace=1`;
}

/** The servers share a host, so b keeps the tablespace in another directory. */
async function pairWithTablespace(a: Site, b: Site): Promise<void> {
  await a.lead();
  await asPostgres("mkdir", spaceOf(a));
  await a.sql(`CREATE TABLESPACE space LOCATION $$${spaceOf(a)}$$`, "ALTER TABLE t SET TABLESPACE space");
  await a.insert(3);
  await copyByHand(a, b, "-NT", [a, b].map((site) => spaceOf(site).replace("=", "\\=")).join("="));
  await b.join(a);
}

async function outrun(site: Site, source: Site): Promise<void> {
  await site.pgCtl("stop");
  await recycleLog(source);
}

alone("a copy that is cut short at any step of a tablespace keeps the old one", async ({ a, b }, t) => {
  await pairWithTablespace(a, b);
  // From the step with that number on, nothing is changed any more, as if the agent were dead.
  const [bin, path] = [`${b.data}-steps`, process.env["PATH"]];
  await asPostgres("sh", "-ec", 'mkdir "$0"; echo 999 >"$0/left"', bin);
  const script = `#!/bin/sh\nread n <${bin}/left
    case "\${0##*/} $*" in rm*) ;; *pace=*|*pg_tblspc*) n=$((n - 1)); echo $n >${bin}/left;; esac
    [ $n -gt 0 ] && exec /usr/bin/\${0##*/} "$@"`;
  for (const program of ["mv", "ln", "rm"]) writeFileSync(`${bin}/${program}`, script, { mode: 0o755 });
  process.env["PATH"] = `${bin}:${path}`;
  t.after(() => Object.assign(process.env, { PATH: path }));
  await wrap(b, "pg_ctl", `[ ! -e ${bin}/broken ] && exec $real "$@"`);

  for (let step = 1; step <= 6; step++) {
    const file = await b.sql("SELECT pg_relation_filepath('t')");
    await outrun(b, a);
    const table = readFileSync(`${b.data}/${file}`);
    writeFileSync(`${bin}/broken`, "");
    writeFileSync(`${bin}/left`, `${step}\n`);
    assert.equal((await b.attempt(rejoinJob(a))).kind, "failed");
    assert.equal(readFileSync(`${bin}/left`, "utf8"), "0\n");
    writeFileSync(`${bin}/left`, "999\n");
    assert.match((await b.attempt(rejoinJob(a))).message, /did not start/);
    assert.ok(readFileSync(`${b.data}/pgsql_tmp.old/${file}`).equals(table), `step ${step}`);
    rmSync(`${bin}/broken`);
    await b.join(a);
    assert.equal(readdirSync(spaceOf(b)).length, 1);
  }
});

alone(
  "each tablespace needs room on its own disk, and another database's is left alone",
  async ({ a, b, c }) => {
    await exec(
      "sh",
      "-ec",
      'mkdir "$0"; mount -t tmpfs -o mode=700 none "$0"; chown postgres: "$0"',
      spaceOf(b),
    );
    try {
      await pairWithTablespace(a, b);
      assert.match(await faultsOf(c), /a tablespace needs .* not part of this host's database/);
      assert.match((await c.attempt(rejoinJob(a))).message, /not part of this host's database/);
      await a.sql(
        "CREATE TABLE big TABLESPACE space AS SELECT repeat('x', 1000) FROM generate_series(1, 8000)",
      );
      await a.insert(1);
      await b.equals(a);
      await exec("mount", "-o", "remount,size=68m", spaceOf(b));
      assert.match(await faultsOf(b), /a copy needs \d+ MB in .*pace=1/);
      await exec("mount", "-o", "remount,size=77m", spaceOf(b));
      mkdirSync(`${spaceOf(b)}/lost+found`, { mode: 0o700 });
      assert.match(await faultsOf(b), /^pg_rewind cannot write to .*lost\+found.*$/);
      await outrun(b, a);
      assert.match(await b.join(a), /copy$/);
      await exec("chown", "root", spaceOf(b));
      assert.match(await faultsOf(b), /cannot write to the tablespace directory/);
    } finally {
      await exec("umount", "-l", spaceOf(b));
    }
  },
);

alone("a command that fails or lies costs no data, and pg_basebackup stands in", async ({ a, b }) => {
  await pairWithTablespace(a, b);
  await outrun(b, a);
  await wrap(b, "pg_basebackup", "exit 1");
  const mapped = `${BACKUP} -T "$1=$(echo "\${POINTSMAN_TABLESPACES#*=}" | sed 's/=/\\\\=/')"`;
  const words = [`${b.config.bin}`, spaceOf(a).replace("=", "\\="), spaceOf(b)];
  const damaged = `${mapped}; echo damaged >backup_label`;
  await b.reopen({ bin: `${b.data}-bin`, copy: ["sh", "-ec", damaged, ...words] });
  assert.match((await b.attempt(rejoinJob(a))).message, /pg_basebackup failed/);
  await b.must({ kind: "start" });
  assert.equal(await b.sql(COUNT), "3");

  const outcomes: [string, RegExp][] = [
    ["id -un; exit 1", /command failed: postgres/],
    ['"$0/initdb" -N', /no copy of this database/],
    [`${mapped}; ln -sfn "$2" pg_tblspc/*`, /other tablespaces/],
    [damaged, /replaying the copy failed.*backup_label/],
    [mapped, /after a copy$/],
  ];
  for (const [script, outcome] of outcomes) {
    await outrun(b, a);
    await b.reopen({ copy: ["sh", "-ec", script, ...words] });
    assert.match(await b.join(a), outcome);
  }
});

paired("a command that hangs, or whose backup lacks log, is given up", async ({ a, b }, t) => {
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  t.mock.method(performance, "now", () => now() + skippedMs);
  const backup = `${a.data}-backup`;
  await asPostgres(
    `${a.config.bin}/pg_basebackup`,
    "-D",
    backup,
    "-h",
    `${a.data}/..`,
    "-p",
    a.port,
    "-Nc",
    "fast",
  );
  for (const [script, stuck] of [
    ["sleep 1000", /^copying: 0 MB of \d+ MB$/],
    [`cp -a ${backup}/. .`, /^replaying the log \w+/],
  ] as const) {
    await outrun(b, a);
    await b.reopen({ copy: ["sh", "-ec", script] });
    const job = b.join(a);
    const hasGivenUp = async (): Promise<boolean> => {
      const { progress = "" } = await b.database.read();
      if (stuck.test(progress)) skippedMs += 60_000;
      return progress.includes("with pg_basebackup");
    };
    while (!(await Promise.race([job, hasGivenUp()])));
    assert.match(await job, /no progress for 10 minutes/);
    assert.ok(!existsSync(`${b.data}/pgsql_tmp.copy`));
  }
});

paired("a directory of root's is reported, and survives a rejoin", async ({ a, b }) => {
  mkdirSync(`${a.data}/ssl`);
  writeFileSync(`${a.data}/ssl/ca.crt`, "root's");
  assert.match(await faultsOf(a), /pg_rewind cannot write to .*ssl/);
  await b.lead();
  await a.insert(1);
  assert.match(await a.join(b), /after a copy/);
  assert.equal(readFileSync(`${a.data}/ssl/ca.crt`, "utf8"), "root's");
});
