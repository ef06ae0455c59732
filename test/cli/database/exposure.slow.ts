/** Whom the guided setup lets in, and how it encrypts, on two hosts with systemd and without a cluster. */
import assert from "node:assert/strict";
import { until } from "../../support/until.js";
import { AGENT, blockIn, newAuthority, SECRET, type Site, scene } from "./sites.js";

/** The addresses at which something listens at that port. */
async function addressesAt(site: Site, port: number): Promise<string[]> {
  const listed = await site.run(`ss -Hltn 'sport = :${port}'`);
  return [...listed.matchAll(/ \[?([^\s[\]]+)\]?:\d+ /g)]
    .map(([, address = ""]) => address)
    .filter((one) => one !== "::1")
    .sort();
}

function asAgent(site: Site, verb: string, output: string): Promise<string> {
  return site.run(`node ${AGENT} ${site.name} ${verb} '${/^\{.*/m.exec(output)?.[0]}'`);
}

scene(
  "Redis",
  "without a password, it stays on its own addresses",
  async (a, b, { port, unit, listening }) => {
    const configure = (site: Site, text: string): Promise<string> =>
      site.run(`printf '\n%s\n' '${text}' >> ${listening.file}; systemctl restart ${unit}`);
    await configure(a, 'requirepass ""\nprotected-mode no');
    await assert.rejects(a.take(port, "yes"), /every address, without a password/);
    await configure(a, "bind 127.0.0.1");
    await assert.rejects(a.take(port, "yes"), /does not listen at 10.0.1.1.*cannot admit only some hosts/);
    await configure(a, "bind 127.0.0.1 10.0.1.1");
    await assert.rejects(a.take(port, "yes"), /listen at 10.50.0.10. That would admit .* no password/);
    for (const site of [a, b]) site.variables = "BY_NAME=1";
    const first = await a.take(port, "yes");
    await configure(b, "bind 0.0.0.0");
    b.variables = "BY_NAME=1 PRIVATE_LINK=1";
    await assert.rejects(b.take(port, "yes"), /leave out --private-link/);
    b.variables = "BY_NAME=1";
    const second = await b.take(port, "yes");
    await b.run(`systemctl start ${unit}`);
    for (const at of [port, 16379]) {
      assert.deepEqual(await addressesAt(a, at), ["10.0.1.1", "127.0.0.1"]);
      assert.deepEqual(await addressesAt(b, at), ["10.0.2.1", "127.0.0.1"]);
    }
    const tls = "redis-cli -e -h 10.0.1.1 -p 16379 --tls --cacert /etc/ssl/pointsman-shop/ca.crt";
    const own = "--cert /etc/ssl/pointsman-shop/server.crt --key /etc/ssl/pointsman-shop/server.key";
    assert.equal(await b.run(`${tls} ${own} PING`), "PONG");
    await assert.rejects(b.run(`${tls} PING`));

    // The cluster gets a new CA, and both hosts join again.
    assert.equal(await asAgent(a, "renew", first), "null");
    const next = await newAuthority();
    for (const [site, output] of [
      [a, first],
      [b, second],
    ] as const) {
      site.trust(next);
      assert.match(await asAgent(site, "renew", output), /has loaded them/);
    }
    assert.equal(await b.run(`${tls.replace("/etc/ssl/pointsman-shop", "/root/ca")} ${own} PING`), "PONG");

    // What 0.4.0 and 0.5.0 did.
    assert.equal(await asAgent(a, "exposures", first), "");
    await configure(a, listening.formerWildcard);
    const found = await asAgent(a, "exposures", first);
    assert.match(found, /^fails: an earlier `join` opened every address, without a password/);
    await a.run(/run `(.*?)`/.exec(found)?.[1] ?? assert.fail(found));
    assert.deepEqual(await addressesAt(a, port), ["10.0.1.1", "127.0.0.1"]);
    assert.equal(await asAgent(a, "exposures", first), "");
  },
);

scene(
  "Redis",
  "a running replica moves to TLS, and both servers gain the virtual address",
  async (a, b, { port, unit, listening }) => {
    await a.run(`echo 'bind 127.0.0.1 10.0.1.1' >> ${listening.file}; systemctl restart ${unit}`);
    const password = await a.run(`grep ^requirepass ${listening.file}`);
    const replica = [
      "bind 127.0.0.1 10.0.2.1",
      password,
      password.replace("requirepass", "masterauth"),
      `replicaof 10.0.1.1 ${port}`,
    ];
    b.write(listening.file, `${b.read(listening.file)}${replica.join("\n")}\n`);
    await b.run(`systemctl restart ${unit}`);
    assert.doesNotMatch(await a.take(port, "yes"), /RESTART/);
    assert.doesNotMatch(await b.take(port, a.read(SECRET).trim(), "yes"), /RESTART|MOVE/);
    const info = `REDISCLI_AUTH="$(cat ${SECRET})" redis-cli INFO replication`;
    for (const after of ["the setup", "a restart"]) {
      await until(`it follows after ${after}`, async () =>
        /master_port:16379\s+master_link_status:up/.test(await b.run(info)),
      );
      assert.deepEqual(await addressesAt(a, port), ["10.0.1.1", "10.50.0.10", "127.0.0.1"]);
      assert.deepEqual(await addressesAt(b, port), ["10.0.2.1", "10.50.0.10", "127.0.0.1"]);
      await b.run(`systemctl restart ${unit}`);
    }
  },
);

