/** Whether a host sends from a virtual address that it had before its agent. The agent's own copy is never a source. */
import { isIPv6 } from "node:net";
import { tryTool } from "../tools.js";
import type { ForeignAddress } from "./foreign-addresses.js";
import { plain } from "./neighbours.js";

/** In words that follow "address ADDRESS: ". */
export const SOURCE_CHANGES =
  "this host sends from it, and will send from its own address once the group is enabled. A partner's allow list may then refuse the host, and a UDP service that listens on all addresses answers from the wrong one";

/** Reserved for documentation, so they normally take the default route. Nothing is sent to them. */
const FAR_AWAY = { v4: "198.51.100.1", v6: "2001:db8::1" } as const;

export async function isSource({ one, hasSecondaries }: ForeignAddress): Promise<boolean> {
  // Linux sends from the first IPv4 address of a network.
  if (hasSecondaries) return true;
  const far = FAR_AWAY[isIPv6(one.address) ? "v6" : "v4"];
  const words = (await tryTool("ip", ["route", "get", far])).stdout.split(/\s+/);
  const source = words.find((_, at) => words[at - 1] === "src");
  return source !== undefined && plain(source) === plain(one.address);
}
