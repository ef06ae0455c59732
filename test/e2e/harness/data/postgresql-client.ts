/** Simple queries over PostgreSQL's protocol, for trusted users. Starting psql for each attempt costs too much. */
import { createConnection } from "node:net";
import type { HostName } from "../tickets/network.js";
import type { Connect } from "./kind.js";

export const PORT = 5432;
const PROTOCOL_3 = "\0\x03\0\0";
/** Writers are not behind the delay, and each attempt at a shut gate adds this to the outage. */
const DIAL_MS = 20;

interface Result {
  /** Of the only column, in the last row. */
  value?: string;
  error?: string;
}

export interface Connection {
  query(sql: string): Promise<Result>;
  close(): void;
}

export async function open(host: string, user: string, dialMs = 5000): Promise<Connection> {
  const socket = createConnection({ host, port: PORT, noDelay: true });
  // The immediate lets a process that was kept waiting see its connection first.
  setTimeout(() => setImmediate(() => socket.connecting && socket.destroy()), dialMs).unref();
  let result: Result = {};
  let waiting: { resolve(result: Result): void; reject(error: Error): void } | undefined;
  let unread = Buffer.alloc(0);
  const fail = (): void =>
    waiting?.reject(new Error(`no connection to ${host}: ${result.error ?? "closed"}`));
  socket.on("error", fail).on("close", fail);
  socket.on("data", (bytes: Buffer) => {
    unread = Buffer.concat([unread, bytes]);
    while (unread.length >= 5 && unread.length > unread.readInt32BE(1)) {
      const [type, end] = [unread.toString("latin1", 0, 1), 1 + unread.readInt32BE(1)];
      if (type === "D") result.value = unread.toString("utf8", 11, end);
      if (type === "E") result.error = unread.toString("utf8", 5, end).replaceAll("\0", " ");
      if (type === "Z") waiting?.resolve({ ...result });
      unread = unread.subarray(end);
    }
  });
  const send = (type: string, text: string): Promise<Result> =>
    new Promise((resolve, reject) => {
      [result, waiting] = [{}, { resolve, reject }];
      if (socket.destroyed) return fail();
      const message = Buffer.from(`${type}....${text}\0`);
      message.writeInt32BE(message.length - type.length, type.length);
      socket.write(message);
    });
  await send("", `${PROTOCOL_3}user\0${user}\0database\0postgres\0`);
  return { query: (sql) => send("Q", sql), close: () => void socket.destroy() };
}

export const connect: Connect = async (address) => {
  const { query, close } = await open(address, "app", DIAL_MS);
  const { value, error } = await query("SELECT site()");
  if (error !== undefined) {
    close();
    throw new Error(error);
  }
  const write = async (id: number): Promise<boolean> =>
    (await query(`INSERT INTO numbers VALUES (${id})`)).error === undefined;
  return { site: value as HostName, write, close };
};
