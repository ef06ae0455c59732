/** Connections to Redis and Valkey that never reconnect or repeat a command. */
import { Redis } from "ioredis";
import type { HostName } from "../tickets/network.js";
import type { Connect } from "./kind.js";

export const PORT = 6379;
export const PASSWORD = "only-for-this-test";
/** Each attempt at a shut gate adds this to the outage. */
const DIAL_MS = 50;

export async function open(host: string, port = PORT, connectTimeout = 5000): Promise<Redis> {
  const client = new Redis(port, host, {
    protocol: 2,
    password: PASSWORD,
    connectTimeout,
    disconnectTimeout: 0,
    lazyConnect: true,
    retryStrategy: null,
    enableReadyCheck: false,
    disableClientInfo: true,
  });
  await client.on("error", () => {}).connect();
  return client;
}

export const connect: Connect = async (address) => {
  const client = await open(address, PORT, DIAL_MS);
  const [, site] = (await client.call("CONFIG", "GET", "syslog-ident")) as [string, HostName];
  const write = (id: number): Promise<boolean> =>
    client.rpush("numbers", id).then(
      () => true,
      (error: Error) => (error.name === "ReplyError" ? false : Promise.reject(error)),
    );
  return { site, write, close: () => client.disconnect() };
};
