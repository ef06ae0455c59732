/** Recognises this host's server at another address without a login, so that no unverified server sees the password. */
import { once } from "node:events";
import type { Socket } from "node:net";
import { abortAfter } from "../../../io/deadline.js";
import { DATABASE_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import { dial } from "../../../io/net/dial.js";
import type { HostPort } from "../../../io/net/host-port.js";
import type { Server } from "./server.js";

/** A header of four bytes, the protocol's number (10), a version that ends in a zero, and the connection's id. */
const GREETING = /^.{4}\n[^\0]*\0(.{4})/s;

/** Whether this server lists the connection that the server at `to` has greeted. Rejects if none answers in time. */
export async function isOwnAt(server: Server, to: HostPort, job: AbortSignal): Promise<boolean> {
  const signal = AbortSignal.any([job, abortAfter(DATABASE_QUERY_MS_MAX)]);
  const socket = await new Promise<Socket>((resolve, reject) => {
    const cancel = dial({ to, timeoutMs: DATABASE_QUERY_MS_MAX }, (end) =>
      end instanceof Error ? reject(end) : resolve(end),
    );
    signal.addEventListener("abort", () => {
      cancel();
      reject(new Error(`no server answers at ${to.host}`));
    });
  });
  try {
    const [packet] = (await once(socket, "data", { signal })) as [Buffer];
    const [, id] = GREETING.exec(packet.toString("latin1")) ?? [];
    if (id === undefined) return false;
    const waiting = await server.sql.column(
      "SELECT id & 0xffffffff FROM information_schema.processlist WHERE user = 'unauthenticated user'",
      signal,
    );
    return waiting.includes(`${Buffer.from(id, "latin1").readUInt32LE()}`);
  } finally {
    socket.destroy();
  }
}
