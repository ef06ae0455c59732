/**
 * The nftables commands that hold back a group's new connections in a planned move.
 *
 * A chain `drain-GROUP`, in the gate's table, drops each connection's first packet while the timer of the same name
 * runs. The client sends it again, and by then the address is at the new site. The chain runs before the gate, and
 * cannot overrule it. It exists only during a move, because `nft` reads every set and chain for each renewal.
 */
import { isIPv6 } from "node:net";
import type { GroupResources } from "../../../config/host-config.js";
import type { GateRules } from "./gate-rules.js";
import { nftAddress, nftNetwork } from "./nft-address.js";

/** The connections that are neither held back nor waited for, besides those from the host itself. */
export interface Spared {
  /** Addresses or networks. */
  readonly peers: readonly string[];
  /** TCP ports of this host. */
  readonly ports: readonly number[];
}

/** Holds back new connections for that long from now. With 0, it removes the chain and its timer. */
export function holdBack(
  { table, features }: Pick<GateRules, "table" | "features">,
  { group, addresses, ports }: GroupResources,
  spared: Spared,
  forMs: number,
): string[] {
  const name = `inet ${table} drain-${group}`;
  const emptied = [
    `add set ${name} { type ether_type; flags timeout; }`,
    `add chain ${name} { type filter hook prerouting priority -301; }`,
    `flush chain ${name}`,
    `flush set ${name}`,
  ];
  if (forMs === 0) return [...emptied, `delete chain ${name}`, `delete set ${name}`];
  const local = features.lacksFib ? "" : "fib daddr type local ";
  const destinations = [
    ...addresses.map(({ address }) => `${isIPv6(address) ? "ip6" : "ip"} daddr ${nftAddress(address)}`),
    ...(ports?.ports ?? [])
      .filter(({ protocol }) => protocol === "tcp")
      .map(({ from, to }) => `${local}tcp dport ${from === to ? from : `${from}-${to}`}`),
  ];
  const rules = [
    'iifname "lo" return',
    ...spared.peers.map((network) => `${nftNetwork("saddr", network)} return`),
    ...spared.ports.map((port) => `tcp dport ${port} return`),
    ...destinations.map((to) => `${to} tcp flags & (syn | ack) == syn meta protocol @drain-${group} drop`),
  ];
  return [
    ...emptied,
    ...rules.map((rule) => `add rule ${name} ${rule}`),
    `add element ${name} { ip timeout ${forMs}ms, ip6 timeout ${forMs}ms }`,
  ];
}
