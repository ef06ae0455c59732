/** A TCP relay on loopback that counts bytes, delays or drops them, and breaks connections. */
import { connect, createServer, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { clock } from "./clock.js";

export interface Relay {
  readonly port: number;
  readonly address: string;
  /** Bytes that came from the side that dials. */
  readonly bytes: () => number;
  /** Resets every connection. */
  readonly reset: () => void;
  /** Resets every connection, and each new one until it is opened again. */
  readonly block: (isBlocked: boolean) => void;
  /** Silently drops all data, as a cut network does. */
  readonly cut: (isCut: boolean) => void;
}

/** Opens a relay to a port of this machine; it ends with the test. `delayMs`: each way, on the fake clock. */
export async function relayTo(t: TestContext, port: number, delayMs = 0): Promise<Relay> {
  let bytes = 0;
  let blocked = false;
  let dropping = false;
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (near) => {
    if (blocked) {
      near.on("error", () => {});
      near.resetAndDestroy();
      return;
    }
    const far = connect({ port, host: "127.0.0.1", noDelay: true });
    near.on("data", (data: Buffer) => {
      bytes += data.length;
    });
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(from);
      from.on("error", () => {});
      from.on("close", () => {
        sockets.delete(from);
        to.destroy();
      });
      from.on("data", async (data) => {
        if (delayMs > 0) await clock.sleep(delayMs);
        if (!dropping && to.writable) to.write(data);
      });
    }
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const reset = (): void => {
    for (const socket of sockets) socket.resetAndDestroy();
  };
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const { port: listening } = server.address() as { port: number };
  const block = (isBlocked: boolean): void => {
    blocked = isBlocked;
    if (isBlocked) reset();
  };
  const cut = (isCut: boolean): void => {
    dropping = isCut;
  };
  return { port: listening, address: `127.0.0.1:${listening}`, bytes: () => bytes, reset, block, cut };
}
