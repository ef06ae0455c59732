/** Options that `pointsman init` and `pointsman tls` share. */
import { isIP } from "node:net";
import { InvalidArgumentError, Option } from "commander";
import { isHostName } from "../../io/net/host-port.js";
import { NAME_MAX, NAME_PATTERN } from "../../protocol/admin/requests.js";
import { usageError } from "../exit-codes.js";
import { parseName } from "../request/options.js";

/** Where the units look for their files. */
export const ETC = "/etc/pointsman";

export const LOCAL_FILE = `${ETC}/pointsman-local.yaml`;

/** Throws `CliError` without the text, which may be the secret itself. */
export function secretPath(text: string): string {
  if (text.startsWith("/")) return text;
  throw usageError(`give the full path of the secret's file at the witnesses, such as ${ETC}/chat.url`);
}

/** The usual name of the folder with the certificate authority. */
export const TLS_FOLDER = "pointsman-tls";

/** --admin: defaults to the current user, if that name is valid in a certificate. */
export function adminOption(user: string): Option {
  const name = user.length <= NAME_MAX && NAME_PATTERN.test(user) ? user : "admin";
  return new Option("--admin <name>", "the person who gets the first certificate, with the role admin")
    .argParser(parseName)
    .default(name);
}

/** An IP address or a host name, without a port. */
export function parseHost(text: string): string {
  const host = text
    .trim()
    .toLowerCase()
    .replace(/^\[(.*)\]$/, "$1")
    .replace(/\.$/, "");
  if (isIP(host) === 0 ? isHostName(host) && !/^[\d.]+$/.test(host) : !host.includes("%")) return host;
  throw new InvalidArgumentError("Give an IP address or a host name without a port, such as 10.1.0.5.");
}
