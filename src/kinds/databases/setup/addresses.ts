/** The addresses from which the sites' agents and servers log in. */
import { isIP } from "node:net";
import { siteId } from "../../../core/base/ids.js";
import { addressesOf } from "../../../io/net/addresses-of.js";
import { addressOf } from "../hosts.js";
import { SetupError } from "./product.js";

/** `hosts`: by site, `host:port`. Throws `SetupError`. */
export async function sitesAddresses(hosts: Readonly<Record<string, string>>): Promise<string[]> {
  const all = new Set<string>();
  for (const site of Object.keys(hosts).map(siteId)) {
    const { host } = addressOf({ hosts }, site);
    const found = isIP(host) === 0 ? await addressesOf(host) : [host];
    if (found.length === 0) throw new SetupError(`this host cannot resolve ${host}`);
    for (const address of found) all.add(address);
  }
  return [...all];
}
