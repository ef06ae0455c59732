/** The writers' client for MySQL and MariaDB. */
import { createConnection } from "node:net";
import mysql from "mysql2/promise";
import type { Connect } from "./kind.js";

export const PORT = 3306;
/** Writers are not behind the delay, and each attempt at a shut gate adds this to the outage. */
const DIAL_MS = 20;

export const connect: Connect = async (host) => {
  const stream = createConnection({ host, port: PORT, noDelay: true });
  setTimeout(
    () => setImmediate(() => stream.connecting && stream.destroy(new Error("silent"))),
    DIAL_MS,
  ).unref();
  const connection = await mysql.createConnection({ stream, user: "app" });
  connection.on("error", () => {});
  const [[row]] = await connection.query<mysql.RowDataPacket[]>("SELECT @@report_host site");
  const write = (id: number): Promise<boolean> =>
    connection.query(`INSERT INTO shop.numbers VALUES (${id})`).then(
      () => true,
      (error: NodeJS.ErrnoException) => (error.code?.startsWith("ER_") ? false : Promise.reject(error)),
    );
  return { site: row?.["site"], write, close: () => void stream.destroy() };
};
