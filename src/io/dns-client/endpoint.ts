/**
 * Addresses of name servers.
 */
import { isIPv6 } from "node:net";
import { DnsFormatError } from "../dns/error.js";
import { formatHostPort, type HostPort, splitHostPort } from "../net/host-port.js";

/** Where a name server listens. `text` is how it is shown: "192.0.2.53:53" or "[2001:db8::53]:53". */
export interface Endpoint extends HostPort {
  readonly text: string;
}

/** An endpoint from its parts. */
export function endpoint(host: string, port: number): Endpoint {
  return { host, port, text: formatHostPort({ host, port }) };
}

/** Reads "host", "host:port", "[IPv6]:port" or a bare IPv6 address; the port is 53 unless given. */
export function parseEndpoint(text: string): Endpoint {
  const found = isIPv6(text) ? { host: text, port: 53 } : splitHostPort(text, { defaultPort: 53 });
  if (typeof found !== "string") return endpoint(found.host, found.port);
  throw new DnsFormatError(
    `name server address "${text}" ${found}: write 192.0.2.53:53 or [2001:db8::53]:53`,
  );
}
