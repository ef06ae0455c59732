/** Addresses as `nft` reads them. */
import { isIPv6 } from "node:net";
import { ipv6Hex } from "../../../core/base/ipv6.js";

/** `nft` refuses some IPv6 addresses that end in dotted decimal, so those are written in hex. */
export function nftAddress(address: string): string {
  return /:.*\./.test(address) ? (ipv6Hex(address).match(/.{4}/g) ?? []).join(":") : address;
}

/** The condition that this end of a packet is in the network, which may be a single address. */
export function nftNetwork(end: "saddr" | "daddr", network: string): string {
  const [address = "", prefix] = network.split("/");
  const written = prefix === undefined ? nftAddress(address) : `${nftAddress(address)}/${prefix}`;
  return `${isIPv6(address) ? "ip6" : "ip"} ${end} ${written}`;
}
