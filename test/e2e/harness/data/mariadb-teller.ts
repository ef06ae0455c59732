/** Books amounts until its input ends, and counts those acknowledged: `node mariadb-teller.js HOST ACCOUNTS`. */
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import mysql from "mysql2/promise";

/** With the writers, a killed server has fewer unsent commits than would need consent. */
const CLIENTS = 4;
/** The replica applies with one thread, and must also catch up after its copy. */
const PAUSE_MS = 40;

const [host = "", accounts] = process.argv.slice(2);
let transactions = 0;

async function book(): Promise<never> {
  const connection = await mysql.createConnection({
    host,
    user: "app",
    database: "shop",
    multipleStatements: true,
    connectTimeout: 500,
  });
  connection.on("error", () => {});
  try {
    for (; ; await sleep(PAUSE_MS)) {
      const [id, amount] = [1 + randomInt(Number(accounts)), randomInt(-5000, 5000)];
      const sql = `BEGIN; UPDATE accounts SET balance = balance + ${amount} WHERE id = ${id};
        INSERT INTO bookings (amount) VALUES (${amount}); COMMIT`;
      await connection.query({ sql, timeout: 3000 });
      transactions += 1;
    }
  } finally {
    connection.destroy();
  }
}

async function client(): Promise<never> {
  for (;;) await book().catch(() => sleep(100));
}

process.stdin.resume().on("end", () => process.stdout.write(`${transactions}`, () => process.exit(0)));
await Promise.all(Array.from({ length: CLIENTS }, client));
