/** Verified TLS and the limit on replies, against real servers. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, copyFileSync } from "node:fs";
import { createConnection, createServer } from "node:net";
import { Session } from "../../../src/kinds/databases/mysql/session.js";
import { exec, PASSWORD } from "../../e2e/harness/data/mysql-instance.js";
import { makeCertificates } from "../../support/database-certificates.js";
import { until } from "../../support/until.js";
import { type Play, paired, rejoinJob, type Site } from "./mysql.fixture.js";

async function statusOf(site: Site): Promise<string> {
  const connection = await site.connect();
  return JSON.stringify((await connection.query("SHOW REPLICA STATUS").finally(() => connection.end()))[0]);
}

const verifies: Play = async ({ a, b, c }) => {
  const top = a.file("../../tls");
  makeCertificates(
    top,
    { server: `IP:${a.host}`, right: `IP:${a.host}`, misnamed: "DNS:localhost" },
    "mysql",
  );
  const tls = { caFile: `${top}/ca.crt`, certFile: `${top}/pointsman.crt`, keyFile: `${top}/pointsman.key` };
  const verify = (site: Site): Promise<void> => {
    site.config = { ...site.config, tls };
    return site.reopen();
  };
  await verify(b);
  // MySQL, and MariaDB since 11.4, make a certificate of their own.
  const hasOwn = a.isMysql || `${await a.sql("SELECT @@have_ssl")}` === "YES";
  assert.match(await b.faults(), hasOwn ? /a CA in `tls.caFile`/ : /set `ssl_cert`/);
  assert.equal(await b.must({ kind: "upkeep" }), "nothing was due", "a working stream is left alone");

  appendFileSync(
    a.keys.config,
    `ssl_ca=${top}/ca.crt\nssl_cert=${top}/server.crt\nssl_key=${top}/server.key\n`,
  );
  await a.kill();
  await verify(a);
  await a.lead();
  await exec(["chown", "root", tls.keyFile]);
  assert.match(await b.faults(), /mysql cannot read .*`tls.keyFile`/);
  await exec(["chown", "mysql", tls.keyFile]);
  assert.match(await b.upkeep(), /settings in `tls`/);
  await a.sql("ALTER USER pointsman@'%' REQUIRE X509");
  await b.join(a);
  assert.match(await statusOf(b), /Verify_Server_Cert":"Yes/);
  assert.equal(await b.must({ kind: "upkeep" }), "nothing was due");

  const present = async (name: string): Promise<void> => {
    for (const end of ["crt", "key"]) copyFileSync(`${top}/${name}.${end}`, `${top}/server.${end}`);
    await a.sql(a.isMysql ? "ALTER INSTANCE RELOAD TLS" : "FLUSH LOCAL SSL");
    await b.sql("STOP REPLICA; START REPLICA");
  };
  for (const [name, why] of [
    ["misnamed", /does not match/],
    ["other-ca", /self.signed/],
  ] as const) {
    await present(name);
    await until("the replica refuses it", async () => /Last_IO_Error":"[^"]*SSL/.test(await statusOf(b)));
    assert.match(await a.must({ kind: "verify" }), /this server answers/);
    await b.refuses(rejoinJob(a), why);
    assert.match(await b.faults(), /`tls.caFile`, for the name in `hosts.a`/);
  }
  await present("right");
  await b.join(a);

  await a.sql(`CREATE USER reader IDENTIFIED BY 'sesame'`);
  for (const login of [
    { address: { path: a.file("../s") }, user: "pointsman", password: PASSWORD },
    { address: { host: a.host, port: a.port }, user: "reader", password: "sesame" },
  ]) {
    const session = new Session("a", async () => login);
    const megabytes = (count: number) =>
      session.run("SELECT REPEAT('x', 1048576);".repeat(count).slice(0, -1));
    try {
      await assert.rejects(megabytes(20), /larger than 16 MiB/);
      for (const _ of [1, 2]) assert.equal((await megabytes(10)).length, 11);
    } finally {
      session.end();
    }
  }

  await verify(c);
  assert.match(await c.join(a), /after a copy/);
};

paired(
  "a certificate that fails does not hide another server at the virtual address",
  async ({ a, b }, t) => {
    const top = a.file("../../tls");
    makeCertificates(top, {}, "mysql");
    a.config = { ...a.config, tls: { caFile: `${top}/ca.crt` } };
    await a.reopen();
    assert.match(await a.must({ kind: "verify" }), /this server answers/);
    const relay = createServer((near) => {
      const far = createConnection(b.port, b.host).on("error", () => near.destroy());
      near
        .on("error", () => far.destroy())
        .pipe(far)
        .pipe(near);
    }).listen(a.port, "127.0.0.3");
    t.after(() => void relay.close());
    await once(relay, "listening");
    a.address = "127.0.0.3";
    await a.reopen();
    await a.refuses({ kind: "verify" }, /another server answers at 127.0.0.3/);
  },
);

// Since 11.4, MariaDB does not check the name of a server at 127.0.0.1.
paired("replication and copies use verified TLS", verifies, undefined, "127.0.0.2");
