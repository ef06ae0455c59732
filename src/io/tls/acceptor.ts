/**
 * The listening side of TLS: tells TLS from plain TCP by the first byte, performs the handshake, and verifies the
 * certificate.
 *
 * No certificate is refused during the handshake, because neither side would learn why. The caller decides.
 */
import { constants } from "node:crypto";
import type { Socket } from "node:net";
import { createServer, type Server, type TlsOptions } from "node:tls";
import type { Proof } from "./certificate-policy.js";
import type { Credentials } from "./credentials.js";
import { verifySocket } from "./verify.js";

/** The first byte of a TLS connection (RFC 8446, section 5.1). */
const HANDSHAKE = 0x16;

/** What a server needs for a handshake. It can be sent to another thread. */
export type ServerCredentials = Pick<Credentials, "pem" | "authorities" | "domain">;

/** How one port speaks TLS. */
export interface AcceptorOptions {
  readonly files: { readonly current: ServerCredentials | null };
  readonly protocol: "h2" | "http/1.1";
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
}

export class TlsAcceptor {
  readonly #options: AcceptorOptions;
  readonly #onReady: (socket: Socket, proof: Proof) => void;
  readonly #servers = new WeakMap<ServerCredentials, Server>();

  /** `onReady` gets the socket to use, unless the handshake fails. */
  constructor(options: AcceptorOptions, onReady: (socket: Socket, proof: Proof) => void) {
    this.#options = options;
    this.#onReady = onReady;
  }

  /** Takes a socket from which nothing has been read yet. The caller closes one that takes too long. */
  accept(socket: Socket): void {
    socket.once("data", (first: Buffer) => {
      socket.pause().unshift(first);
      const { current } = this.#options.files;
      if (first[0] !== HANDSHAKE || current === null) this.#onReady(socket, { kind: "plain" });
      else this.#serverOf(current).emit("connection", socket);
    });
    socket.resume();
  }

  #serverOf(credentials: ServerCredentials): Server {
    const known = this.#servers.get(credentials);
    if (known !== undefined) return known;
    const { protocol, minVersion } = this.#options;
    const options: TlsOptions = {
      ...credentials.pem,
      minVersion,
      ALPNProtocols: [protocol],
      requestCert: true,
      rejectUnauthorized: false,
      // A resumed session does not present its certificate again, and a renegotiated one could present a different one.
      secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
    };
    const server = createServer(options, (socket) => {
      socket.on("error", () => socket.destroy());
      this.#onReady(socket, proofOf(verifySocket(socket, credentials, "client")));
    });
    server.on("tlsClientError", (_, socket) => socket.destroy());
    this.#servers.set(credentials, server);
    return server;
  }
}

function proofOf(found: ReturnType<typeof verifySocket>): Proof {
  if (found === null) return { kind: "anonymous" };
  return typeof found === "string"
    ? { kind: "invalid", what: `the certificate ${found}` }
    : { kind: "verified", identity: found };
}
