/** MariaDB's workload for large-database.ts: bookings on random accounts, whose rows a dump would alter. */
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { VIP } from "../tickets/network.js";
import type { Server } from "./kind.js";
import type { Workload } from "./large-database.js";
import type { Instance } from "./mysql-instance.js";

type Mariadb = Server & Instance;

const TELLER = fileURLToPath(new URL("./mariadb-teller.js", import.meta.url));
/** Each has 512 bytes of text. */
const ROWS_PER_MEGABYTE = 2048;
/** The default log, and a cache for a quarter of the data. */
const SETTINGS = "innodb_log_file_size=96M\ninnodb_buffer_pool_size=256M\n";
const AUDIT = `SELECT CONCAT_WS(' ', transactions, booked, balances, checksum)
  FROM (SELECT COUNT(*) transactions, SUM(amount) booked FROM shop.bookings) b,
    (SELECT SUM(balance) balances, SUM(CRC32(CONCAT_WS(' ', id, balance, rate + 0e0, note))) checksum FROM shop.accounts) a`;

export const BOOKINGS: Workload = {
  setup: { lossBytes: 16 << 20 },
  megabytes: 1024,
  rejoined: /follows site a(, after a flashback)?"/,
  tune: (server: Mariadb) => appendFileSync(server.file("../my.cnf"), SETTINGS),

  async create(server: Mariadb, megabytes) {
    await server.create();
    await server.sql(`CREATE TABLE shop.accounts (id int PRIMARY KEY, balance bigint, rate float, note varchar(512));
      CREATE TABLE shop.bookings (id serial, amount int)`);
    for (let at = 0; at < megabytes; at++)
      await server.sql(`SET sql_log_bin = 0; INSERT INTO shop.accounts
        SELECT ${at * ROWS_PER_MEGABYTE} + seq, 0, RAND(), HEX(RANDOM_BYTES(256)) FROM shop.seq_1_to_${ROWS_PER_MEGABYTE}`);
    await server.sql("ANALYZE TABLE shop.accounts");
  },

  async run({ on, servers }, signal) {
    const accounts = await (servers.a as Mariadb).sql("SELECT MAX(id) FROM shop.accounts");
    const { stdin, stdout } = on.network.spawnClient(process.execPath, [TELLER, VIP, ...accounts], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    signal.addEventListener("abort", () => stdin?.end());
    return Number(await text(stdout ?? assert.fail()));
  },

  async audit(server: Mariadb) {
    const [transactions, booked, balances, checksum = ""] = `${await server.sql(AUDIT)}`.split(" ");
    assert.equal(balances, booked, "the balances differ from the bookings");
    return { transactions: Number(transactions), checksum };
  },
};
