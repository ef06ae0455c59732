/**
 * TLS for the admin client. grpc-js's own credentials check host names, reject an expired witness certificate, and do
 * not report why a connection failed, so this uses the handshake in io/tls/handshake.ts.
 * why a connection failed, so the handshake is that of io/tls/handshake.ts.
 */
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
  readonly #trust: ClientTrust;

  constructor(trust: ClientTrust) {
    super();
    this.#trust = trust;
  }

  override _isSecure(): boolean {
    return true;
  }

  override _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  override _createSecureConnector(): experimental.SecureConnector {
    return {
      connect: (tcp) =>
        new Promise((resolve, reject) => {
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
