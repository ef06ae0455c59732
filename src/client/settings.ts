/** A client's addresses, credentials and timeouts: from the options, then the environment, then the defaults. */

import { accessSync, constants } from "node:fs";
import { homedir, userInfo } from "node:os";
import { join } from "node:path";
import { splitHostPort } from "../io/net/host-port.js";
import { usage } from "./error.js";

export interface AdminClientOptions {
  /**
   * Admin addresses (`host:port`) of witnesses, or the path of an `admin.sock`; tried in this order.
   * Default: `POINTSMAN_ADDRESS`, else the witness on this machine.
   */
  readonly address?: string | readonly string[] | undefined;
  /**
   * File with your key and certificate, or `"none"`.
   * Default: `POINTSMAN_IDENTITY`, else `~/.config/pointsman/identity.pem` if it exists.
   */
  readonly identity?: string | undefined;
  /** Log in with this token instead; needs `caFile`. */
  readonly token?: string | undefined;
  /** Log in with the token in this file instead; needs `caFile`. Default: `POINTSMAN_TOKEN_FILE`. */
  readonly tokenFile?: string | undefined;
  /** The cluster's `ca.crt`. Default: `POINTSMAN_CA_FILE`. */
  readonly caFile?: string | undefined;
  /** Timeout for a whole read, and for each attempt of a write. Default: 10 000. */
  readonly timeoutMs?: number | undefined;
  /** How long to retry a write while no leader responds; 0 disables retries. Default: 15 000. */
  readonly patienceMs?: number | undefined;
  /** The requester recorded in the history for changes. Default: the user of this process. */
  readonly by?: string | undefined;
  /** Called for each witness that is skipped, and for each retry. */
  readonly onNote?: ((text: string) => void) | undefined;
  /** Called for a certificate that expires soon. Default: `process.emitWarning`. */
  readonly onWarning?: ((text: string) => void) | undefined;
}

/** Absent or empty: not given. */
export interface LoginSettings
  extends Pick<AdminClientOptions, "identity" | "token" | "tokenFile" | "caFile"> {
  readonly warn?: (text: string) => void;
}

export interface Settings extends LoginSettings {
  /** `host:port` or `unix:PATH`. At least one. */
  readonly address: readonly string[];
  /** Unit: ms. */
  readonly timeout: number;
  /** Unit: ms. */
  readonly patience: number;
  readonly by: string;
  readonly note: (text: string) => void;
}

export const LOCAL_SOCKET = "/var/lib/pointsman/admin.sock";
export const DEFAULT_ADDRESS = "127.0.0.1:7401";
export const TIMEOUT_MS = 10_000;
export const PATIENCE_MS = 15_000;
/** Any longer would outlast the cluster's record of a write. */
export const PATIENCE_MS_MAX = 30 * 60_000;
const DAY_MS = 24 * 3_600_000;

const TYPES: Readonly<Record<keyof AdminClientOptions, string | null>> = {
  address: null,
  identity: "string",
  token: "string",
  tokenFile: "string",
  caFile: "string",
  timeoutMs: "number",
  patienceMs: "number",
  by: "string",
  onNote: "function",
  onWarning: "function",
};

/** Throws `AdminError` `usage`. */
export function settingsOf(options: AdminClientOptions): Settings {
  checkTypes(options);
  const { env } = process;
  // Credentials in the options take precedence over those in the environment.
  const { identity, token, tokenFile } =
    options.identity || options.token || options.tokenFile
      ? options
      : { identity: env["POINTSMAN_IDENTITY"], token: undefined, tokenFile: env["POINTSMAN_TOKEN_FILE"] };
  const caFile = options.caFile ?? env["POINTSMAN_CA_FILE"];
  const local = identity || token || tokenFile ? [DEFAULT_ADDRESS] : localAddresses();
  const address = readAddresses(options.address ?? (env["POINTSMAN_ADDRESS"] || local));
  if ((token || tokenFile) && !caFile && needsLogin(address))
    throw usage("a token needs caFile with the cluster's ca.crt, so that only a witness gets the token");
  return {
    address,
    identity,
    token,
    tokenFile,
    caFile,
    timeout: duration("timeoutMs", options.timeoutMs ?? TIMEOUT_MS),
    patience: duration("patienceMs", options.patienceMs ?? PATIENCE_MS, PATIENCE_MS_MAX),
    by: options.by ?? userName(),
    note: options.onNote ?? (() => undefined),
    warn: options.onWarning ?? ((text) => process.emitWarning(text)),
  };
}

/** False for local sockets, which ignore a login. */
export function needsLogin(addresses: readonly string[]): boolean {
  return addresses.some((one) => !one.startsWith("unix:"));
}

/** Callers in JavaScript have no compiler, and a misspelt `address` would reach another cluster. */
function checkTypes(options: AdminClientOptions): void {
  if (typeof options !== "object" || options === null || Array.isArray(options))
    throw usage('the options are not an object: write new AdminClient({ address: "10.1.0.5:7401" })');
  for (const [key, value] of Object.entries(options)) {
    if (!Object.hasOwn(TYPES, key))
      throw usage(`there is no option ${key}: give one of ${Object.keys(TYPES).join(", ")}`);
    const type = TYPES[key as keyof AdminClientOptions];
    if (value !== undefined && type !== null && typeof value !== type)
      throw usage(`${key} is of type ${typeof value}: give a ${type}`);
  }
}

/** Validates the duration in the option `key`; throws `AdminError` `usage`. */
export function duration(key: string, ms: number, max = DAY_MS): number {
  if (typeof ms === "number" && ms >= 0 && ms <= max) return ms;
  throw usage(`${key} is ${ms}: give 0 to ${max} milliseconds`);
}

/** Addresses of the witness on this machine: its socket first, if this user may use it. */
export function localAddresses(): string[] {
  try {
    accessSync(LOCAL_SOCKET, constants.W_OK);
    return [`unix:${LOCAL_SOCKET}`, DEFAULT_ADDRESS];
  } catch {
    return [DEFAULT_ADDRESS];
  }
}

/** Whether `address` is the guess that `localAddresses` puts after the socket. The witness may listen elsewhere. */
export function isGuess(address: string, addresses: readonly string[]): boolean {
  return address === DEFAULT_ADDRESS && addresses[0] === `unix:${LOCAL_SOCKET}`;
}

/** One string may hold several addresses, separated by commas or spaces, as there is only one environment variable. */
export function splitAddresses(text: string): string[] {
  return text
    .split(",")
    .map((part) => part.trim())
    .flatMap((part) =>
      part.includes("/") && part.endsWith(".sock") ? `unix:${part.replace(/^unix:/, "")}` : part.split(/\s+/),
    )
    .filter((part) => part !== "");
}

function readAddresses(given: string | readonly string[]): string[] {
  const addresses = [given].flat().flatMap((one) => splitAddresses(String(one)));
  const wrong = addresses.find((one) => !one.startsWith("unix:") && typeof splitHostPort(one) === "string");
  if (addresses.length > 0 && wrong === undefined) return addresses;
  throw usage(`address is ${JSON.stringify(wrong ?? given)}: give host:port, such as 10.1.0.5:7401`);
}

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // The user of a container may have no name.
    return "unknown";
  }
}

export function usualIdentityPath(): string {
  try {
    return join(homedir(), ".config/pointsman/identity.pem");
  } catch {
    // The user of a container may have no home.
    return "";
  }
}
