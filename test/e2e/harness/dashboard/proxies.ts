/** What may stand between a browser and a witness. Each listens on loopback and passes on to one port there. */
import { once } from "node:events";
import { createServer as createHttpsServer, request } from "node:https";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

export interface Between {
  readonly port: number;
  close(): void;
}

async function listening(server: Server): Promise<Between> {
  const sockets = new Set<Socket>();
  server.on("connection", (socket) => sockets.add(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** While it is cut, it drops what it gets and closes nothing; a connection that has lost data stays dead. */
export async function startRelay(to: number): Promise<Between & { isCut: boolean }> {
  const relay = { isCut: false };
  const server = createServer((client) => {
    const upstream = connect(to, "127.0.0.1");
    let isDead = false;
    for (const [from, other] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      from.on("data", (chunk) => {
        isDead ||= relay.isCut;
        if (!isDead) other.write(chunk);
      });
      from.on("error", () => {});
      client.on("close", () => from.destroy());
    }
  });
  return Object.assign(relay, await listening(server));
}

/** Serves the witness under `/tools/pointsman/`, and under `/buffered/`, which passes on only whole answers. */
export function startProxy(
  to: number,
  pem: { readonly key: Buffer; readonly cert: Buffer },
): Promise<Between> {
  const server = createHttpsServer(pem, (asked, answer) => {
    const [, prefix, path] = /^\/(tools\/pointsman|buffered)(\/.*)$/.exec(asked.url ?? "") ?? [];
    if (path === undefined) return void answer.writeHead(404).end();
    const headers = { ...asked.headers, host: `127.0.0.1:${to}` };
    const options = {
      host: "127.0.0.1",
      port: to,
      path,
      method: asked.method,
      headers,
      rejectUnauthorized: false,
    };
    const upstream = request(options, (got) => {
      if (prefix !== "buffered") return void got.pipe(answer.writeHead(got.statusCode ?? 502, got.headers));
      got.toArray().then(
        (chunks) => answer.writeHead(got.statusCode ?? 502, got.headers).end(Buffer.concat(chunks)),
        () => answer.destroy(),
      );
    });
    upstream.on("error", () => answer.destroy());
    answer.on("close", () => upstream.destroy());
    asked.pipe(upstream);
  });
  return listening(server);
}
