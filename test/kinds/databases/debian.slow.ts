/** MariaDB and Redis as Debian installs them, set up as in their guides. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Epoch } from "../../../src/core/base/ids.js";
import { act } from "../../e2e/harness/act.js";
import { skipWithoutSystemd } from "../../e2e/harness/tickets/systemd.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { bootPair, type Site } from "./debian.fixture.js";
import { PROMOTE, RESUME, STOP, SYNC, VERIFY } from "./redis.fixture.js";

const PRODUCTS = {
  mariadb: {
    program: "/usr/sbin/mariadbd",
    keys: { data: "/var/lib/mysql", unit: "mariadb" },
    configure: (id: number): string => `install -d -o mysql /run/mysqld
# debian-start gives up without a syslog daemon.
echo "cat" > /usr/bin/logger
printf '%s\\n' '[mysqld]' server_id=${id} bind_address=0.0.0.0 socket=/run/mysqld/mysqld.sock log_bin=binlog \\
  sync_binlog=1 skip_name_resolve=ON read_only=ON binlog_format=ROW log_slave_updates=ON gtid_strict_mode=ON \\
  slave_net_timeout=5 > /etc/mysql/mariadb.conf.d/90-pointsman.cnf`,
    create: `mariadb -e "SET GLOBAL read_only = OFF;
CREATE USER pointsman@localhost IDENTIFIED BY 'SECRET', pointsman@'10.%' IDENTIFIED BY 'SECRET';
GRANT ALL ON *.* TO pointsman@localhost;
GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, EXECUTE, RELOAD, REPLICATION SLAVE, REPLICATION MASTER ADMIN,
  BINLOG MONITOR, SLAVE MONITOR ON *.* TO pointsman@'10.%';
CREATE DATABASE shop; CREATE TABLE shop.orders (id serial); CREATE USER app; GRANT ALL ON shop.* TO app"`,
    write: "mariadb -u app -e 'INSERT INTO shop.orders VALUES ()'",
    count: "mariadb -Ne 'SELECT COUNT(*) FROM shop.orders'",
    // Without that file, the unit runs mariadb-upgrade in the background.
    upgrade: `cd /var/lib/mysql; rm -f *_upgrade_info; systemctl restart mariadb
while pgrep -x debian-start; do sleep 0.5; done; test -s *_upgrade_info`,
  },
  redis: {
    program: "redis-server",
    keys: { data: "/var/lib/redis", unit: "redis-server", user: "pointsman" },
    configure: (): string => `printf '%s\\n' 'bind * -::*' 'requirepass CLIENTS' 'appendonly yes' \\
  'repl-backlog-size 64mb' 'repl-diskless-sync-delay 0' 'user pointsman on >SECRET +@all' 'masteruser pointsman' \\
  'masterauth SECRET' >> /etc/redis/redis.conf`,
    create: "REDISCLI_AUTH=CLIENTS redis-cli -e SET orders 0",
    write: "REDISCLI_AUTH=CLIENTS redis-cli -e INCR orders",
    count: "REDISCLI_AUTH=CLIENTS redis-cli -e GET orders",
    upgrade: "systemctl restart redis-server",
  },
} as const;

/** Redis can count a replica's writes only once a marker has followed its full sync. */
async function mark(primary: Site): Promise<void> {
  await primary.does(VERIFY);
  await sleep(1000);
}

for (const kind of ["redis", "mariadb"] as const) {
  const { program, keys, configure, create, write, count, upgrade } = PRODUCTS[kind];
  const skip = skipWithoutSystemd() || skipWithout(program, "curl");

  test(`Debian's ${kind} fails over and rejoins under systemd`, { skip, timeout: 600_000 }, async (t) => {
    const [a, b] = await bootPair(t, kind, keys);
    let orders = 0;
    const rejoin = async (site: Site, source: Site): Promise<string> => {
      const message = await site.does({ kind: "rejoin", from: source.id, epoch: 1 as Epoch, discard: null });
      await source.run(write);
      orders += 1;
      await until("the write arrives", async () => (await site.run(count)) === `${orders}`, { everyMs: 300 });
      await site.reads(({ following, problem }) => following === source.id && problem === undefined);
      await source.reads(({ followers }) => followers?.length === 1);
      await assert.rejects(site.run(write), /read.?only/i);
      for (const one of [a, b]) assert.deepEqual(await one.ask("check"), []);
      return message;
    };
    await act(t, "the primary is adopted, and copied into an empty directory", async () => {
      await a.run(`${configure(1)}\nsystemctl start ${keys.unit}\n${create}`);
      await b.run(`${configure(2)}\nrm -rf ${keys.data}/*`);
      for (const site of [a, b]) assert.deepEqual(await site.ask("check"), []);
      await a.does(RESUME, SYNC, VERIFY);
      await b.does(STOP);
      await rejoin(b, a);
    });
    await act(t, "a package upgrade writes nothing on the replica", async () => {
      await b.run(upgrade);
      await rejoin(b, a);
      await b.reads(({ diverged }) => diverged === undefined);
    });
    await act(t, "the stop command ends writes, and systemd restarts the server read-only", async () => {
      await mark(a);
      await b.does(PROMOTE, SYNC, VERIFY);
      await a.run(write);
      await a.lapse();
      await a.reads(({ role }) => role === "standby");
      await assert.rejects(a.run(write), /read.?only/i);
    });
    await act(t, "the old primary keeps its last write, and rejoins", async () => {
      await a.does(STOP);
      assert.doesNotMatch(await rejoin(a, b), /no flashback/);
      await a.reads(({ diverged }) => diverged?.transactions === 1);
    });
    await act(t, "the agent stops a frozen primary, and resumes it", async () => {
      await mark(b);
      await b.run(`systemctl kill -s STOP ${keys.unit}`);
      await b.does(STOP, RESUME, SYNC, VERIFY);
      await rejoin(a, b);
    });
    await act(t, "the group moves back", async () => {
      await b.does({ kind: "drain", to: a.id }, STOP);
      await a.does(PROMOTE, SYNC, VERIFY);
      await rejoin(b, a);
    });
    await act(t, "a reloaded agent lets an operator's restart finish", async () => {
      await a.addUnits({
        [`${keys.unit}.service.d/slow.conf`]:
          "[Service]\nExecStartPre=+/bin/sh -c 'echo x >> /run/starts; sleep 2'",
      });
      await a.run(`systemctl restart --no-block ${keys.unit}; until [ -e /run/starts ]; do sleep 0.1; done`);
      await a.does(RESUME, SYNC, VERIFY);
      assert.equal(await a.run("cat /run/starts"), "x");
    });
  });
}
