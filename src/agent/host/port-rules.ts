/**
 * The rules of the gate for sites that serve under their own addresses: traffic to their ports goes through it, and so
 * do the replies.
 *
 * `ports-GROUP` handles incoming packets, `answers-GROUP` outgoing ones. With `reset` there is a separate chain,
 * `cut-GROUP`, which rejects instead of dropping.
 */
import { isIPv6 } from "node:net";
import type { GroupResources, PortFence } from "../../config/host-config.js";
import { nftAddress } from "./nft-address.js";

export function portsArriving({ group, ports }: GroupResources): string[] {
  if (ports === null) return [];
  return jumps(ports, "to", `ports-${group}`);
}

export function portsLeaving({ group, ports }: GroupResources): string[] {
  if (ports === null) return [];
  return jumps(ports, "from", `answers-${group}`);
}

/** With `reset` the service's own end of a connection is cut too, before its answer is dropped further on. */
export function portsCut({ group, ports }: GroupResources): string[] {
  if (ports?.refuse !== "reset") return [];
  return jumps(ports, "from", `cuts-${group}`);
}

/** The chains that `portChains` declares. */
export function portChainNames(group: string, { refuse }: PortFence): string[] {
  return [`ports-${group}`, `answers-${group}`, ...(refuse === "reset" ? [`cuts-${group}`] : [])];
}

/** Always-allowed networks return early; all other traffic goes through the gate. */
export function portChains(group: string, { allow, witnesses = [], refuse }: PortFence): string[] {
  const gate = refuse === "reset" ? `cut-${group}` : `gate-${group}`;
  const passing = (way: "saddr" | "daddr", device: string): string[] =>
    [
      `${device} "lo" return`,
      ...[...allow, ...witnesses].map((network) => {
        const [address = "", prefix] = network.split("/");
        const written = prefix === undefined ? nftAddress(address) : `${nftAddress(address)}/${prefix}`;
        return `${isIPv6(address) ? "ip6" : "ip"} ${way} ${written} return`;
      }),
    ].map((rule) => `    ${rule}`);
  // A reset has to get out, and carries nothing.
  const reset = refuse === "reset" ? ["    tcp flags & rst == rst return"] : [];
  const out = (name: string, end: string): string =>
    [`  chain ${name} {`, ...passing("daddr", "oifname"), ...reset, `    jump ${end}`, "  }"].join("\n");
  return [
    [`  chain ports-${group} {`, ...passing("saddr", "iifname"), `    jump ${gate}`, "  }"].join("\n"),
    out(`answers-${group}`, `gate-${group}`),
    ...(refuse === "reset" ? [out(`cuts-${group}`, gate)] : []),
  ];
}

/**
 * One rule for each protocol. One set of protocols and ranges together would need Linux 5.6, and Linux 7.3 refuses it
 * from nft 1.0.6.
 */
function jumps({ ports }: PortFence, way: "to" | "from", chain: string): string[] {
  const [address, port] = way === "to" ? ["daddr", "dport"] : ["saddr", "sport"];
  return [...new Set(ports.map(({ protocol }) => protocol))].map((protocol) => {
    const ranges = ports
      .filter((one) => one.protocol === protocol)
      .map(({ from, to }) => (from === to ? from : `${from}-${to}`));
    return `fib ${address} type local ${protocol} ${port} { ${ranges.join(", ")} } jump ${chain}`;
  });
}
