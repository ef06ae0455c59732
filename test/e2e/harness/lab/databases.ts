/**
 * Databases as they run before Pointsman knows of them: site a serves clients, and site b has only installed the
 * package. MariaDB and Redis are Debian's. The others have an unusual port, and two a second instance.
 */
import { readFileSync } from "node:fs";
import { PRODUCTS } from "../data/mysql-instance.js";
import type { Systemd } from "../tickets/systemd.js";
import { VIP } from "./addresses.js";

export interface LabDatabase {
  readonly program: string;
  readonly unit: string;
  readonly port: number;
  readonly data: string;
  /** Whether what site a lacks needs a restart. */
  readonly restarts: boolean;
  install(host: Systemd, isServing: boolean): Promise<unknown>;
  /** A client of the address that moves. It reads statements, and fails if one does, or if it loses its connection. */
  readonly client: string;
  /** The statement that adds row `$row`. */
  readonly insert: string;
  /** Commands for a host: its number of rows; and its settings, accounts and position in the log. */
  readonly count: string;
  readonly state: string;
  /** A command for the primary's host, which puts `$word` into the database. */
  readonly store: string;
  readonly listening: Listening;
}

interface Listening {
  /** The file to which the guided setup appends. */
  readonly file: string;
  /** What an operator appends for those addresses. */
  lines(addresses: readonly string[]): string;
  /** What the setup of 0.4.0 and 0.5.0 appended, after a blank line. */
  readonly formerWildcard: string;
}

type Commands = Pick<LabDatabase, "client" | "insert" | "count" | "state" | "store" | "listening">;

function addDebiansUnit(host: Systemd, unit: string): Promise<void> {
  return host.addUnits({ [unit]: readFileSync(`/lib/systemd/system/${unit}`, "utf8") });
}

const unitOf = (lines: string): string => `[Service]\n${lines}\n[Install]\nWantedBy=multi-user.target`;

const PSQL = "cd /; runuser -u postgres -- psql -p 5433 -qAt -v ON_ERROR_STOP=1";
const POSTGRESQL: LabDatabase = {
  program: "/usr/bin/pg_createcluster",
  unit: "postgresql@15-shop",
  port: 5433,
  data: "/var/lib/postgresql/15/shop",
  restarts: true,
  async install(host, isServing) {
    await addDebiansUnit(host, "postgresql@.service");
    await host.run(`rm -rf /etc/postgresql/* /var/lib/postgresql/* /var/lib/postgresql/.pgpass
      pg_createcluster 15 main -- -N; pg_createcluster -p 5433 15 shop -- -N
      echo 'host postgres shop 10.0.0.0/8 trust' >> /etc/postgresql/15/shop/pg_hba.conf
      systemctl enable --now postgresql@15-main; systemctl enable postgresql@15-shop`);
    // Autovacuum would use transaction ids, by which `state` shows a write.
    await host.run("echo 'autovacuum = off' >> /etc/postgresql/15/shop/postgresql.conf");
    if (!isServing) return;
    await host.run(`printf '%s\\n' "listen_addresses = '*'" 'max_connections = 150' >> /etc/postgresql/15/shop/postgresql.conf
      systemctl start postgresql@15-shop
      ${PSQL} -c 'CREATE USER shop; CREATE TABLE orders (id int PRIMARY KEY); GRANT ALL ON orders TO shop'`);
  },
  client: `psql -h ${VIP} -p 5433 -U shop -q -v ON_ERROR_STOP=1 postgres`,
  insert: "INSERT INTO orders VALUES ($row) ON CONFLICT DO NOTHING;",
  count: `${PSQL} -c 'SELECT count(*) FROM orders'`,
  state: `${PSQL} -c 'SHOW ALL' -c 'TABLE pg_authid' -c 'TABLE pg_replication_slots' -c 'SELECT pg_current_snapshot(), pg_conf_load_time()'`,
  store: `${PSQL} -c "CREATE TABLE $word AS SELECT '$word'::text AS word"`,
  listening: {
    file: "/etc/postgresql/15/shop/postgresql.conf",
    lines: (addresses) => `listen_addresses = '${addresses.join()}'`,
    formerWildcard: "listen_addresses = '*'\nwal_log_hints = on",
  },
};

const SHOP = `CREATE DATABASE shop; CREATE TABLE shop.orders (id int PRIMARY KEY);
  CREATE USER shop; GRANT ALL ON shop.* TO shop`;

function mysqlCommands(local: string, remote: string, file: string): Commands {
  return {
    store: `${local} -e "CREATE DATABASE $word"`,
    listening: {
      file,
      lines: (addresses) => `[mysqld]\nbind-address = ${addresses.join()}`,
      formerWildcard: "[mysqld]\nsync_binlog = 1\nbind_address = *",
    },
    client: `${remote} -h ${VIP} -u shop --skip-reconnect`,
    insert: "REPLACE INTO shop.orders VALUES ($row);",
    count: `${local} -Ne 'SELECT count(*) FROM shop.orders'`,
    state: `${local} -Ne 'SHOW GLOBAL VARIABLES; SELECT * FROM mysql.user; SHOW BINARY LOGS' | cat -v`,
  };
}

