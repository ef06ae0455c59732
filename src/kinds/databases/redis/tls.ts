/** The stream uses the server's own certificates, so it can fail where the agent's connections succeed. */
import { resolve } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import { clientTls, expiryProblem } from "../tls.js";
import type { Server } from "./server.js";
import { Session } from "./session.js";

export const NO_TLS =
  "`tls-replication` is on: add `tls` to the agent's `database`, and name each `tls-port` in `hosts`";

/** The files that the server's settings name. */
async function filesOf(server: Server, own: Session): Promise<Record<string, string>> {
  const named = Object.entries(await own.settings("tls-*-file", "tls-ca-cert-dir")).filter(
    ([, path]) => path !== "",
  );
  return Object.fromEntries(named.map(([name, path]) => [name, resolve(server.path(), path)]));
}

/** Connects to that site as the server would. */
export async function streamProblem(
  server: Server,
  own: Session,
  site: SiteId,
  signal: AbortSignal,
): Promise<string | null> {
  if (!server.config.tls) return null;
  const files = await filesOf(server, own);
  const prefix = files["tls-client-cert-file"] ? "tls-client" : "tls";
  const {
    "tls-ca-cert-file": caFile,
    [`${prefix}-cert-file`]: certFile,
    [`${prefix}-key-file`]: keyFile,
  } = files;
  const address = server.address(site);
  const tls = await clientTls({ mode: "verify-ca", caFile, certFile, keyFile }, address.host).catch(
    () => null,
  );
  if (tls === null || files["tls-ca-cert-dir"] || tls.key?.includes("ENCRYPTED"))
    return "the server's certificates could not be tried for replication: that needs files that the agent can read, no passphrase and no `tls-ca-cert-dir`";
  if (!caFile) return "the server could not verify a primary: set `tls-ca-cert-file`";
  // A refusal of the client's certificate arrives only after the handshake. This command needs no login.
  return Session.open(address, 2000, signal, tls)
    .then((session) => session.call("QUIT"))
    .then(
      () => null,
      () =>
        `the server's certificates fail for replication from site ${site}: each \`tls-ca-cert-file\` needs the other server's CA, and \`${prefix}-cert-file\` must be valid for a client too`,
    );
}

/** The first certificate of the server or the agent that is about to expire. */
export async function expiring(server: Server, own: Session): Promise<string | null> {
  const { tls } = server.config;
  if (!tls) return null;
  const files = await filesOf(server, own);
  const paths = [
    files["tls-cert-file"],
    files["tls-client-cert-file"],
    files["tls-ca-cert-file"],
    tls.certFile,
    tls.caFile,
  ];
  for (const path of new Set(paths)) {
    const problem =
      path &&
      (await expiryProblem(path, "have the server reload its files with `CONFIG SET tls-cert-file PATH`"));
    if (problem) return problem;
  }
  return null;
}
