/** Client authentication: with a user certificate, with a token, or not at all. */

import { existsSync } from "node:fs";
import type { Deadline } from "../io/net/deadline.js";
import { splitHostPort } from "../io/net/host-port.js";
import { parseTrust, readIdentityFile, readTlsFile, TlsFileError } from "../io/tls/credentials.js";
import type { Identity } from "../io/tls/verify.js";
import { expiryWarning, isLoopback } from "../io/tls/warnings.js";
import { AdminClientError, type AdminConnection, connectAdmin } from "./connection.js";
import type { Login } from "./connection-tls.js";
import { AdminError } from "./error.js";
import { type LoginSettings, usualIdentityPath } from "./settings.js";

/** A program may connect many times, but should warn only once. */
const warned = new Set<string>();

/** Connects to one witness. Throws `AdminClientError`, or `AdminError` if a credentials file is unusable. */
export async function connectWith(
  options: LoginSettings,
  address: string,
  deadline: Deadline,
  signal: AbortSignal,
): Promise<AdminConnection> {
  if (address.startsWith("unix:")) return connectAdmin(address, deadline.leftMs, signal);
  try {
    const connection = await connectAdmin(address, deadline.leftMs, signal, await readLogin(options));
    const { witness } = connection;
    if (witness !== undefined && witness.expiresWallMs < Date.now()) warnOfExpiry(witness, options);
    return connection;
  } catch (error) {
    if (error instanceof TlsFileError) throw new AdminError("usage", error.code, error.message);
    const to = splitHostPort(address);
    const isNamed = Boolean(options.identity || options.token || options.tokenFile);
    const isPlain = error instanceof AdminClientError && error.code === "admin_no_tls";
    if (!isPlain || isNamed || typeof to === "string" || !isLoopback(to.host)) throw error;
    // Lets the demo work for a user who has a real cluster's identity. Over a network this would allow spoofing.
    return connectAdmin(address, deadline.leftMs, signal);
  }
}

async function readLogin(login: LoginSettings): Promise<Login | undefined> {
  const { identity, tokenFile, caFile = "" } = login;
  const token = login.token?.trim() || (tokenFile ? await readTlsFile(tokenFile) : null);
  if (token !== null) {
    if (!/^pm_[\w-]{43}$/.test(token))
      throw new TlsFileError(
        `${login.token ? "the option token" : tokenFile} does not hold a token: write only what \`pointsman access grant\` printed, which begins with pm_`,
      );
    return { trust: parseTrust(await readTlsFile(caFile), caFile), token };
  }
  const path = identity || usualIdentityPath();
  if (identity === "none" || (!identity && !existsSync(path))) return undefined;
  const trust = await readIdentityFile(path);
  warnOfExpiry(trust.identity, login);
  return { trust };
}

function warnOfExpiry(identity: Identity, { warn }: LoginSettings): void {
  const warning = expiryWarning([identity]);
  if (warning === null || warned.has(identity.name)) return;
  warned.add(identity.name);
  warn?.(`${warning.message}. ${warning.remedy} [${warning.code}]`);
}