scene(
  "PostgreSQL",
  "rules that an address would bring to life stop the setup",
  async (a, b, { port, unit, data, listening }) => {
    const hba = "/etc/postgresql/15/shop/pg_hba.conf";
    const psql = `cd /; runuser -u postgres -- psql -Atp ${port}`;
    for (const site of [a, b]) site.variables = "BY_NAME=1";
    await a.run(`sed -i /^listen_addresses/d ${listening.file}; cd /etc/postgresql/15/shop
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=own -keyout own.key -out own.crt; chown postgres own.key
    printf '%s\\n' 'ssl = on' "ssl_cert_file = '$PWD/own.crt'" "ssl_key_file = '$PWD/own.key'" >> ${listening.file}
    systemctl restart ${unit}`);
    await assert.rejects(
      a.take(port, "yes"),
      /listen at 10.0.1.1. That would admit .*host postgres shop 10.0.0.0\/8 trust/,
    );
    await a.run(`sed -i /^host.postgres.shop/d ${hba}`);
    const first = await a.take(port, "yes");
    assert.deepEqual(blockIn(first)["tls"], { mode: "require", options: { channel_binding: "require" } });
    assert.deepEqual(await addressesAt(a, port), ["10.0.1.1", "127.0.0.1"]);
    assert.match(
      await a.run(`${psql} -c 'SHOW ssl_cert_file'; [ ! -e /etc/ssl/pointsman-shop ]`),
      /own.crt$/,
    );

    await b.run(`printf '%s\\n' "listen_addresses = '*'" 'ssl = off' >> ${listening.file}`);
    await assert.rejects(
      b.take(port, a.read(SECRET).trim(), "yes"),
      /admit clients that site a refuses: remove `host postgres shop/,
    );
    await b.run(`sed -i /^host.postgres.shop/d ${hba}`);
    await b.take(port);
    await b.run(`cd /; runuser -u postgres -- pg_basebackup -Rw -c fast -h 10.0.1.1 -p ${port} -U pointsman -D ${data}
    systemctl start ${unit}`);
    assert.deepEqual(await addressesAt(b, port), ["10.0.2.1", "127.0.0.1"]);
    await a.run(
      `cd /; runuser -u postgres -- psql -wc SELECT 'host=10.0.2.1 port=${port} user=pointsman dbname=postgres sslmode=require channel_binding=require'`,
    );
    assert.equal(await asAgent(a, "exposures", first), "");

    // What 0.4.0 and 0.5.0 appended, and then an operator's own wildcard, which their paragraph follows.
    const narrow = a.read(listening.file);
    a.write(listening.file, `${narrow}\n${listening.formerWildcard}\n`);
    assert.match(await asAgent(a, "exposures", first), /^warning: an earlier `join`.*'localhost,10.0.1.1'/);
    a.write(listening.file, `${narrow}\n${listening.formerWildcard.replace("\n", "\n\n")}\n`);
    assert.equal(await asAgent(a, "exposures", first), "");
  },
);

scene(
  "MariaDB",
  "accounts that an address would bring to life stop the setup, and a new log expires",
  async (a, b, { port, unit }) => {
    for (const site of [a, b]) site.variables = "BY_NAME=1 PRIVATE_LINK=1";
    await a.run(
      `cd /etc/mysql/mariadb.conf.d; rm 60-shop.cnf; sed -i /^expire_logs_days/d *.cnf; systemctl restart ${unit}`,
    );
    await assert.rejects(
      a.take(port, "yes"),
      /listen at 10.0.1.1. That would admit .*the account 'shop'@'%'/,
    );
    await a.run(`mariadb -e 'RENAME USER shop TO shop@localhost'`);
    assert.equal(blockIn(await a.take(port, "yes"))["tls"], undefined);
    assert.deepEqual(await addressesAt(a, port), ["10.0.1.1", "127.0.0.1"]);
    assert.equal(
      await a.run("mariadb -Ne 'SELECT @@binlog_expire_logs_seconds, @@have_ssl'"),
      "864000\tDISABLED",
    );
    b.variables = "BY_NAME=1";
    await assert.rejects(
      b.take(port, a.read(SECRET).trim(), "yes"),
      /site a does not encrypt.*--private-link/,
    );

    a.variables = "BY_NAME=1";
    const first = await a.take(port, "yes");
    assert.deepEqual(blockIn(first)["tls"], { caFile: "/etc/mysql/pointsman-shop/ca.crt" });
    a.trust(await newAuthority());
    assert.match(await asAgent(a, "renew", first), /has loaded them/);
    await a.run(
      `MYSQL_PWD="$(cat ${SECRET})" mariadb -h 10.0.1.1 -u pointsman --ssl-ca /root/ca/ca.crt --ssl-verify-server-cert -e 'DO 0'`,
    );

    await a.run("mariadb -e 'SET GLOBAL binlog_expire_logs_seconds = 0'");
    assert.match(await asAgent(a, "check", first), /binary logs never expire/);
  },
);

scene(
  "MySQL",
  "its accounts are read with the agent's login too, and its own certificate stays",
  async (a, _b, { port, unit, data, listening }) => {
    const certificate = a.read(`${data}/server-cert.pem`);
    a.variables = "BY_NAME=1";
    assert.deepEqual(blockIn(await a.take(port, "yes"))["tls"], { mode: "require" });
    await a.run(
      `printf '%s\\n' '${listening.lines(["127.0.0.1"])}' >> ${listening.file}; systemctl restart ${unit}; [ ! -e /etc/mysql/pointsman-shop ]`,
    );
    await assert.rejects(a.take(port, "yes"), /That would admit .* through the account 'shop'@'%'$/m);
    assert.equal(a.read(`${data}/server-cert.pem`), certificate);
  },
);
