/** What the guided setup finds and prints on two hosts with systemd, without a cluster. */
import assert from "node:assert/strict";
import { LAB_DATABASES } from "../../e2e/harness/lab/databases.js";
import { until } from "../../support/until.js";
import { blockIn, CHECK, PROGRAM, SECRET, scene } from "./sites.js";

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
      if (product === "PostgreSQL") assert.ok(!("bin" in blockIn(output)), output);
      assert.ok(!output.includes(password), output);
      assert.deepEqual(blockIn(await site.take(port)), blockIn(output));
      assert.equal(await site.run(`stat -c '%a %U' ${SECRET}`), "600 root");
    }
    assert.doesNotMatch(second, /WITH DATA|HAVE DATA/);
    if (product !== "PostgreSQL") assert.doesNotMatch(second, /setting differs|Some clients/);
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
    await assert.rejects(b.take(port, "early"), /pg_hba.conf|join it first/);
    await b.run(`rm ${SECRET}`);
    await a.take(port, "yes");
    await b.run(
      `systemctl start ${unit}; cd /; runuser -u postgres -- psql -p ${port} -c 'CREATE TABLE own ()'`,
    );
    await assert.rejects(b.take(port, a.read(SECRET).trim(), ""), /WITH DATA.*is unchanged/s);
    await b.run(`systemctl is-active ${unit}`);
    // Site a rejects everybody now, so the standby may not admit the shop either.
    await b.run("sed -i /^host.postgres.shop/d /etc/postgresql/15/shop/pg_hba.conf");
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
  "PostgreSQL",
  "the standby is offered the primary's logins, and may decline",
  async (a, b, database) => {
    const { port, data, unit } = database;
    const [hba, config] = ["pg_hba.conf", "postgresql.conf"].map((name) => `/etc/postgresql/15/shop/${name}`);
    await a.run(`echo 'local all "An App" trust' | cat - ${hba} > /tmp/hba; cat /tmp/hba > ${hba}
    echo 'host crm all all radius radiusservers=127.0.0.1 radiussecrets=sesame' >> ${hba}
    printf '%s\\n' 'work_mem = 64MB' 'temp_buffers = 8192kB' "archive_command = 'sesame'" >> ${config}
    cd /; runuser -u postgres -- psql -p ${port} -c 'CREATE USER "An App"' -c "ALTER SYSTEM SET jit = off"`);
    await a.take(port, "yes");
    const declined = await b.take(port, a.read(SECRET).trim(), "yes", "no");
    assert.match(declined, /^local all "An App" trust\r?$.*will not be ready/ms);
    assert.match(declined, /only site a admits `host crm all all radius \.\.\.`.*yourself/);
    assert.deepEqual(declined.match(/^ {2}\w+ = .*/gm), ["  work_mem = 64MB"]);
    assert.doesNotMatch(declined, /sesame/);
    assert.equal(blockIn(declined)["data"], data);

    const before = b.read(`${hba}`);
    assert.match(await b.run(`yes | node ${PROGRAM} b ${port}`), /An App.*will not be ready.*"data"/s);
    assert.equal(b.read(`${hba}`), before);
    const check = (): Promise<string> => b.run(`node ${CHECK} '${JSON.stringify(blockIn(declined))}'`);
    assert.match(await check(), /^login_missing: only site a admits `local all "An App" trust`/m);

    await b.take(port, "yes");
    assert.equal(b.read(`${hba}.before-pointsman`), before);
    assert.doesNotMatch(await b.take(port), /These lines/);
    assert.doesNotMatch(await check(), /An App/);
    await b.run(`cd /; runuser -u postgres -- pg_basebackup -Rw -c fast -h 10.0.1.1 -p ${port} -U pointsman -D ${data}
    systemctl start ${unit}; psql -p ${port} -U 'An App' -c SELECT postgres`);
  },
);

scene("PostgreSQL", "what cannot be compared is named", async (a, b, { port, data, unit }) => {
  await a.run(`printf '%s\\n' 'shared_preload_libraries = auto_explain' 'auto_explain.log_analyze = on' >> /etc/postgresql/15/shop/postgresql.conf
  systemctl restart ${unit}; mkdir ${data}/pgsql_tmp.pgsql_tmp.profile`);
  assert.match(await a.take(port, "yes"), /warning: .*could not be saved, so a standby/);
  assert.match(await b.take(port, a.read(SECRET).trim(), "yes"), /warning: .* were not compared/);
  await a.run(`rmdir ${data}/pgsql_tmp.pgsql_tmp.profile`);
  assert.doesNotMatch(await a.take(port), /could not be saved/);
  assert.match(await b.take(port), /could not be compared.*\s+auto_explain\.log_analyze = on/);
});

/** What SUSE's script does: it finds the directory in /etc/sysconfig, and fills an empty one. */
const SUSE_SCRIPT = `#!/bin/sh -e
. /etc/sysconfig/postgresql; eval "data=$POSTGRES_DATADIR"; PATH=/usr/lib/postgresql15/bin:$PATH
[ "$1" = start ] || exec pg_ctl -D $data stop
[ -e $data/PG_VERSION ] || { initdb -N $data; echo 'port = 5433' >> $data/postgresql.conf; }
pg_ctl -D $data start`;

