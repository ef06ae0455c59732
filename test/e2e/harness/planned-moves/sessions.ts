/** One connection of a client, in either protocol. It is never opened again, and nothing is sent twice. */
import { once } from "node:events";
import { Agent, request } from "node:http";
import { createConnection } from "node:net";
import { text } from "node:stream/consumers";
import { open } from "../data/postgresql-client.js";
import { type Endpoint, type LoadOptions, SLOW_MS, type Work } from "./requests.js";

export interface Session {
  ask(id: number, isSlow: boolean): Promise<Work>;
  close(): void;
}

type Connect = (to: Endpoint, dialMs: number) => Promise<Session>;

const http: Connect = async (to, dialMs) => {
  const socket = createConnection({ ...to, noDelay: true }).on("error", () => {});
  setTimeout(() => socket.connecting && socket.destroy(new Error("no connection")), dialMs).unref();
  await once(socket, "connect");
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  agent.createConnection = () => socket;
  const ask = (_id: number, isSlow: boolean): Promise<Work> =>
    new Promise((resolve, reject) => {
      if (socket.destroyed) return reject(new Error("the connection was closed"));
      request({ ...to, agent, method: "POST", path: isSlow ? "/slow" : "/" }, (response) => {
        const read = (body: string): Work => {
          if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
          return JSON.parse(body) as Work;
        };
        text(response).then(read).then(resolve, reject);
      })
        .on("error", reject)
        .end();
    });
  return { ask, close: () => void socket.destroy() };
};

const epochMs = (time: string): string => `extract(epoch FROM ${time}) * 1000`;
const WORK = `json_build_object('site', site(), 'fromMs', ${epochMs("now()")}, 'toMs', ${epochMs("clock_timestamp()")})`;

/** Each request is a transaction of several statements, which writes one row. */
const postgresql: Connect = async ({ host }, dialMs) => {
  const { query, close } = await open(host, "app", dialMs);
  const run = async (sql: string): Promise<string> => {
    const { value = "", error } = await query(sql);
    if (error !== undefined) throw new Error(error);
    return value;
  };
  const ask = async (id: number, isSlow: boolean): Promise<Work> => {
    await run(`BEGIN; INSERT INTO numbers VALUES (${id})`);
    const work = await run(`SELECT ${WORK} FROM pg_sleep(${isSlow ? SLOW_MS / 1000 : 0})`);
    await run("COMMIT");
    return JSON.parse(work) as Work;
  };
  return { ask, close };
};

export const CONNECT: Readonly<Record<LoadOptions["protocol"], Connect>> = { http, postgresql };
