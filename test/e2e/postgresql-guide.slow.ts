/**
 * Follows docs/guides/database-files.md and postgresql.md with their code blocks: real systemd, the supplied agent
 * unit, and Debian's layout.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { parse } from "yaml";
import { scratchDirectory } from "../support/directories.js";
import { always, until } from "../support/until.js";
import { commandIn, THIS } from "../upgrade/packages.js";
import { act } from "./harness/act.js";
import { type Deployment, PLACE, PLACES, withDeployment } from "./harness/tickets/deployment.js";
import { HOSTS, type HostName, VIP } from "./harness/tickets/network.js";
import { GROUP, skipTickets } from "./harness/tickets/scene.js";
import { skipWithoutSystemd } from "./harness/tickets/systemd.js";

const TEMPLATE = "/lib/systemd/system/postgresql@.service";
const CONF = "/etc/postgresql/15/main/postgresql.conf";
const AGENT_FILE = "/etc/pointsman/agent.yaml";
/** An agent must restart within a lease, even on a busy machine. */
const LEASE_MS = 8000;
const read = (guide: string): string => readFileSync(join(THIS, `docs/guides/${guide}.md`), "utf8");
/** With the lab's addresses. */
const GUIDE = (read("database-files").replace(/^## MySQL.*/ms, "") + read("postgresql"))
  .replace(/10\.(\d)\.0\.10/g, "10.0.$1.1")
  .replaceAll("192.0.2.10", VIP)
  .replaceAll("eth0", "lan0");
const BLOCKS = [...GUIDE.matchAll(/^```\w+\n([^`]*)```/gm)].map(([, text = ""]) => text);
const [NONLOCAL = "", BOTH = "", AT_A = "", AT_B = "", INIT = "", DATABASE = "", ...REST] = BLOCKS;
const [ENABLE = "", CHECK = "", KILL = "", MOVE_BACK = "", INTENDED = "", BY_HAND = "", ...UNTESTED] = REST;
/** Replaces what `init` wrote, so that each scene chooses its own. */
const DATA = "data: { loss: none }";
const UNITS = "pointsman agent units\nsystemctl reload pointsman-agent\n";
const DISCARD = /^pointsman rejoin .*/m.exec(read("databases"))?.[0] ?? "";

/** What installing the package leaves, and a way in for the test's client. */
const INSTALL = `rm -rf /etc/postgresql/* /var/lib/postgresql/* /var/lib/postgresql/.pgpass
pg_createcluster 15 main
echo 'host postgres shop 10.60.0.0/24 trust' >> /etc/postgresql/15/main/pg_hba.conf
systemctl enable --now postgresql@15-main`;

class Operator {
  readonly on: Deployment;
  #rows = 0;

  constructor(on: Deployment) {
    this.on = on;
  }

  sql(host: HostName, query: string): Promise<string> {
    return this.on.systemd(host).run(`cd /; timeout 20 runuser -u postgres -- psql -qAtc "${query}"`);
  }

  async type(line: string): Promise<string> {
    const { exit, stdout, stderr } = await this.on.command("c", line.trim().split(" ").slice(1));
    assert.equal(exit, 0, stdout + stderr);
    return stdout;
  }

  /** Writes a row through the address that moves, and finds all rows so far at that host. */
  async writes(primary: HostName): Promise<void> {
    await until(
      `${primary} is writable`,
      async () => (await this.sql(primary, "select pg_is_in_recovery()")) === "f",
      { everyMs: 500 },
    );
    const insert = `insert into orders values (${++this.#rows}) on conflict do nothing`;
    const line = `timeout 5 psql -h ${VIP} -U shop postgres -c '${insert}'`;
    await until("a client writes", () => this.on.systemd(primary).run(line), { everyMs: 500 });
    assert.equal(await this.sql(primary, "select count(*) from orders"), String(this.#rows));
  }

  async settled(primary: HostName): Promise<void> {
    await this.writes(primary);
    const look = (): Promise<string> =>
      this.sql(primary === "a" ? "b" : "a", "select pg_is_in_recovery(), count(*) from orders");
    await until("the standby has the same rows", async () => (await look()) === `t|${this.#rows}`, {
      everyMs: 500,
    });
    await this.on.report(
      "the group is ready",
      ({ readiness, group }) =>
        readiness?.state === "ready" && readiness.warnings.length === 0 && group.ticket.site === primary,
    );
    const write = `timeout 5 psql -h ${VIP} -U shop postgres -c 'update orders set id = id'`;
    const isServed = (): Promise<boolean> =>
      this.on
        .systemd(primary)
        .run(write)
        .then(() => true);
    await this.on.expectTrueStatus("served", PLACES, { isServed });
  }

  /** The server must outlast `event`, and the deadline of that moment. */
  async survives(host: HostName, event: string): Promise<void> {
    const look = (): Promise<string> => this.sql(host, "select pg_postmaster_start_time()");
    const before = await look();
    await this.on.systemd(host).run(event);
    await always("the server runs", LEASE_MS + 1000, async () => (await look()) === before, 1000);
  }

  /** Reads the process list, because a query can also fail for other reasons. */
  async stopped(host: HostName): Promise<void> {
    await until(`the server at ${host} stops`, () => this.on.systemd(host).run("! pgrep -x postgres"), {
      everyMs: 250,
    });
  }
}

function scene(
  name: string,
  files: { readonly data: string; readonly database: string; readonly more?: Record<HostName, string> },
  body: (operator: Operator, t: TestContext) => Promise<void>,
): void {
  const isInstalled = existsSync(TEMPLATE) || process.env["CI"] === "true";
  const skip = skipTickets() || skipWithoutSystemd() || (!isInstalled && "needs Debian's postgresql-15");
  test(name, { skip, timeout: 900_000 }, async (t) => {
    assert.deepEqual(UNTESTED, []);
    const cwd = scratchDirectory(t, "guide");
    await promisify(execFile)(
      "sh",
      ["-c", INIT.replace("pointsman", '"$0" "$1"'), process.execPath, commandIn(THIS)],
      { cwd },
    );
    const written = (file: string): string => readFileSync(join(cwd, file), "utf8");
    await withDeployment(
      {
        root: THIS,
        edit: (document) => {
          Object.assign(document, parse(written("pointsman.yaml")));
          document.timings = { lease: `${LEASE_MS}ms` };
          document.groups[GROUP] = {
            ...document.groups[GROUP],
            ...parse(files.data),
            stability: "1s",
            holdDown: "1s",
          };
        },
        underSystemd: async (on, site) => {
          const host = on.systemd(site);
          await host.addUnits({
            "postgresql@.service": readFileSync(TEMPLATE, "utf8"),
            "pointsman-fence.service": on.host(site).unitFile("pointsman-fence.service"),
          });
          await host.run(INSTALL);
          if (site === "a")
            await new Operator(on).sql(
              site,
              "create user shop; create table orders (id int primary key); grant all on orders to shop",
            );
          const own = site === "a" ? BOTH + AT_A : BOTH.replace("10.0.1.1", "10.0.2.1") + AT_B;
          await host.run(NONLOCAL + own + (files.more?.[site] ?? ""));
          writeFileSync(on.host(site).outside(AGENT_FILE), written(`agent-${site}.yaml`) + files.database);
          await host.run("systemctl enable --now pointsman-agent");
          await until("the agent names its sandbox", () =>
            /cannot write to \/var\/lib\/postgresql.*agent units/.test(readFileSync(host.log, "utf8")),
          );
          await host.run(UNITS);
        },
      },
      async (on) => {
        const operator = new Operator(on);
        await act(t, "the empty host becomes a standby, and no setting is missing", async () => {
          await until(
            "the group is enabled",
            () => operator.type(`${ENABLE.trim()} --yes --despite-warnings`),
            { everyMs: 1000 },
          );
          await operator.settled("a");
          for (const host of HOSTS) assert.match(await on.systemd(host).run(CHECK), /database of shop +ok/);
        });
        await body(operator, t);
      },
    );
  });
}

scene("the guide leads to a failover and back", { data: DATA, database: DATABASE }, async (operator, t) => {
  const [a, b] = [operator.on.systemd("a"), operator.on.systemd("b")];
  await act(t, "the server is killed, and rejoins", async () => {
    await a.run(KILL);
    await operator.settled("b");
  });
  const plan = (): Promise<string> => operator.type(`pointsman plan ${GROUP} --to a --json`);
  await act(t, "a move back that would empty an unlogged table is refused", async () => {
    await operator.sql("b", "create unlogged table sessions as select 1");
    await until(
      "the plan names the remedy",
      async () => (await plan()).includes("`unlogged tables in postgres`"),
      { everyMs: 1000 },
    );
    await assert.rejects(operator.type(MOVE_BACK), /would empty/);
  });
  await act(t, "the group moves back once that is intended", async () => {
    for (const host of [a, b]) {
      appendFileSync(host.outside(AGENT_FILE), `    ${INTENDED.replace("shop", "postgres")}`);
      await host.run("systemctl reload pointsman-agent");
    }
    await until("the move is allowed", async () => JSON.parse(await plan()).refusal === null, {
      everyMs: 1000,
    });
    await operator.type(MOVE_BACK);
    await operator.sql("a", "drop table sessions");
    await operator.settled("a");
  });
  await act(t, "a reload and a restart of the agent stop nothing", () =>
    operator.survives("a", "systemctl reload pointsman-agent; systemctl restart pointsman-agent"),
  );
  await act(t, "the primary stops although the agent's whole unit was killed", async () => {
    await a.addUnits({ "pointsman-agent.service.d/once.conf": "[Service]\nRestart=no" });
    await a.run("systemctl kill -s KILL pointsman-agent");
    await operator.stopped("a");
    await operator.writes("b");
    await a.run("systemctl start pointsman-agent");
    await operator.settled("b");
  });
  await act(t, "after a power cut, the old primary is read-only even before its agent starts", async () => {
    await b.run("systemctl disable pointsman-agent");
    b.powerOff();
    await operator.writes("a");
    await b.boot();
    assert.equal(await until("it answers", () => operator.sql("b", "select pg_is_in_recovery()")), "t");
    await b.run("systemctl start pointsman-agent");
    await operator.settled("a");
  });
  await act(t, "the primary stops although its agent is frozen", async () => {
    await a.run("systemctl kill -s STOP pointsman-agent");
    await operator.stopped("a");
    await operator.writes("b");
    await a.run("systemctl kill -s CONT pointsman-agent");
    await operator.settled("b");
  });
  await act(t, "it stops with its agent, and can be promoted by hand", async () => {
    await Promise.all(PLACES.map((place) => operator.on.witness(place).powerOff()));
    a.powerOff();
    await b.run("systemctl stop pointsman-agent");
    await operator.stopped("b");
    await until("the guard and the unit have ended", () =>
      b.run("! systemctl list-units --state=active,deactivating | grep -E 'pointsman-guard|postgresql@'"),
    );
    await b.run(BY_HAND);
    await operator.sql("b", "insert into orders values (0)");
  });
});

scene(
  "a crash fails over only if systemd will not restart the server",
  { data: DATA, database: DATABASE },
  async (operator, t) => {
    const [a, b] = [operator.on.systemd("a"), operator.on.systemd("b")];
    const crashes = async (): Promise<number> =>
      (await operator.type("pointsman history shop")).match(/the database has crashed/g)?.length ?? 0;
    await act(t, "Debian's unit leaves a dead postmaster alone", async () => {
      await a.run(KILL.replace("--signal", "--kill-who main --signal"));
      await operator.settled("b");
      assert.notEqual(await crashes(), 0);
    });
    await act(t, "a unit with Restart= does not, so the server is restarted in place", async () => {
      const lastEpoch = async () => (await operator.on.ready()).group.lastEpoch;
      const [before, epoch] = [await crashes(), await lastEpoch()];
      await b.addUnits({
        "postgresql@.service.d/restart.conf": "[Service]\nRestart=on-failure\nRestartSec=1h",
      });
      await b.run(KILL);
      await operator.settled("b");
      assert.equal(await crashes(), before);
      assert.equal(await lastEpoch(), epoch);
    });
  },
);

const SPACE = "install -d -o postgres /var/lib/fast";
const PGBACKREST = `printf '%s\\n' '[global]' repo1-bundle=y compress-type=lz4 start-fast=y \\
  '[shop]' pg1-path=/var/lib/postgresql/15/main > /etc/pgbackrest.conf
su - postgres -c psql <<SQL
CREATE TABLESPACE fast LOCATION '/var/lib/fast';
ALTER TABLE orders SET TABLESPACE fast;
ALTER SYSTEM SET archive_mode = on;
ALTER SYSTEM SET archive_command = 'pgbackrest --stanza=shop archive-push %p';
SQL
systemctl restart postgresql@15-main
su - postgres -c 'pgbackrest --stanza=shop stanza-create && pgbackrest --stanza=shop backup'`;

scene(
  "tablespaces and pgBackRest work in the agent's sandbox",
  {
    data: DATA,
    database: `${DATABASE}        ${/`(copy: .*?)`/.exec(GUIDE)?.[1]}\n`,
    more: { a: `${SPACE}\n${PGBACKREST}`, b: SPACE },
  },
  async (operator) => {
    // Only a has the backups, so pg_basebackup has stood in at b.
    const a = operator.on.systemd("a");
    await operator.type(MOVE_BACK.replace("--to a", "--to b"));
    await operator.settled("b");
    await a.run(`systemctl stop pointsman-agent postgresql@15-main
      rm -r /var/lib/postgresql/15/main /var/lib/fast/*; systemctl start pointsman-agent`);
    await until("a has a copy", () => operator.sql("a", "select 1"), { everyMs: 500, timeoutMs: 60_000 });
    await operator.settled("b");
    await a.run("grep pgBackRest /var/lib/postgresql/15/main/backup_label.old");
  },
);

const RESTORE_STEPS = /To go back in time on purpose:(.*?)\*\*Patroni/s.exec(read("databases"))?.[1] ?? "";

scene(
  "the guide's restore to a point in time raises no alarm",
  { data: DATA, database: DATABASE, more: { a: `${SPACE}\n${PGBACKREST}`, b: SPACE } },
  async (operator) => {
    const a = operator.on.systemd("a");
    const [hold = "", status = "", accept = "", discard = "", resume = "", restore = ""] = [
      ...RESTORE_STEPS.matchAll(/`(.*?)`/g),
    ].flatMap(([, line = ""]) => (line.includes(" ") ? line : []));
    const says = (pattern: RegExp): Promise<unknown> =>
      until(
        `status says ${pattern}`,
        async () => pattern.test((await operator.on.command("c", status.split(" ").slice(1))).stdout),
        { everyMs: 1000, timeoutMs: 60_000 },
      );
    const target = await operator.sql("a", "select now()");
    await operator.sql(
      "a",
      "do 'begin for n in 1..200 loop insert into orders values (-n); commit; end loop; end'",
    );

    await operator.type(hold);
    await a.run(`systemctl stop postgresql@15-main
      su - postgres -c "${restore.replace(/'.*'/, `'${target}'`)}"
      systemctl start postgresql@15-main`);
    await says(/gone\s+back\s+in\s+time/);
    assert.equal(await operator.sql("a", "select pg_is_in_recovery()"), "t");
    // An outage is reported once it has lasted 10 s.
    await operator.survives("a", "sleep 3");
    await operator.type(accept);
    await operator.writes("a");
    await says(/--discard/);
    await operator.type(discard);
    await operator.type(resume);
    await operator.settled("a");
    assert.doesNotMatch(await operator.type("pointsman history shop"), /on hold \(restore\); |not served/i);
  },
);

scene("the guide's maintenance, and leaving", { data: DATA, database: DATABASE }, async (operator, t) => {
  const { on } = operator;
  const a = on.systemd("a");
  await act(t, "readiness and `agent check` name a missing setting until it is back", async () => {
    const set = (size: string): Promise<string> =>
      a.run(
        `echo 'max_slot_wal_keep_size = ${size}' >> /etc/postgresql/15/main/postgresql.conf; systemctl reload postgresql@15-main`,
      );
    await set("-1");
    assert.match(await a.run(CHECK).catch(String), /max_slot_wal_keep_size/);
    await on.report("it is named", ({ readiness }) =>
      JSON.stringify(readiness).includes("max_slot_wal_keep_size"),
    );
    await set("10GB");
    await operator.settled("a");
  });
  await act(t, "a primary that is restarted on hold becomes writable again", async () => {
    await operator.type("pointsman hold shop --reason test");
    await a.run("systemctl restart postgresql@15-main");
    await operator.writes("a");
    await until("the standby streams again", () =>
      operator.sql("b", "select 1 / count(*) from pg_stat_wal_receiver where status = 'streaming'"),
    );
    await operator.survives("b", "true");
    // Without a standby to ask, the promotion needs a restart of its own.
    await on.systemd("b").run("systemctl stop postgresql@15-main");
    await a.run("systemctl restart postgresql@15-main");
    await operator.writes("a");
    await on.systemd("b").run("! pgrep -x postgres");
    await on.systemd("b").run("systemctl start postgresql@15-main");
  });
  await act(
    t,
    "it gets a lowered max_connections, and the history says why the agent started it",
    async () => {
      await a.run(`echo 'max_connections = 90' >> ${CONF}; systemctl restart postgresql@15-main || :`);
      await operator.writes("a");
      assert.equal(await operator.sql("a", "show max_connections"), "90");
      await until("the history has it", async () =>
        /restarted the database.*max_connections = 90/s.test(await operator.type("pointsman history shop")),
      );
    },
  );
  await act(t, "from its sandbox, the agent disables a typo that would make commits hang", async () => {
    const standby = on.systemd("b");
    await until("commits wait for b", async () =>
      /pointsman_b/.test(await operator.sql("a", "show synchronous_standby_names")),
    );
    await a.run(`echo 'work_men = 8MB' >> ${CONF}`);
    await standby.run("systemctl stop postgresql@15-main");
    await operator.writes("a");
    await a.run(`grep -x '# disabled by Pointsman: work_men = 8MB' ${CONF}; sed -i /work_men/d ${CONF}`);
    await standby.run("systemctl start postgresql@15-main");
  });
  await act(t, "without a hold, it keeps its unlogged tables", async () => {
    await operator.sql("a", "create unlogged table cache as select 1");
    // A reloaded agent first makes sure that the server is writable, which must not cancel the restart below.
    await a.run("systemctl reload pointsman-agent");
    await until("the agent has seen it", async () =>
      /pointsman/.test(await operator.sql("a", "show restore_command")),
    );
    await a.run("systemctl restart postgresql@15-main");
    await operator.writes("a");
    assert.equal(await operator.sql("a", "select count(*) from cache; drop table cache"), "1");
  });
  await act(t, "a database that was taken back needs neither agent nor standby", async () => {
    const file = join(on.host("c").directory, "changed.yaml");
    writeFileSync(file, (await operator.type("pointsman config show")).replace(/ +data:\s+loss: none\n/, ""));
    await operator.type(`pointsman config apply ${file} --reason test --yes`);
    for (const host of HOSTS.map((name) => on.systemd(name))) {
      await until("it is released", () => readFileSync(host.log, "utf8").includes("release is done"));
      await host.run(`sed -i '/database:/,$d' ${AGENT_FILE}; ${UNITS}`);
    }
    on.systemd("b").powerOff();
    await operator.survives("a", "systemctl stop pointsman-agent");
    await a.run("systemctl restart postgresql@15-main");
    await operator.sql("a", "insert into orders values (0)");
  });
  await act(t, "a fenced port needs the fence at boot", async () => {
    appendFileSync(
      on.host("a").outside(AGENT_FILE),
      `${DATABASE}    ports: { tcp: 5432, allow: 10.0.0.0/16 }\n`,
    );
    await assert.rejects(a.run(CHECK), /cannot write to .*after a reboot/s);
    await a.run("pointsman agent units; systemctl is-enabled pointsman-fence");
    assert.doesNotMatch(await a.run(CHECK).catch(String), /agent units/);
  });
});

const OTHER_CHOICES = { data: DATA.replace("none", "16MB"), database: DATABASE.replace(/.*unit:.*\n/, "") };

scene("the guide with some loss, and without `unit`", OTHER_CHOICES, async (operator, t) => {
  const { on } = operator;
  await act(t, "a server that the agent has started outlives the agent's unit", async () => {
    await operator.survives("b", "systemctl restart pointsman-agent");
    await operator.settled("a");
  });
  await act(t, "what a cut-off site wrote waits for consent", async () => {
    await on.network.lab.isolate(PLACE.a);
    await operator.sql(
      "a",
      "do 'begin for n in 1..20 loop insert into orders values (-n); commit; end loop; end'",
    );
    await operator.writes("b");
    await on.network.lab.heal();
    await until(
      "status names the command",
      async () => (await on.command("c", ["status"])).stdout.replace(/\s+/g, " ").includes(DISCARD.trim()),
      { everyMs: 1000 },
    );
    await operator.type(DISCARD);
    await operator.settled("b");
  });
});
