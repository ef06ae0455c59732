/** Finds the CA that an invitation pins among the certificates that a server presents. Nothing is sent to it. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:tls";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import { type ClientTrust, parseTrust } from "../../io/tls/credentials.js";
import { readIdentity } from "../../io/tls/verify.js";
import { CliError, EXIT } from "../exit-codes.js";
import { joinError } from "./codes.js";
import { clusterHash, keyHash, type Token } from "./token.js";

export const CONNECT_MS = 10_000;

/**
 * Anybody can present the CA's certificate, so this proves nothing about the server: connections that use `trust` do.
 * `localAddress` is this machine's end of the connection.
 */
export async function pinnedTrust(
  to: HostPort,
  token: Token,
): Promise<{ readonly trust: ClientTrust; readonly localAddress: string }> {
  const address = formatHostPort(to);
  const socket = connect({ ...to, ALPNProtocols: ["h2"], rejectUnauthorized: false }).on("error", () => {});
  try {
    await once(socket, "secureConnect", { signal: AbortSignal.timeout(CONNECT_MS) }).catch(
      ({ code }: NodeJS.ErrnoException) => {
        const why = code === "ABORT_ERR" ? "silence" : code;
        const full =
          code === "ECONNRESET"
            ? " A witness with too many connections also hangs up; its log then says so."
            : "";
        const message = `no witness answers with TLS at ${address} (${why}): is this the address that \`pointsman invite\` printed, and is that port open to this machine?${full}`;
        throw new CliError(EXIT.unreachable, "admin_unreachable", message);
      },
    );
    const { issuerCertificate, subjectaltname = "" } = socket.getPeerCertificate(true);
    const trust = trustIfPinned(issuerCertificate?.raw, token);
    if (trust !== null) return { trust, localAddress: socket.localAddress ?? "" };
    const cluster = readIdentity(subjectaltname)?.domain;
    const what =
      cluster !== undefined && clusterHash(cluster) !== token.clusterHash
        ? `belongs to cluster ${cluster}, and the invitation is for another cluster`
        : "has a certificate from another CA than the invitation names";
    throw joinError("invitation_foreign", `${address} ${what}, so nothing was sent`);
  } finally {
    socket.destroy();
  }
}

function trustIfPinned(raw: Buffer | undefined, { pin }: Token): ClientTrust | null {
  try {
    const authority = new X509Certificate(raw ?? "");
    return keyHash(authority.publicKey).startsWith(pin) ? parseTrust(String(authority), "the CA") : null;
  } catch {
    return null;
  }
}