const MARIADB: LabDatabase = {
  program: "/usr/sbin/mariadbd",
  unit: "mariadb",
  port: 3306,
  data: "/var/lib/mysql",
  restarts: true,
  async install(host, isServing) {
    await addDebiansUnit(host, "mariadb.service");
    // The lab does not run systemd-tmpfiles.
    await host.addUnits({ "mariadb.service.d/run.conf": "[Service]\nRuntimeDirectory=mysqld" });
    if (isServing) host.write("/etc/mysql/mariadb.conf.d/60-shop.cnf", "[mysqld]\nbind-address = 0.0.0.0\n");
    await host.run("systemctl enable --now mariadb");
    if (isServing) await host.run(`mariadb -e '${SHOP}'`);
  },
  ...mysqlCommands("mariadb", "mariadb", "/etc/mysql/mariadb.conf.d/zz-pointsman.cnf"),
};

const MYSQL_BIN = PRODUCTS.mysql.versions["8.4"];
const MYSQL_CLIENT = `${MYSQL_BIN}/mysql --no-defaults -S /var/lib/shop/mysql.sock`;
const MYSQL: LabDatabase = {
  program: `${MYSQL_BIN}/mysqld`,
  unit: "mysql-shop",
  port: 3307,
  data: "/var/lib/shop",
  restarts: true,
  async install(host, isServing) {
    const small = PRODUCTS.mysql.small.replaceAll(" ", "\n");
    const server = `${MYSQL_BIN}/mysqld --defaults-file=/etc/shop/my.cnf`;
    host.write(
      "/etc/shop/my.cnf",
      `[mysqld]\ndatadir=/var/lib/shop\nport=3307\nsocket=/var/lib/shop/mysql.sock\n${small}`,
    );
    await host.addUnits({
      "mysql-shop.service": unitOf(`Type=notify\nUser=mysql\nExecStart=${server}
Restart=on-failure\nRestartForceExitStatus=16\nEnvironment=MYSQLD_PARENT_PID=1`),
    });
    await host.run(`install -d -o mysql -g mysql /var/lib/shop; ${server} --initialize-insecure --user=mysql
      systemctl enable ${isServing ? "--now" : ""} mysql-shop`);
    if (isServing) await host.run(`${MYSQL_CLIENT} -e '${SHOP}'`);
  },
  ...mysqlCommands(MYSQL_CLIENT, `${MYSQL_BIN}/mysql --no-defaults -P 3307`, "/etc/shop/my.cnf"),
};

/** With characters that a shell and the server's file treat specially. */
const CLIENTS_PASSWORD = 'cli ents$"\\ pass';

function redisCommands(port: number, file: string): Commands {
  const cli = `REDISCLI_AUTH='${CLIENTS_PASSWORD}' redis-cli -e -p ${port}`;
  return {
    // It reconnects without a word, so the connection's number must stay the same.
    client: `sed 's/$/\\nCLIENT ID/' -u | ${cli} -h ${VIP} 2>&1 | awk '!/^[0-9]+$/ { bad = 1 } NR % 2 == 0 { ids[$0] } END { exit bad || length(ids) != 1 }'`,
    insert: "SADD orders $row",
    store: `${cli} SET $word $word`,
    listening: { file, lines: (addresses) => `bind ${addresses.join(" ")}`, formerWildcard: "bind * -::*" },
    count: `${cli} SCARD orders`,
    state: `${cli} CONFIG GET '*' | paste - - | sort; ${cli} ACL LIST; ${cli} FUNCTION LIST; ${cli} INFO | grep -E '^(aof_current_size|role|master_repl)'`,
  };
}

const OPEN_TO_CLIENTS = `bind 0.0.0.0\nrequirepass ${JSON.stringify(CLIENTS_PASSWORD)}\n`;

const REDIS: LabDatabase = {
  program: "/usr/bin/redis-server",
  unit: "redis-server",
  port: 6379,
  data: "/var/lib/redis",
  restarts: false,
  async install(host, isServing) {
    const file = "/etc/redis/redis.conf";
    if (isServing) host.write(file, host.read(file) + OPEN_TO_CLIENTS);
    await addDebiansUnit(host, "redis-server.service");
    // PrivateDevices needs that directory, and the lab's /dev is new at each boot.
    await host.addUnits({
      "shm.service": "[Service]\nType=oneshot\nExecStart=mkdir -p /dev/shm",
      "redis-server.service.d/shm.conf": "[Unit]\nWants=shm.service\nAfter=shm.service",
    });
    await host.run("systemctl enable --now redis-server");
  },
  ...redisCommands(6379, "/etc/redis/redis.conf"),
};

const VALKEY: LabDatabase = {
  program: "/opt/pointsman-valkey/bin/valkey-server",
  unit: "valkey-shop",
  port: 6400,
  data: "/var/lib/valkey-shop",
  restarts: false,
  async install(host, isServing) {
    for (const [name, port] of Object.entries({ cache: 6379, shop: 6400 })) {
      const [unit, file] = [`valkey-${name}`, `/etc/valkey/${name}.conf`];
      const own = name === "shop" && isServing ? `${OPEN_TO_CLIENTS}logfile shop.log\n` : "bind 127.0.0.1\n";
      host.write(file, `port ${port}\ndir /var/lib/${unit}\n${own}`);
      await host.addUnits({ [`${unit}.service`]: unitOf(`User=redis\nExecStart=${this.program} ${file}`) });
      await host.run(`install -d -o redis /var/lib/${unit}; systemctl enable ${unit}`);
      if (name === "cache" || isServing) await host.run(`systemctl start ${unit}`);
    }
  },
  ...redisCommands(6400, "/etc/valkey/shop.conf"),
};

export const LAB_DATABASES: Readonly<Record<string, LabDatabase>> = {
  PostgreSQL: POSTGRESQL,
  MariaDB: MARIADB,
  MySQL: MYSQL,
  Redis: REDIS,
  Valkey: VALKEY,
};
