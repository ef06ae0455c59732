/** Adopting a standby whose connection is protected, and what the check says about certificates. */
import assert from "node:assert/strict";
import { appendFileSync, chmodSync, chownSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeCertificates, serverSettings } from "../../support/database-certificates.js";
import { until } from "../../support/until.js";
import { rejoinJob, type Site } from "./postgresql.fixture.js";
import { alone, copyByHand, faultsOf, paired, RELOAD } from "./postgresql-plays.fixture.js";

const RECEIVER = "SELECT pid FROM pg_stat_wal_receiver WHERE status = 'streaming'";

async function admit(site: Site, ...lines: string[]): Promise<void> {
  writeFileSync(`${site.data}/pg_hba.conf`, ["local all,replication postgres peer", ...lines].join("\n"));
  await site.sql(RELOAD);
}

async function enableTls(site: Site, name: string): Promise<string> {
  const directory = join(site.data, "../tls");
  makeCertificates(directory, { server: name });
  appendFileSync(`${site.data}/postgresql.conf`, serverSettings(directory));
  await site.sql(RELOAD);
  return directory;
}

alone("a stream is left alone until the agent can connect as securely", async ({ a, b }) => {
  const tls = await enableTls(a, "DNS:localhost");
  await a.sql("CREATE ROLE stranger LOGIN REPLICATION");
  await admit(a, "hostssl all,replication all all cert");
  await copyByHand(a, b, "-R");
  const files = "sslrootcert=../tls/ca.crt&sslcert=../tls/stranger.crt&sslkey=../tls/stranger.key";
  const uri = `postgresql://stranger@localhost:${a.port}?sslmode=verify-full&${files}`;
  await b.sql(`ALTER SYSTEM SET primary_conninfo = '${uri}'`, RELOAD);
  const receiver = await until(
    "it streams",
    async () => (await b.sql(`${RECEIVER} AND sender_host = 'localhost'`)) || false,
  );
  await a.lead();
  const assertLeftAlone = async (remedy: RegExp): Promise<void> => {
    assert.equal((await b.attempt(rejoinJob(a))).kind, "failed");
    assert.match(await faultsOf(b), remedy);
    assert.equal(await b.sql(RECEIVER), receiver);
  };
  await assertLeftAlone(/write a name from its certificate in `hosts.a`/);
  const hosts = { ...b.config.hosts, a: `localhost:${a.port}` };
  await b.reopen({ hosts });
  await assertLeftAlone(/set `user` to the certificate's role/);
  const security = { sslcert: `${tls}/pointsman.crt`, sslkey: `${tls}/pointsman.key` };
  await b.reopen({ hosts, security });
  await admit(a, "hostssl postgres all all cert");
  await assertLeftAlone(/add `hostssl postgres,replication pointsman \S+ cert`/);
  await admit(a, "hostssl all,replication all all cert");
  await b.join(a);
  assert.match(await b.sql("SHOW primary_conninfo"), /sslmode='verify-full'/);
  assert.equal(await faultsOf(b), "");
  assert.match(await faultsOf(a), /set `tls.certFile`/);

  // Neither the comment nor the agent's directory is needed while it streams.
  await b.sql("ALTER SYSTEM SET work_mem = '5MB'");
  rmSync(join(b.data, "../../state/b"), { recursive: true });
  await b.reopen({ hosts });
  await until("it still follows", async () => (await b.database.read()).following === a.id);
  await b.lead();
  await b.reopen();
  assert.match(await faultsOf(b), /does not match host name/);
});

paired("the check names weakened connections, unusable files and expiry", async ({ a, b }, t) => {
  const tls = await enableTls(a, "IP:127.0.0.1");
  appendFileSync(
    `${b.data}/postgresql.auto.conf`,
    "# replaced by Pointsman: primary_conninfo = 'password=secret sslmode=''verify-full'''\n",
  );
  const [caution] = await b.database.check(true);
  assert.equal(caution?.code, "database_caution");
  assert.match(caution.message, /without sslmode=verify-full, unlike your former/);

  const sslkey = `${tls}/pointsman.key`;
  const security = {
    sslmode: "verify-full",
    sslrootcert: `${tls}/ca.crt`,
    sslcert: `${tls}/pointsman.crt`,
    sslkey,
  };
  await b.reopen({ security: { ...security, channel_binding: "require" } });
  await b.join(a);
  assert.equal(await faultsOf(b), "");
  assert.match(await faultsOf(a), /site a connects without channel_binding=require, .* unlike site b/);

  const later = Date.now() + 350 * 86_400_000;
  const clock = t.mock.method(Date, "now", () => later);
  assert.match(await faultsOf(b), /pointsman.crt is valid only until.*\n.*ca.crt is valid only until/);
  await a.reopen({ security });
  assert.match(await faultsOf(a), /server.crt is valid only until.*set `ssl = on`/s);
  clock.mock.restore();
  await a.reopen();

  chmodSync(sslkey, 0o640);
  assert.match(await faultsOf(b), /chmod 600 \S+pointsman.key/);
  chownSync(sslkey, 0, 0);
  assert.match(await faultsOf(b), /postgres cannot read \S+pointsman.key/);

  // What came from the agent's file goes with it.
  await b.reopen();
  await b.join(a);
  assert.doesNotMatch(await b.sql("SHOW primary_conninfo"), /sslmode/);
});
