/**
 * Addresses of the form `host:port`: the one place where they are read and written.
 *
 * Processes that run for years import this file, so it needs neither zod nor yaml.
 */
import { isIPv4, isIPv6 } from "node:net";
import { domainToASCII } from "node:url";

/** An IPv6 address is stored without brackets. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** `10.1.0.5:7400` or `[2001:db8::5]:7400`. */
export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** What may be left out or unusual. */
export interface HostPortOptions {
  /** Left out: the text must have a port. */
  readonly defaultPort?: number;
  /** 0 where port 0 means any free one. Default 1. */
  readonly lowestPort?: number;
}

/** Splits `host:port`, whatever the host is called. A string says what is wrong, such as "has no port". */
export function splitHostPort(
  text: string,
  { defaultPort, lowestPort = 1 }: HostPortOptions = {},
): HostPort | string {
  const match = /^(?:\[([^[\]\s]+)\]|([^:[\]\s/]+))(?::(\d{1,5}))?$/.exec(text);
  if (match === null) return isIPv6(text) ? "is an IPv6 address without brackets" : "is not host:port";
  const [, ipv6, name = "", digits] = match;
  const port = digits === undefined ? defaultPort : Number(digits);
  if (port === undefined) return "has no port";
  if (port < lowestPort || port > 65_535) return "has a port out of bounds (1 to 65535)";
  if (ipv6 !== undefined && !isIPv6(ipv6)) return "has no IPv6 address in its brackets";
  return { host: ipv6 ?? name, port };
}

/**
 * Reads `host:port` as people write it into a configuration or a command. The host must be an address or a possible
 * name, and comes out in its normal spelling, so that equal addresses are equal strings.
 */
export function readHostPort(text: string, defaultPort?: number): HostPort | string {
  const found = splitHostPort(text, defaultPort === undefined ? {} : { defaultPort });
  if (typeof found === "string") return found;
  const host = normalHostName(found.host);
  // 10.1.0.256 is syntactically a valid host name, but never meant as one.
  const isHost = /^[\d.]+$/.test(host) ? isIPv4(host) : isIPv6(host) ? !host.includes("%") : isHostName(host);
  return isHost ? { host, port: found.port } : "has no host name or address before the port";
}

/** A name as DNS compares it: lower case, no final dot, other scripts as `xn--…`. It is not validated. */
export function normalHostName(text: string): string {
  const name = text.toLowerCase().replace(/\.$/, "");
  if (!/[^ -~]/.test(name) || name.length > 1000 || /[\s/?#\\%:@]/.test(name)) return name;
  const ascii = domainToASCII(name);
  return ascii.includes("xn--") ? ascii : name;
}

/** True for a name in lower-case letters, digits, hyphens and underscores (RFC 1123, and what DNS really holds). */
export function isHostName(text: string): boolean {
  return (
    text.length <= 253 &&
    text.split(".").every((label) => /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/.test(label))
  );
}

/** The host and port of a URL. */
export function hostPortOf(url: URL): HostPort {
  const port = Number(url.port || (url.protocol === "https:" ? 443 : 80));
  return { host: url.hostname.replace(/^\[|\]$/g, ""), port };
}
