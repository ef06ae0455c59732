/**
 * TLS for the admin client. grpc-js's own credentials check host names, reject an expired witness certificate, and do
 * not report why a connection failed, so this uses the handshake in io/tls/handshake.ts.
 * Connections without TLS come through here too, so that the caller learns whether the server said anything.
 */
import type { Socket } from "node:net";
import { CallCredentials, ChannelCredentials, type experimental } from "@grpc/grpc-js";
import type { ClientTrust } from "../io/tls/credentials.js";
import { type Handshake, startHandshake } from "../io/tls/handshake.js";

/** How a client logs in: by the certificate in `trust`, or by a token. */
export interface Login {
  readonly trust: ClientTrust;
  readonly token?: string;
}

export class WitnessCredentials extends ChannelCredentials {
  /** How the last handshake ended; null: none has. */
  handshake: Handshake | null = null;
  readonly #trust: ClientTrust | null;
  #tcp: Socket | null = null;

  /** `trust` null: without TLS. */
  constructor(trust: ClientTrust | null) {
    super();
    this.#trust = trust;
  }

  /** The server accepted the last connection, but has not sent a byte. */
  get isUnanswered(): boolean {
    return this.#tcp?.bytesRead === 0;
  }

  override _isSecure(): boolean {
    return this.#trust !== null;
  }

  override _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  override _createSecureConnector(): experimental.SecureConnector {
    return {
      connect: (tcp) =>
        new Promise((resolve, reject) => {
          this.#tcp = tcp.on("error", () => {});
          if (this.#trust === null) return resolve({ socket: tcp, secure: false });
          const socket = startHandshake(tcp, this.#trust, (result) => {
            this.handshake = result;
            if (result.kind === "verified") return resolve({ socket, secure: true });
            socket.destroy();
            reject(new Error(result.what));
          });
        }),
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy: () => {},
    };
  }
}
