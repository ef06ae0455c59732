/** Other distributions' packages in the guided setup. Scripts stand in for their programs. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { siteId } from "../../../src/core/base/ids.js";
import { MYSQL_FAMILY } from "../../../src/kinds/databases/mysql/setup/setup.js";
import { Session } from "../../../src/kinds/databases/redis/session.js";
import { REDIS_FAMILY } from "../../../src/kinds/databases/redis/setup/setup.js";
import type { Instance, Product } from "../../../src/kinds/databases/setup/product.js";
import { scratchDirectory } from "../../support/directories.js";

/** Writes the program below a new `/usr`, and returns that. */
function install(t: TestContext, program: string, script: string): string {
  const usr = scratchDirectory(t, "package");
  mkdirSync(dirname(join(usr, program)));
  writeFileSync(join(usr, program), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return usr;
}

/** `options`: what its option files have. Like the real help, this one is longer than a program's usual output. */
function mariadbd(builtIn: string, options: string): string {
  return `case "$*" in
    --version) echo "$0  Ver 11.8.9-MariaDB for Linux on x86_64";;
    *--print-defaults) echo "$0 would have been started with the following arguments:"; echo ${options};;
    *"--help --verbose") echo '--------------------------------- -------------'
      echo 'datadir                           ${builtIn}'; yes 'variable                          0' | head -n 3000;;
  esac`;
}

async function locate(product: Product, ...argv: string[]): Promise<Instance> {
  return (
    (await product.locate({ unit: "server", pid: null, argv, env: {} })) ?? assert.fail("it is not found")
  );
}

test("Ubuntu 26.04: a stopped MariaDB's data is where its program says, unless an option names it", async (t) => {
  for (const [options, data] of [
    ["--port=3306", "/var/lib/mariadb"],
    ["--datadir=/srv/shop", "/srv/shop"],
  ] as const) {
    const usr = install(t, "sbin/mariadbd", mariadbd("/var/lib/mariadb/", options));
    assert.equal((await locate(MYSQL_FAMILY, `${usr}/sbin/mariadbd`)).data, data);
  }
  const silent = install(t, "sbin/mariadbd", mariadbd("", ""));
  await assert.rejects(locate(MYSQL_FAMILY, `${silent}/sbin/mariadbd`), /add `datadir`/);
});

test("SUSE: a stopped MariaDB is found behind its unit's script, with the file of its instance", async (t) => {
  const options = '$([ "$1" != --defaults-file=/etc/myshop.cnf ] || echo --port=3307 --datadir=/srv/shop)';
  const usr = install(t, "sbin/mysqld", mariadbd("/var/lib/mysql/", options));
  for (const folder of ["lib", "libexec"]) {
    const found = async (...words: string[]): Promise<unknown[]> => {
      const helper = `${usr}/${folder}/mysql/mysql-systemd-helper`;
      const { kind, config, data, port } = await locate(MYSQL_FAMILY, helper, "start", ...words);
      return [kind, config, data, port];
    };
    assert.deepEqual(await found(), ["mariadb", "/etc/my.cnf", "/var/lib/mysql", 3306]);
    assert.deepEqual(await found("shop"), ["mariadb", "/etc/myshop.cnf", "/srv/shop", 3307]);
  }
});

test("RHEL 9: Redis 6.2 is refused for its version, before anything logs in", async (t) => {
  const usr = install(t, "bin/redis-server", "echo 'Redis server v=6.2.7 sha=00000000:0 bits=64'");
  writeFileSync(`${usr}/redis.conf`, `dir ${usr}\n`);
  const instance = await locate(REDIS_FAMILY, `${usr}/bin/redis-server`, `${usr}/redis.conf`);
  const password = { file: `${usr}/secret`, make: () => assert.fail(), fetch: () => assert.fail() };
  for (const site of ["a", "b"].map(siteId)) {
    const place = { group: "shop", site, stateDir: usr, addresses: [], hasLease: "false" };
    const task = {
      instance,
      place,
      hosts: {},
      serving: siteId("a"),
      isSynchronous: false,
      password,
      records: [],
      issuer: null,
    };
    await assert.rejects(REDIS_FAMILY.needs(task), /version 6\.2\.7: the agent needs Redis 7 or later/);
  }
});

test("RHEL 9: a running Redis 6.2 is called too old when it rejects INFO with several sections", async (t) => {
  const server = createServer((socket) =>
    socket.on("error", () => {}).on("data", () => socket.write("-ERR syntax error\r\n")),
  ).listen(0, "127.0.0.1");
  t.after(() => void server.close());
  await once(server, "listening");
  const session = await Session.open(
    { host: "127.0.0.1", port: (server.address() as AddressInfo).port },
    5000,
  );
  t.after(() => session.end());
  await assert.rejects(session.info(), { code: "database_setup", message: /too old: install version 7/ });
});
