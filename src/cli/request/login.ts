/** How the command logs in: with a person's certificate, with a token, or not at all. */
import { homedir } from "node:os";
import { join } from "node:path";
import { AdminClientError, type AdminConnection, connectAdmin } from "../../drivers/admin/client.js";
import type { Login } from "../../drivers/admin/client-tls.js";
import type { Deadline } from "../../drivers/net/deadline.js";
import { splitHostPort } from "../../drivers/net/host-port.js";
import { parseTrust, readIdentityFile, readTlsFile, TlsFileError } from "../../drivers/tls/credentials.js";
import type { Identity } from "../../drivers/tls/verify.js";
import { expiryWarning, isLoopback } from "../../drivers/tls/warnings.js";
import { CliError, EXIT } from "../exit-codes.js";
import { isThere } from "../is-there.js";
import type { LoginOptions } from "./options.js";

/** A command may connect many times, and warns once. */
const warned = new Set<string>();

/** Connects to one witness. Throws `AdminClientError`, or `CliError` when a file of the login cannot be used. */
export async function connectWith(
  options: LoginOptions,
  address: string,
  deadline: Deadline,
  signal: AbortSignal,
): Promise<AdminConnection> {
  if (address.startsWith("unix:")) return connectAdmin(address, deadline.leftMs, signal);
  try {
    const connection = await connectAdmin(address, deadline.leftMs, signal, await readLogin(options));
    const { witness } = connection;
    if (witness !== undefined && witness.expiresWallMs < Date.now()) warnOfExpiry(witness);
    return connection;
  } catch (error) {
    if (error instanceof TlsFileError) throw new CliError(EXIT.usage, error.code, error.message);
    const to = splitHostPort(address);
    const isNamed = Boolean(options.identity || options.tokenFile);
    const isPlain = error instanceof AdminClientError && error.code === "admin_no_tls";
    if (!isPlain || isNamed || typeof to === "string" || !isLoopback(to.host)) throw error;
    // The demo works for somebody who has the identity of a real cluster. Over a network this would invite forgery.
    return connectAdmin(address, deadline.leftMs, signal);
  }
}

async function readLogin({ identity, tokenFile, caFile }: LoginOptions): Promise<Login | undefined> {
  if (tokenFile) {
    if (!caFile)
      throw new CliError(
        EXIT.usage,
        "usage",
        "--token-file needs --ca-file with the cluster's ca.crt, so that only a witness gets the token",
      );
    const token = await readTlsFile(tokenFile);
    if (!/^pm_[\w-]{43}$/.test(token))
      throw new TlsFileError(
        `${tokenFile} does not hold a token: write only what \`pointsman access grant\` printed, which begins with pm_`,
      );
    return { trust: parseTrust(await readTlsFile(caFile), caFile), token };
  }
  const path = identity || usualPath();
  if (identity === "none" || (!identity && !(await isThere(path)))) return undefined;
  const trust = await readIdentityFile(path);
  warnOfExpiry(trust.identity);
  return { trust };
}

function usualPath(): string {
  try {
    return join(homedir(), ".config/pointsman/identity.pem");
  } catch {
    // The user of a container may have no home.
    return "";
  }
}

function warnOfExpiry(identity: Identity): void {
  const warning = expiryWarning([identity]);
  if (warning === null || warned.has(identity.name)) return;
  warned.add(identity.name);
  process.stderr.write(
    `warning: ${warning.message}; \`pointsman tls renew ${identity.name}\` makes a new one [${warning.code}]\n`,
  );
}
