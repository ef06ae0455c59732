/** What the guided setup finds and prints on two hosts with systemd, without a cluster. */
import assert from "node:assert/strict";
import { join, relative } from "node:path";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { LAB_DATABASES, type LabDatabase } from "../../e2e/harness/lab/databases.js";
import { Terminal } from "../../e2e/harness/lab/terminal.js";
import { Host } from "../../e2e/harness/tickets/host.js";
import { INSTALLED, Systemd, skipWithoutSystemd } from "../../e2e/harness/tickets/systemd.js";
import { scratchDirectory } from "../../support/directories.js";
import { NetLab } from "../../support/netns.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { THIS } from "../../upgrade/packages.js";

const PROGRAM = join(INSTALLED, relative(THIS, fileURLToPath(new URL("./take.fixture.js", import.meta.url))));
const SECRET = "/etc/pointsman/shop.secret";

class Site extends Systemd {
  name = "";

  /** A question beyond the answers gets Ctrl-D. */
  take(port: number, ...answers: string[]): Promise<string> {
    const line = `node ${PROGRAM} ${this.name} ${port}`;
    const answer = (prompt: string): string | undefined =>
      prompt === "> " ? (answers.shift() ?? "\x04") : undefined;
    return new Terminal(this.entering, line, answer).succeeds();
  }
}

type Body = (a: Site, b: Site, database: LabDatabase) => Promise<void>;

async function withSites(t: TestContext, database: LabDatabase, body: Body): Promise<void> {
  const [directory, net] = [scratchDirectory(t, "take"), NetLab.create({ sites: 2, carriers: 1 })];
  const sites: Site[] = [];
  const boot = async (name: string, number: number): Promise<Site> => {
    const host = await Host.boot(net, number, join(directory, name));
    host.install(THIS);
    const site = Object.assign(new Site(host), { name });
    sites.push(site);
    await site.boot();
    await database.install(site, name === "a");
    return site;
  };
  try {
    await body(await boot("a", 1), await boot("b", 2), database);
  } finally {
    for (const site of sites) site.powerOff();
    net.destroy();
  }
}

function scene(product: string, name: string, body: Body): void {
  const database = LAB_DATABASES[product] ?? assert.fail(product);
  const skip = skipWithoutSystemd() || skipWithout(database.program);
  test(`${product}: ${name}`, { skip, timeout: 600_000 }, (t) => withSites(t, database, body));
}

function blockIn(output: string): Record<string, unknown> {
  return Object.values<Record<string, unknown>>(JSON.parse(/^\{.*/m.exec(output)?.[0] ?? "{}"))[0] ?? {};
}

for (const product of Object.keys(LAB_DATABASES))
  scene(product, "both hosts are found, and nothing is missing after one answer", async (a, b, database) => {
    const { port, data, unit, restarts } = database;
    const first = await a.take(port, "yes");
    const password = a.read(SECRET).trim();
    const second = await b.take(port, password, "yes");
    assert.equal(first.includes("RESTART"), restarts, first);
    for (const [site, output] of [
      [a, first],
      [b, second],
    ] as const) {
      assert.deepEqual([blockIn(output)["data"], blockIn(output)["unit"]], [data, unit]);
      assert.ok(!output.includes(password), output);
      assert.deepEqual(blockIn(await site.take(port)), blockIn(output));
      assert.equal(await site.run(`stat -c '%a %U' ${SECRET}`), "600 root");
    }
    assert.doesNotMatch(second, /WITH DATA|HAVE DATA/);
    // A reboot must neither make a second primary, nor fill the directory with what a copy would stumble over.
    await b.shutDown();
    await b.boot();
    await b.take(port);
  });

scene(
  "PostgreSQL",
  "a wrong port, a stopped primary and somebody's data are named",
  async (a, b, { port, data, unit }) => {
    await assert.rejects(
      b.take(5999),
      /no database for port 5999, only .*15\/main at port 5432.*15\/shop at port 5433/,
    );
    await a.run("systemd-run -u web node -e 'net.createServer().listen(8080)'");
    await until("it names the other program", () =>
      assert.rejects(a.take(8080), /8080 belongs to/).then(() => true),
    );
    await a.run(`systemctl stop ${unit}`);
    await assert.rejects(a.take(port), /PostgreSQL is not running/);
    await a.run(
      `sed -i '1i host all all all reject' /etc/postgresql/15/shop/pg_hba.conf; systemctl start ${unit}`,
    );
    await assert.rejects(b.take(port, "early"), /pg_hba.conf/);
    await b.run(`rm ${SECRET}`);
    await a.take(port, "yes");
    await b.run(
      `systemctl start ${unit}; cd /; runuser -u postgres -- psql -p ${port} -c 'CREATE TABLE own ()'`,
    );
    await assert.rejects(b.take(port, a.read(SECRET).trim(), ""), /WITH DATA.*is unchanged/s);
    await b.run(`systemctl is-active ${unit}`);
    await b.take(port, "yes");
    await b.run(
      `[ -e ${data}.before-pointsman/PG_VERSION ]; [ -z "$(ls -A ${data})" ]; systemctl is-active postgresql@15-main`,
    );
    // A standby that exists already keeps its data.
    await b.run(`cd /; runuser -u postgres -- pg_basebackup -Rw -c fast -h 10.0.1.1 -p ${port} -U pointsman -D ${data}
    systemctl start ${unit}`);
    await b.take(port);
    await b.run(`systemctl is-active ${unit}`);
  },
);

scene(
  "MariaDB",
  "an existing replica keeps running, and is not taken for the primary",
  async (a, b, { port }) => {
    await a.take(port, "yes");
    const password = a.read(SECRET).trim();
    b.write("/etc/mysql/mariadb.conf.d/60-shop.cnf", "[mysqld]\nserver_id = 7\n");
    const source = `MASTER_HOST = '10.0.1.1', MASTER_USER = 'pointsman', MASTER_PASSWORD = '${password}'`;
    await b.run(`systemctl restart mariadb; mariadb -e "CHANGE MASTER TO ${source}; START REPLICA"`);
    await until("it has the accounts", () => b.run(`mariadb -e "SHOW GRANTS FOR pointsman@'10.0.2.1'"`));
    const output = await b.take(port, password, "yes");
    assert.match(output, /RESTART/);
    assert.doesNotMatch(output, /MOVE|server_id/);
    await a.run("mariadb -e 'SET GLOBAL read_only = ON'");
    await assert.rejects(b.take(port), /site a is meant to serve, but/);
  },
);

scene("Valkey", "with the default user off, the agent gets its own", async (a, b, { port, unit }) => {
  const file = "/etc/valkey/shop.conf";
  await a.run(`echo 'user default off' >> ${file}; systemctl restart ${unit}`);
  const refusal = await until("it asks for a user", () =>
    a.take(port).then(
      () => null,
      ({ message }) => /add `(user .*?)`/.exec(message),
    ),
  );
  await a.run(`echo '${refusal[1]}' >> ${file}; systemctl restart ${unit}`);
  assert.equal(blockIn(await until("it answers", () => a.take(port, "yes")))["user"], "pointsman");
  assert.equal(blockIn(await b.take(port, a.read(SECRET).trim(), "yes"))["user"], "pointsman");
  // As a replica, it stays.
  await b.run(`systemctl start ${unit}`);
  assert.doesNotMatch(await until("it answers", () => b.take(port)), /These lines/);
});
