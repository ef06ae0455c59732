/**
 * Encrypts PostgreSQL's replication. Channel binding verifies the other server: it must prove that it knows the role's
 * password, on the very connection that TLS protects. That works with any certificate, so a server keeps its own.
 */
import { isAbsolute, resolve } from "node:path";
import { exists } from "../../../../io/files.js";
import { isFromCluster, PRIVATE_LINK, provideCertificate } from "../../setup/certificate.js";
import { SetupError, type Task } from "../../setup/product.js";
import { readAdopted } from "../adopted.js";
import { fileProblem } from "../check-tls.js";
import { type Rule, TLS } from "../hba-rule.js";
import type { Installation } from "../installation.js";
import type { Server } from "../server.js";
import { quoted, type Settings } from "../settings.js";

export const TLS_SETTINGS: readonly string[] = [
  "ssl",
  "ssl_library",
  "ssl_cert_file",
  "ssl_key_file",
  "ssl_ca_file",
];

export interface TlsKey {
  readonly mode: string;
  readonly options: Settings;
}

/** The `tls` key of the agent's file. An existing standby that verifies certificates goes on doing so. */
export async function tlsKeyOf(files: Installation, { place }: Task): Promise<TlsKey> {
  const { sslmode = "" } = await readAdopted(files, place.stateDir).catch((): Settings => ({}));
  return {
    mode: sslmode.startsWith("verify") ? sslmode : "require",
    options: { channel_binding: "require" },
  };
}

/**
 * The settings that turn TLS on, as they are written. `hasData`: the files in the data directory stay. `outside`: the
 * rules that admit other hosts. Throws `SetupError`.
 */
export async function tlsSettings(
  server: Server,
  task: Task,
  settings: Settings,
  hasData: boolean,
  outside: readonly Rule[],
): Promise<Settings> {
  if (task.issuer === null || settings["ssl"] === "on") return {};
  if (!settings["ssl_library"])
    throw new SetupError(
      `this PostgreSQL was built without TLS: install one that has it, or, ${PRIVATE_LINK}`,
    );
  const dormant = hasData ? outside.find(({ scope }) => `${scope[0]}` === TLS) : undefined;
  if (dormant !== undefined)
    throw new SetupError(
      `replication needs \`ssl = on\`, with which \`${dormant.text}\` would begin to admit clients: remove that rule, or turn \`ssl\` on yourself`,
    );
  const { ssl_cert_file: cert = "", ssl_key_file: key = "", ssl_ca_file: ca = "" } = settings;
  const hasOwn = cert !== "" && (hasData || isAbsolute(cert)) && (await exists(resolve(server.path(), cert)));
  // With `ssl` on, a server that cannot load one of these does not start.
  for (const [option, path] of Object.entries({
    sslrootcert: ca,
    ...(hasOwn && { sslcert: cert, sslkey: key }),
  })) {
    const problem = path === "" ? null : await fileProblem(server, option, resolve(server.path(), path));
    if (problem !== null) throw new SetupError(`replication needs \`ssl = on\`, but ${problem}`);
  }
  if (hasOwn) return { ssl: "on" };
  const { certFile, keyFile } = await provideCertificate(task, task.issuer, await server.owner());
  return { ssl_cert_file: quoted(certFile), ssl_key_file: quoted(keyFile), ssl: "on" };
}

/** A copy may bring the primary's settings, which then name files that must be here too. */
export async function provideForCopy(server: Server, task: Task, theirs: Settings): Promise<void> {
  if (task.issuer !== null && isFromCluster(task, theirs["ssl_cert_file"]))
    await provideCertificate(task, task.issuer, await server.owner());
}

/** The error for a login at the serving site, with the remedy if that site has not been set up for TLS. */
export function explained(error: Error, { serving }: Task): Error {
  if (!/does not support SSL|channel binding/.test(error.message)) return error;
  return new SetupError(
    `site ${serving} does not encrypt replication (${error.message}): join it first, or, ${PRIVATE_LINK}`,
  );
}
