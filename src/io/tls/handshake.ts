/** The connecting side of TLS, for witnesses, agents and the command: the other side has to be a machine. */
import type { Socket } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import type { ClientTrust } from "./credentials.js";
import { type Identity, verifySocket } from "./verify.js";

export type Handshake =
  | { readonly kind: "verified"; readonly identity: Identity }
  | { readonly kind: "invalid"; readonly what: string }
  /** The other side does not speak TLS, or the connection broke. */
  | { readonly kind: "failed"; readonly what: string };

/**
 * Begins TLS on a connected socket, and calls `done` once. Nothing may be written to the returned socket unless it was
 * `verified`. Closing it is the caller's job. `kind`: what the other side must be; both kinds have server certificates.
 */
export function startHandshake(
  tcp: Socket,
  trust: ClientTrust,
  done: (result: Handshake) => void,
  kind: "witness" | "agent" = "witness",
): TLSSocket {
  const socket = connect({
    socket: tcp,
    secureContext: trust.context,
    ALPNProtocols: ["h2"],
    // Both are done by `verifySocket`, which goes by the identity and lets the caller validate the dates.
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
  const wanted = kind === "witness" ? "a witness" : "an agent";
  let isDone = false;
  const end = (result: Handshake): void => {
    if (isDone) return;
    isDone = true;
    done(result);
  };
  socket.on("error", ({ code }: NodeJS.ErrnoException) =>
    end({ kind: "failed", what: `it does not answer with TLS (${code})` }),
  );
  socket.once("close", () =>
    end({ kind: "failed", what: "it closed the connection during the TLS handshake" }),
  );
  socket.once("secureConnect", () => {
    const found = verifySocket(socket, trust, "server") ?? "is missing";
    if (typeof found === "string") end({ kind: "invalid", what: `its certificate ${found}` });
    else if (found.kind !== kind)
      end({ kind: "invalid", what: `its certificate is that of ${found.name}, not of ${wanted}` });
    else end({ kind: "verified", identity: found });
  });
  return socket;
}
