/**
 * Encrypts the replication of MySQL and MariaDB. A server can be verified only by a certificate that names it, so one
 * that has made its own is not: clients may have pinned that certificate, and it stays.
 */
import { resolve } from "node:path";
import { exists } from "../../../../io/files.js";
import { run } from "../../programs.js";
import {
  type CertificateFiles,
  CONFINED_FOLDER,
  isFromCluster,
  PRIVATE_LINK,
  provideCertificate,
} from "../../setup/certificate.js";
import { SetupError, type Task } from "../../setup/product.js";
import { MYSQL } from "../mysql.js";
import { isOn, type MysqlConfig, Server } from "../server.js";
import { codeOf, type Row } from "../session.js";

const FAILED_HANDSHAKE = "HANDSHAKE_SSL_ERROR";

export interface Encryption {
  /** The `tls` key of the agent's file. */
  readonly tls?: NonNullable<MysqlConfig["tls"]>;
  /** The options that give the server its certificate. */
  readonly settings: Row;
  readonly notes: readonly string[];
}

/** `theirs`: the primary's variables, at a standby. `status`: SHOW REPLICA STATUS of an existing replica. */
export async function planEncryption(
  server: Server,
  task: Task,
  theirs: Row = {},
  status: Row = {},
): Promise<Encryption> {
  const { issuer, serving, place } = task;
  if (issuer === null) return { settings: {}, notes: [] };
  const options = await server.options(0);
  const hasOwn = options["ssl_cert"]
    ? !isFromCluster(task, options["ssl_cert"])
    : await makesOwn(server, options);
  const provide = async (): Promise<CertificateFiles> =>
    provideCertificate(task, issuer, await server.owner(), CONFINED_FOLDER);
  const files = hasOwn ? null : await provide();
  const settings = files === null ? {} : { ssl_cert: files.certFile, ssl_key: files.keyFile };
  // The serving site joins first, and counts on the others to get their certificates in the same way.
  if (place.site === serving ? !hasOwn : isFromCluster(task, theirs["ssl_cert"])) {
    const { caFile } = files ?? (await provide());
    const warning = `warning: site ${serving} cannot verify this server's own certificate, and so could not follow it: append its CA to ${caFile} there`;
    return { tls: { caFile }, settings, notes: hasOwn ? [warning] : [] };
  }
  for (const path of [status["Source_SSL_CA_File"], options["ssl_ca"]]) {
    const caFile = path && resolve(server.path(), path);
    if (caFile && (await verifies(server, task, caFile))) return { tls: { caFile }, settings, notes: [] };
  }
  const note = `Replication is encrypted. To verify the other site too, give each server a certificate for its address, and set \`tls.caFile\` (docs/guides/mysql.md).`;
  return { tls: { mode: "require" }, settings, notes: [note] };
}

/** MySQL creates its files at its first start. Since 11.4, MariaDB has a new certificate in memory at each start. */
async function makesOwn(server: Server, options: Row): Promise<boolean> {
  if (server.dialect === MYSQL)
    return isOn(options["auto_generate_certs"] ?? "ON") || exists(server.path("server-cert.pem"));
  const version =
    /Ver (\S+)/.exec(await run("the server", [...(await server.command()), "--version"]))?.[1] ?? "";
  return version.localeCompare("11.4", "en", { numeric: true }) >= 0 && isOn(options["ssl"] ?? "ON");
}

/** Whether the sites that matter pass with that CA: the serving one or, seen from there, all others. */
async function verifies(server: Server, { serving, place }: Task, caFile: string): Promise<boolean> {
  const trial = new Server(server.dialect, { ...server.config, tls: { caFile } }, place);
  for (const site of place.site === serving ? server.others : [serving]) {
    const code = await trial.remote(site, (session) => session.run("DO 0")).then(() => null, codeOf);
    // The password is checked after the handshake.
    if (code !== null && !code.startsWith("ER_ACCESS_DENIED")) return false;
  }
  return true;
}

/** The error for a login at the serving site, with the remedy if that site has not been set up for TLS. */
export function explained(error: Error, { serving }: Task): Error {
  if (![FAILED_HANDSHAKE, "HANDSHAKE_NO_SSL_SUPPORT"].includes(codeOf(error))) return error;
  return new SetupError(
    `site ${serving} does not encrypt replication (${error.message}): join it first, or, ${PRIVATE_LINK}`,
  );
}
