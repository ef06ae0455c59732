/** A witness's handshake with itself, in memory: OpenSSL enforces rules that reading the files does not show. */
import type { Socket } from "node:net";
import { Duplex, PassThrough } from "node:stream";
import { TlsAcceptor } from "../../io/tls/acceptor.js";
import type { Credentials } from "../../io/tls/credentials.js";
import { startHandshake } from "../../io/tls/handshake.js";

/** What either side objects to; null: nothing. */
export function handshakeFault(current: Credentials): Promise<string | null> {
  const [up, down] = [new PassThrough(), new PassThrough()];
  const end = (readable: PassThrough, writable: PassThrough): Socket =>
    Duplex.from({ readable, writable }).on("error", () => {}) as Socket;
  const [client, server] = [end(down, up), end(up, down)];
  return new Promise<string | null>((resolve) => {
    server.once("close", () => resolve("the listening side gave up"));
    new TlsAcceptor({ files: { current }, protocol: "h2", minVersion: "TLSv1.3" }, (_, proof) =>
      resolve(proof.kind === "invalid" ? proof.what : null),
    ).accept(server);
    startHandshake(client, current, (result) => {
      if (result.kind !== "verified") resolve(result.what);
    });
  }).finally(() => client.destroy());
}