scene("PostgreSQL", "a standby in SUSE's layout is found again once it is empty", async (a, b, { port }) => {
  const script = "/usr/share/postgresql/postgresql-script";
  b.write(script, SUSE_SCRIPT, 0o755);
  b.write("/etc/sysconfig/postgresql", 'POSTGRES_DATADIR="~postgres/data"\n');
  await b.addUnits({
    "postgresql.service": `[Service]\nType=forking\nUser=postgres\nExecStart=${script} start\nExecStop=${script} stop`,
  });
  await b.run(`systemctl stop postgresql@15-main; rm -r /etc/postgresql/*; mkdir /usr/lib/postgresql15
    cp -r /usr/lib/postgresql/15/bin /usr/lib/postgresql15; ln -s ../postgresql/15/lib /usr/lib/postgresql15
    ln -s /usr/lib/postgresql15/bin/postgres /usr/bin
    systemctl start postgresql; systemctl stop postgresql`);
  await a.take(port, "yes");
  await assert.rejects(b.take(port, a.read(SECRET).trim(), "no"), /Found PostgreSQL in .*is unchanged/s);
  await b.run("systemctl start postgresql");
  const block = blockIn(await b.take(port, "yes"));
  assert.deepEqual(
    [block["data"], block["unit"], block["bin"]],
    ["/var/lib/postgresql/data", "postgresql", "/usr/lib/postgresql15/bin"],
  );
  // The script would create a new database, which the next `join` would have to move aside again.
  await b.run("systemctl start postgresql");
  assert.deepEqual(blockIn(await b.take(port)), block);
  // Nothing leads to a server without a unit once it is stopped, so what was found at first must be kept.
  await b.run(`cd /; runuser -u postgres -- sh -ec 'cd; PATH=/usr/lib/postgresql/15/bin:$PATH
    initdb -N own; pg_ctl -D $PWD/own -l own.log -o "-p ${port}" start'`);
  assert.equal(blockIn(await b.take(port, "yes"))["data"], "/var/lib/postgresql/own");
});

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
    assert.doesNotMatch(output, /MOVE|server_id|setting differs/);
    await a.run("mariadb -e 'SET GLOBAL wait_timeout = 600'");
    assert.match(await b.take(port), /A setting differs: wait_timeout is 28800 here and 600 at a/);
    await a.run("mariadb -e 'SET GLOBAL read_only = ON'");
    await assert.rejects(b.take(port), /site a is meant to serve, but/);
  },
);

scene(
  "MariaDB",
  "a stopped standby with SUSE's unit is found, and compared",
  async (a, b, { port, data }) => {
    await a.take(port, "yes");
    await a.run("mariadb -e \"SET GLOBAL sql_mode = 'ANSI_QUOTES'\"");
    const helper = "/opt/suse/libexec/mysql/mysql-systemd-helper";
    await b.run(`systemctl stop mariadb; mkdir -p /opt/suse/libexec/mysql /opt/suse/sbin
    ln -s /usr/sbin/mariadbd /opt/suse/sbin; ln -s /usr/bin /opt/suse/bin
    printf '[mysqld]\\nsocket = /run/mysqld/mysqld.sock\\n' > /etc/my.cnf`);
    await b.addUnits({ "mariadb.service.d/suse.conf": `[Service]\nExecStart=\nExecStart=${helper} start` });
    b.write("/opt/suse/sbin/mysqld", "#!/bin/sh\necho mysqld Ver 10.6.18-MariaDB\n");
    await b.run("chmod +x /opt/suse/sbin/mysqld");
    await assert.rejects(b.take(port), /mariadb: the server has version 10\.6/);
    await b.run("ln -sf mariadbd /opt/suse/sbin/mysqld");
    const output = await b.take(port, a.read(SECRET).trim(), "yes");
    const block = blockIn(output);
    assert.deepEqual([block["data"], block["unit"], block["config"]], [data, "mariadb", "/etc/my.cnf"]);
    assert.match(output, /A setting differs: sql_mode has .*ANSI_QUOTES only at a/);
    assert.deepEqual(blockIn(await b.take(port)), block);
  },
);

scene(
  "Redis",
  "the users that the standby lacks are offered, and may be declined",
  async (a, b, database) => {
    const { port, unit, data } = database;
    await a.take(port, "yes");
    await a.run(`export REDISCLI_AUTH="$(cat ${SECRET})"
    redis-cli ACL SETUSER app on '>sesame' '~*' +@all; redis-cli CONFIG SET maxmemory 1gb`);
    const file = `${data}/users.acl`;
    await b.run(`install -o redis -m 640 /dev/null ${file}; echo 'aclfile ${file}' >> /etc/redis/redis.conf`);
    const declined = await b.take(port, a.read(SECRET).trim(), "yes", "no");
    assert.match(declined, /# user app on #\(hidden\).*will not be ready.*maxmemory is 0 here/s);
    assert.doesNotMatch(declined, /[0-9a-f]{64}/);
    assert.deepEqual([blockIn(declined)["unit"], b.read(file)], [unit, ""]);
    await b.take(port, "yes");
    assert.doesNotMatch(await b.take(port), /These lines/);
    await b.run(
      `systemctl start ${unit}; [ -e ${file}.before-pointsman ]; ! grep ^maxmemory /etc/redis/redis.conf`,
    );
    const ping = "REDISCLI_AUTH=sesame redis-cli -h 10.0.2.1 --user app ACL WHOAMI";
    await until("the application is admitted", async () => (await a.run(ping)) === "app");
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
