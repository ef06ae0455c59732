/**
 * Follows docs/guides/database-files.md for MySQL, MariaDB and Redis, and tests a failover as postgresql.md does:
 * real systemd, the supplied agent unit, and Debian's packages.
 */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { until } from "../support/until.js";
import { THIS } from "../upgrade/packages.js";
import { act } from "./harness/act.js";
import { PRODUCTS } from "./harness/data/mysql-instance.js";
import { type Deployment, PLACES, withDeployment } from "./harness/tickets/deployment.js";
import { HOSTS, type HostName, VIP } from "./harness/tickets/network.js";
import { GROUP, skipTickets } from "./harness/tickets/scene.js";
import { type Systemd, skipWithoutSystemd } from "./harness/tickets/systemd.js";

/** With the lab's addresses. TLS has tests of its own. */
function blocksOf(guide: string): string[] {
  const text = readFileSync(join(THIS, `docs/guides/${guide}.md`), "utf8")
    .replace(/10\.(\d)\.0\.10/g, "10.0.$1.1")
    .replaceAll("192.0.2.10", VIP)
    .replace(/^## TLS.*?(?=^## )/ms, "");
  return [...text.matchAll(/^```\w+\n([^`]*)```/gm)].map(([, block = ""]) => block);
}

const [NONLOCAL = "", ...BLOCKS] = blocksOf("database-files");
const [CHECK = "", ...OWN] = BLOCKS.slice(6);
const at = (site: HostName, options: string): string =>
  site === "a" ? options : options.replace("10.0.1.1", "10.0.2.1").replace("server_id = 1", "server_id = 2");
const UNITS = "pointsman agent units; systemctl reload pointsman-agent";
const [OPTIONS = "", GRANTS = "", MYSQL_KEYS = "", REDIS_OPTIONS = "", REDIS_KEYS = "", ...MORE] = OWN;
const [KILL = "", MOVE_BACK = ""] = blocksOf("postgresql");
const UNTESTED = [...MORE, ...blocksOf("mysql"), ...blocksOf("redis")];
const MYSQL_BIN = PRODUCTS.mysql.versions["8.4"];

interface Product {
  readonly program: string;
  readonly unit: string;
  readonly port: number;
  /** The guide's block for the agent's file. */
  readonly keys: string;
  /** Leaves a running server with the guide's settings. */
  prepare(host: Systemd, site: HostName): Promise<unknown>;
  /** Command lines: one adds a row through the address that moves, the other counts the host's own rows. */
  write(row: number): string;
  readonly count: string;
}

function addDebiansUnit(host: Systemd, unit: string): Promise<void> {
  return host.addUnits({ [`${unit}.service`]: readFileSync(`/lib/systemd/system/${unit}.service`, "utf8") });
}

/** Leaves out the lines that a comment reserves for the other product. */
function without(other: string, block: string): string {
  const parts = block.split(/^(?=(?:#|--) M)/m);
  return parts.filter((part) => part.split(/\s/)[1] !== other).join("");
}

function mysqlFamily(
  unit: string,
  client: string,
  other: string,
  install: (host: Systemd, options: string) => Promise<unknown>,
): Omit<Product, "program" | "keys"> {
  const shop = `CREATE DATABASE shop; CREATE TABLE shop.orders (id int PRIMARY KEY);
    CREATE USER shop; GRANT ALL ON shop.* TO shop;`;
  const local = `${client} -S /run/mysqld/mysqld.sock`;
  return {
    unit,
    port: 3306,
    prepare: async (host, site) => {
      await install(host, at(site, without(other, OPTIONS)));
      await host.run(`install -d -o mysql /run/mysqld; systemctl restart ${unit}`);
      if (site === "a") await host.run(`${local} <<'SQL'\n${without(other, GRANTS)}${shop}\nSQL`);
    },
    write: (row) => `${client} -h ${VIP} -u shop -e 'REPLACE INTO shop.orders VALUES (${row})'`,
    count: `${local} -Ne 'SELECT count(*) FROM shop.orders'`,
  };
}

const MARIADB: Product = {
  program: "/usr/sbin/mariadbd",
  keys: MYSQL_KEYS,
  ...mysqlFamily("mariadb", "mariadb", "MySQL", (host, options) => {
    host.write("/etc/mysql/mariadb.conf.d/90-pointsman.cnf", options);
    return addDebiansUnit(host, "mariadb");
  }),
};

/** Debian has no MySQL, so the unit is the test's own. */
const MYSQL: Product = {
  program: `${MYSQL_BIN}/mysqld`,
  keys: `${MYSQL_KEYS.replaceAll("mariadb", "mysql")}        bin: ${MYSQL_BIN}\n`,
  ...mysqlFamily("mysql", `${MYSQL_BIN}/mysql`, "MariaDB", async (host, options) => {
    host.write(
      "/etc/my.cnf",
      `[mysqld]\ndatadir=/var/lib/mysql\n${PRODUCTS.mysql.small.replaceAll(" ", "\n")}\n`,
    );
    await host.run(
      `rm -r /etc/mysql /var/lib/mysql/*; ${MYSQL_BIN}/mysqld --initialize-insecure --user=mysql`,
    );
    appendFileSync(host.outside("/etc/my.cnf"), options);
    await host.addUnits({
      "mysql.service": `[Service]\nType=notify\nUser=mysql\nExecStart=${MYSQL_BIN}/mysqld
Restart=on-failure\nRestartForceExitStatus=16\nEnvironment=MYSQLD_PARENT_PID=1`,
    });
  }),
};

const REDIS_CLI = "redis-cli -e --no-auth-warning -a CLIENTS_SECRET";
const REDIS: Product = {
  program: "redis-server",
  unit: "redis-server",
  port: 6379,
  keys: REDIS_KEYS,
  prepare: async (host, site) => {
    await addDebiansUnit(host, "redis-server");
    appendFileSync(host.outside("/etc/redis/redis.conf"), at(site, REDIS_OPTIONS));
    // PrivateDevices needs that directory.
    await host.run("mkdir -p /dev/shm; systemctl restart redis-server");
  },
  write: (row) => `${REDIS_CLI} -h ${VIP} SADD orders ${row}`,
  count: `${REDIS_CLI} SCARD orders`,
};

async function setUp({ prepare, unit, keys }: Product, on: Deployment, site: HostName): Promise<void> {
  const host = on.systemd(site);
  const path = (key: string): string => new RegExp(`${key}: (\\S+)`).exec(keys)?.[1] ?? assert.fail(key);
  await host.run(NONLOCAL);
  await prepare(host, site);
  if (site === "b") await host.run(`systemctl stop ${unit}; find ${path("data")} -mindepth 1 -delete`);
  host.write(path("secretFile"), "SECRET\n", 0o600);
  appendFileSync(host.outside("/etc/pointsman/agent.yaml"), keys);
  await host.run("systemctl enable --now pointsman-agent");
  await until("the agent names its sandbox", () => readFileSync(host.log, "utf8").includes("agent units"));
  await host.run(UNITS);
}

/** A client writes one more row, which reaches both sites, and nothing is left to warn of. */
async function settled(product: Product, on: Deployment, primary: HostName, row: number): Promise<void> {
  const slowly = { everyMs: 500, timeoutMs: 90_000 };
  await on.report(`${primary} is primary`, ({ group }) => group.ticket.site === primary);
  const write = `ip address | grep -F ${VIP}/; timeout 5 ${product.write(row)}`;
  await until("a client writes", () => on.systemd(primary).run(write), slowly);
  for (const site of HOSTS)
    await until(
      `${site} has all rows`,
      async () => (await on.systemd(site).run(product.count)) === `${row}`,
      slowly,
    );
  await on.report(
    "the group is ready",
    ({ readiness }) => readiness?.state === "ready" && readiness.warnings.length === 0,
  );
  const isServed = (): Promise<boolean> =>
    on
      .systemd(primary)
      .run(write)
      .then(() => true);
  await on.expectTrueStatus("served", PLACES, { isServed });
}

for (const [name, product] of Object.entries({ Redis: REDIS, MariaDB: MARIADB, MySQL: MYSQL })) {
  const skip = skipTickets() || skipWithoutSystemd() || skipWithout(product.program);
  test(`the guide leads ${name} to a failover and back`, { skip, timeout: 600_000 }, async (t) => {
    assert.deepEqual(UNTESTED, [], "these blocks are not tested");
    await withDeployment(
      {
        root: THIS,
        service: { port: product.port, setUp: async () => {} },
        edit: (document) => {
          document.timings = { lease: "8s" };
          Object.assign(document.groups[GROUP] ?? {}, {
            data: { loss: "16MB" },
            stability: "1s",
            holdDown: "1s",
          });
        },
        underSystemd: (on, site) => setUp(product, on, site),
      },
      async (on) => {
        await act(t, "the empty host becomes a standby, and no setting is missing", async () => {
          await settled(product, on, "a", 1);
          for (const site of HOSTS)
            assert.match(await on.systemd(site).run(CHECK), /^database of shop.* ok$/m);
        });
        await act(t, "the server is killed, fails to start, and rejoins once it can", async () => {
          // A failover could lose writes, so it comes only if neither systemd nor the agent can restart the server.
          const a = on.systemd("a");
          await a.addUnits({
            [`${product.unit}.service.d/once.conf`]:
              "[Service]\nRestart=no\nExecStartPre=+test ! -e /run/broken",
          });
          await a.run(`touch /run/broken; ${KILL.replace("postgresql@15-main", product.unit)}`);
          await on.report("the failover begins", ({ group }) => group.plan?.kind === "failover");
          await a.run("rm /run/broken; systemctl reset-failed");
          await settled(product, on, "b", 2);
        });
        await act(t, "the group moves back", async () => {
          const { exit, stdout, stderr } = await on.command("c", MOVE_BACK.trim().split(" ").slice(1));
          assert.equal(exit, 0, stdout + stderr);
          await settled(product, on, "a", 3);
        });
      },
    );
  });
}
