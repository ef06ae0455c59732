/**
 * Which proxy the environment names for a URL. `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` have no standard; this
 * accepts what curl or Go accepts. A variable may hold a password, so no message quotes its value.
 */
import { BlockList, isIP } from "node:net";
import { unescape as percentDecoded } from "node:querystring";
import { protectSecret } from "../log/redact.js";
import {
  formatHostPort,
  type HostPort,
  hostPortOf,
  normalHostName,
  readHostPort,
  splitHostPort,
} from "./host-port.js";

export interface HttpProxy {
  /** The variable that names it. */
  readonly variable: string;
  readonly address: HostPort;
  /** The connection to the proxy itself uses TLS. */
  readonly isTls: boolean;
  /** The login, if there is one. */
  readonly headers: Readonly<Record<string, string>>;
}

/** The proxy cannot be used, and has not been given the request. */
export class ProxyError extends Error {}

/** Loopback and link-local addresses, which include cloud metadata, would mean another host at the proxy. */
const ALWAYS_DIRECT: readonly string[] = ["localhost", "127.0.0.0/8", "::1", "169.254.0.0/16", "fe80::/10"];

/** Null: connect directly. An error: the variable that applies is malformed. */
export function proxyFor(url: URL, env: NodeJS.ProcessEnv = process.env): HttpProxy | ProxyError | null {
  const proxy = readProxy(url.protocol === "https:" ? "https" : "http", env);
  if (proxy === null) return null;
  const { host, port } = hostPortOf(url);
  const to = { host: normalHostName(host), port };
  const listed = readVariable("no_proxy", env).value.split(/[\s,]+/);
  return [...ALWAYS_DIRECT, ...listed].some((entry) => covers(entry, to)) ? null : proxy;
}

/** What follows a server's name in messages; empty without a proxy. */
export function viaText(proxy: ReturnType<typeof proxyFor>): string {
  return proxy === null || proxy instanceof ProxyError
    ? ""
    : ` through proxy ${formatHostPort(proxy.address)}`;
}

/** The proxy for a scheme, regardless of `NO_PROXY`. */
export function readProxy(scheme: "http" | "https", env: NodeJS.ProcessEnv): HttpProxy | ProxyError | null {
  const { variable, value } = readVariable(`${scheme}_proxy`, env);
  if (value === "") return null;
  // `URL` would take the start of a password that contains / or # for the address, which messages show.
  const [, protocol = "http", login, place = ""] = /^(?:(\w+):\/\/)?(?:(.*)@)?([^/]*)/s.exec(value) ?? [];
  const isTls = protocol.toLowerCase() === "https";
  const address = /^https?$/i.test(protocol) ? readHostPort(place, isTls ? 443 : 80) : "is not an HTTP proxy";
  if (typeof address === "string")
    return new ProxyError(`${variable} ${address}: write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT`);
  if (!login) return { variable, address, isTls, headers: {} };
  const pair = percentDecoded(login.includes(":") ? login : `${login}:`);
  for (const secret of [pair, pair.slice(pair.indexOf(":") + 1)]) protectSecret(secret);
  const headers = { "proxy-authorization": `Basic ${Buffer.from(pair).toString("base64")}` };
  return { variable, address, isTls, headers };
}

/** Lower case wins, as with curl, unless it is empty. */
function readVariable(name: string, env: NodeJS.ProcessEnv): Record<"variable" | "value", string> {
  const variable = env[name]?.trim() ? name : name.toUpperCase();
  return { variable, value: env[variable]?.trim() ?? "" };
}

/** Whether an entry of `NO_PROXY` matches. Names are not resolved, and a malformed entry matches nothing. */
function covers(entry: string, { host, port }: HostPort): boolean {
  const [, place = entry, bits] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
  const listed = isIP(place) === 0 ? splitHostPort(place, { defaultPort: port }) : { host: place, port };
  if (typeof listed === "string" || listed.port !== port) return false;
  if (listed.host === "*") return true;
  if (isIP(host) === 0) return `.${host}`.endsWith(`.${normalHostName(listed.host.replace(/^\*?\./, ""))}`);
  const familyOf = (address: string): "ipv4" | "ipv6" => (isIP(address) === 4 ? "ipv4" : "ipv6");
  const network = new BlockList();
  try {
    if (bits === undefined) network.addAddress(listed.host, familyOf(listed.host));
    else network.addSubnet(listed.host, Number(bits), familyOf(listed.host));
  } catch {
    return false;
  }
  return network.check(host, familyOf(host));
}
