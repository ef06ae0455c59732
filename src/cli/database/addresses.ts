/** The addresses from which the sites' agents and servers log in. */
import { isIP } from "node:net";
import { addressesOf, hostOf } from "../join/addresses.js";
import { notReady } from "../join/codes.js";

/** `hosts`: by site, `host:port`. Throws `CliError`. */
export async function sitesAddresses(hosts: Readonly<Record<string, string>>): Promise<string[]> {
  const all = new Set<string>();
  for (const host of Object.values(hosts).map((one) => hostOf(one))) {
    const found = isIP(host) === 0 ? await addressesOf(host) : [host];
    if (found.length === 0) throw notReady(`this host cannot resolve ${host}`);
    for (const address of found) all.add(address);
  }
  return [...all];
}
