/** `tcp` checks against real MySQL and MariaDB servers, which block a host whose connections end before a login. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import mysql from "mysql2/promise";
import { createProber } from "../../../src/kinds/checks/prober.js";
import { AS_OWNER } from "../../e2e/harness/data/mysql-instance.js";
import { until } from "../../support/until.js";
import { alone } from "../databases/mysql.fixture.js";

/** A server counts the errors only of an address that has a name, and is not 127.0.0.1. */
const WITNESS = "127.0.0.9";
const ERRORS_MAX = 3;

alone("checks get no host blocked, and with their account leave no line in the log", async ({ a }, t) => {
  const hosts = a.file("../hosts");
  writeFileSync(hosts, `127.0.0.1 localhost\n${WITNESS} witness\n`);
  await a.kill();
  const stock = a.isMysql ? "" : "log_warnings=2\n";
  // MySQL ignores a later line that turns this off.
  const options = readFileSync(a.keys.config, "utf8").replace("skip_name_resolve=ON", "");
  writeFileSync(a.keys.config, `${options}max_connect_errors=${ERRORS_MAX}\n${stock}`);
  await a.start([
    "unshare",
    "--mount",
    "sh",
    "-ec",
    'mount --bind "$0" /etc/hosts; exec "$@"',
    hosts,
    ...AS_OWNER,
  ]);

  const ended: Promise<unknown>[] = [];
  const relay = createServer((socket) => {
    const onward = connect({ host: a.host, port: a.port, localAddress: WITNESS });
    ended.push(new Promise((resolve) => onward.on("close", resolve)));
    socket.on("error", () => onward.end()).pipe(onward);
    onward.on("error", () => socket.destroy()).pipe(socket);
    socket.on("close", () => onward.resume());
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  const at = { host: "127.0.0.1", port: (relay.address() as AddressInfo).port };
  const prober = createProber();
  t.after(() => {
    prober.close();
    relay.close();
  });
  const check = async (more: { expect?: string } = {}): Promise<void> => {
    for (let left = 3 * ERRORS_MAX; left > 0; left--) {
      const count = ended.length;
      assert.equal((await prober.run({ kind: "tcp", ...at, ...more }, 5000)).kind, "ok");
      await until("the check has arrived", () => ended.length > count);
      await Promise.all(ended);
    }
  };
  const logIn = async (): Promise<void> => (await mysql.createConnection({ ...at, user: "app" })).end();

  await check();
  await logIn();
  await check({ expect: "_password" });
  await logIn();

  await a.sql("SET GLOBAL read_only = OFF; CREATE USER pointsman_check");
  const log = readFileSync(a.log, "utf8");
  await check();
  await logIn();
  const added = readFileSync(a.log, "utf8").slice(log.length).split("\n");
  assert.deepEqual(
    added.filter((line) => line !== "" && !line.includes("user: 'root'")),
    [],
  );

  for (let left = 3 * ERRORS_MAX; left > 0; left--) {
    const socket = connect(at);
    await once(socket, "data");
    socket.destroy();
    await Promise.all(ended);
  }
  await assert.rejects(logIn(), /is blocked/, "this server does not count the host's errors");
});
