/** MySQL and MariaDB without a unit, for the cases. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { until } from "../../../support/until.js";
import type { HostName } from "../tickets/network.js";
import type { Activity, Contents, Defect, Kind, Repair, Server, ServerPlace } from "./kind.js";
import { largeDatabase } from "./large-database.js";
import { MARIADB_HAZARDS } from "./mariadb-hazards.js";
import { BOOKINGS } from "./mariadb-load.js";
import { PORT } from "./mysql-client.js";
import { Instance, PASSWORD, PRODUCTS, type ProductName } from "./mysql-instance.js";
import { MYSQL_TLS_CASES } from "./mysql-tls.js";

const HOME = "/var/lib/mysql";

class Mysql extends Instance implements Server {
  readonly settings: object;
  readonly home = HOME;
  readonly program: string;
  readonly #place: ServerPlace;

  constructor(kind: ProductName, place: ServerPlace) {
    const { host, site, bin, addresses } = place;
    const options = `server_id=${site === "a" ? 1 : 2} report_host=${site} bind_address=0.0.0.0`;
    super({ kind, bin, home: HOME, outside: host.outside(HOME), options, run: (words) => host.run(words) });
    this.#place = place;
    this.program = basename(PRODUCTS[kind].server);
    this.settings = {
      [kind]: { ...this.keys, hosts: { a: `${addresses.a}:${PORT}`, b: `${addresses.b}:${PORT}` } },
    };
  }

  async copy(from: HostName): Promise<void> {
    await this.install();
    await this.replicate(this.#place.addresses[from], PORT);
  }

  async shutDown(): Promise<void> {
    this.#place.host.kill(this.program, "SIGTERM");
  }

  kill(): void {
    assert.ok(this.#place.host.kill(this.program) > 0, "the database was not running");
  }

  async destroy(): Promise<void> {
    await until("the database ends", () => this.#place.host.kill(this.program) === 0);
  }

  async restartReadOnly(): Promise<void> {
    const { host } = this.#place;
    const pids = host.processes(this.program);
    await this.sql("SHUTDOWN");
    await until("the database ends", () => !host.processes(this.program).some((pid) => pids.includes(pid)));
    await this.start();
  }

  dropStandby(): Promise<void> {
    return this.#disconnect("command LIKE 'Binlog Dump%'");
  }

  async impair(defect: Defect): Promise<() => Promise<void>> {
    switch (defect) {
      case "paused":
        await this.sql("STOP REPLICA SQL_THREAD");
        return async () => void (await this.sql("START REPLICA SQL_THREAD"));
      case "slow":
        await this.delay(3600);
        return () => this.delay(0);
      case "unpromotable": {
        // RESET REPLICA needs this privilege. A connection keeps the ones that it began with.
        const change = (text: string): Promise<void> =>
          this.secretly(text).then(() => this.#disconnect("user = 'pointsman' AND host = 'localhost'"));
        await change("REVOKE RELOAD ON *.* FROM pointsman@localhost");
        return () => change("GRANT RELOAD ON *.* TO pointsman@localhost");
      }
    }
  }

  async refuseLogins(): Promise<() => Promise<void>> {
    await this.secretly("ALTER USER pointsman@'%' ACCOUNT LOCK");
    return () => this.secretly("ALTER USER pointsman@'%' ACCOUNT UNLOCK");
  }

  async refuseWrites(): Promise<Repair> {
    await this.sql("SET GLOBAL read_only = ON");
    return () => this.sql("SET GLOBAL read_only = OFF");
  }

  readonly burdens = {
    "a full pool": async () => {
      const pool: { destroy(): void }[] = [];
      await assert.rejects(async () => {
        for (;;) pool.push(await this.connect());
      }, /Too many connections/);
      return async () => {
        for (const connection of pool) connection.destroy();
      };
    },
    "a backup's lock": async () => {
      const connection = await this.connect();
      await connection.query("FLUSH TABLES WITH READ LOCK");
      return () => connection.end();
    },
  };

  async during(activity: Activity): Promise<void> {
    const from = readFileSync(this.log).length;
    const logs = (text: string): boolean => readFileSync(this.log).includes(text, from);
    // The agent closes the connections of other users.
    const isBrief = activity === "shutdown" || activity === "promotion";
    const connection = isBrief ? await this.connect("pointsman", PASSWORD) : null;
    const finds = async (query: string): Promise<boolean> =>
      `${(await connection?.query(query))?.[0]}` !== "";
    const isCloning = (): boolean => logs("Clone removing all user data for provisioning: Finished");
    const isLoading = (): boolean => this.#place.host.processes("mariadb").length > 0;
    // A flashback is too short to be seen among the processes.
    const isUndoing = (): boolean => readFileSync(this.file(".pointsman"), "utf8").includes("rebuilding");
    const signs: Record<Activity, () => boolean | Promise<boolean>> = {
      shutdown: () => finds("SELECT 1 FROM dual WHERE @@read_only"),
      promotion: async () => !(await finds("SHOW REPLICA STATUS")),
      rewind: this.isMysql ? isCloning : isUndoing,
      copy: this.isMysql ? isCloning : isLoading,
    };
    const everyMs = connection === null ? 10 : 1;
    await until(`a ${activity} at ${this.#place.site}`, signs[activity], {
      everyMs,
    }).finally(() => connection?.destroy());
  }

  async has(id: number): Promise<boolean> {
    return (await this.sql(`SELECT id FROM shop.numbers WHERE id = ${id}`)).length > 0;
  }

  async contents(): Promise<Contents> {
    const ids = (await this.sql("SELECT id FROM shop.numbers ORDER BY id")).map(Number);
    return { ids, filling: (await this.sql("SELECT CRC32(text) FROM shop.filling ORDER BY id")).join() };
  }

  async #disconnect(condition: string): Promise<void> {
    const ids = await this.sql(`SELECT id FROM information_schema.processlist WHERE ${condition}`);
    assert.notDeepEqual(ids, []);
    // One may have ended meanwhile.
    for (const id of ids) await this.sql(`KILL ${id}`).catch(() => {});
  }
}

function kindOf(name: ProductName, rowBytes: number): Kind {
  return {
    name,
    port: PORT,
    home: HOME,
    versions: PRODUCTS[name].versions,
    rowBytes,
    client: new URL("./mysql-client.js", import.meta.url).href,
    promotion: { mark: /"role":"held"/, open: /SET GLOBAL read_only = OFF/ },
    whyAsynchronous: "semi-synchronous replication cannot wait for a given site",
    server: (place) => new Mysql(name, place),
  };
}

// The events for the GTID, the BEGIN or the statement, the table, the row and the commit.
export const MYSQL: Kind = { ...kindOf("mysql", 77 + 68 + 53 + 44 + 31), cases: MYSQL_TLS_CASES };
export const MARIADB: Kind = {
  ...kindOf("mariadb", 42 + 58 + 50 + 42 + 31),
  cases: [...MARIADB_HAZARDS, ...MYSQL_TLS_CASES, ...largeDatabase(BOOKINGS)],
};
