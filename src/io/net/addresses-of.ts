/** Resolves a host name the way that other programs on this host do. */
import { lookup } from "node:dns/promises";

/** The IP addresses of a host; none if it does not resolve. */
export async function addressesOf(host: string): Promise<string[]> {
  return (await lookup(host, { all: true }).catch(() => [])).map(({ address }) => address);
}
