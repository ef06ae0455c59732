/** The options of a libpq connection string that decide how well the connection is protected. */
import { unescape as decodeUri } from "node:querystring";
import { quoted, type Settings } from "./settings.js";

/** A service may hold any of the others. `sslpassword` is left out, because it would show in the list of processes. */
export const SECURITY_OPTION: RegExp =
  /^(ssl(?!password)\w+|gss\w+|krbsrvname|channel_binding|require_auth|service)$/;
export const FILE_OPTIONS: readonly string[] = ["sslrootcert", "sslcert", "sslkey", "sslcrl", "sslcrldir"];
/** What protects no more than libpq's defaults, all of which `pg_basebackup -R` writes out. */
const NO_GAIN =
  /^(\w+=(|prefer|allow)|(sslmode|channel_binding)=disable|(sslcompression|gssdelegation)=0|sslsni=1|(sslnegotiation|krbsrvname)=postgres|ssl_min_protocol_version=TLSv1.2)$/;
const SAFEGUARD = /^(ssl(rootcert|cert|crl|crldir|_min_protocol_version)|require_auth|service)$/;
const MODES = ["require", "verify-ca", "verify-full"];

function pairsIn(conninfo: string): string[][] {
  if (/^postgres(ql)?:\/\//.test(conninfo)) {
    // A password may contain a question mark.
    const query = /\?(.*)/.exec(conninfo.replace(/^\w+:\/\/[^@/]*@/, ""))?.[1] ?? "";
    return query.split("&").map((pair) => pair.split("=").map((part) => decodeUri(part)));
  }
  return [...conninfo.matchAll(/(\w+)\s*=\s*(?:'((?:\\.|[^'\\])*)'|((?:\\.|[^\s\\])*))/g)].map(
    ([, name = "", inQuotes, bare = ""]) => [name, (inQuotes ?? bare).replaceAll(/\\(.)/g, "$1")],
  );
}

/** `written`: key/value pairs or a URI, with the escapes of a configuration file. */
export function securityIn(written: string): Settings {
  const conninfo = written.replaceAll(/\\[nrt]|\\(.)|'(')/g, (_, escaped, quote) => escaped ?? quote ?? " ");
  const options = new Map<string, string>();
  for (const [name = "", value = ""] of pairsIn(conninfo)) {
    if (["ssl=true", "requiressl=1"].includes(`${name}=${value}`)) options.set("sslmode", "require");
    else if (SECURITY_OPTION.test(name)) options.set(name, value);
  }
  if (options.get("sslrootcert") === "system") options.set("sslmode", "verify-full");
  return Object.fromEntries([...options].filter((pair) => !NO_GAIN.test(pair.join("="))));
}

/** In a fixed order, because a change of primary_conninfo interrupts the stream. */
export function formatOptions(options: Settings): string[] {
  return Object.entries(options)
    .map(([name, value]) => `${name}=${quoted(value)}`)
    .sort();
}

/** Names the safeguards of `wanted` that `actual` lacks; empty: none. Paths may differ between hosts. */
export function lacking(actual: Settings, wanted: Settings): string {
  return Object.entries(wanted)
    .flatMap(([name, value]) => {
      if (MODES.indexOf(value) > MODES.indexOf(actual[name] ?? "")) return `${name}=${value}`;
      return SAFEGUARD.test(name) && actual[name] === undefined ? name : [];
    })
    .join(", ");
}
