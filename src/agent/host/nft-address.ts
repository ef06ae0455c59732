/** Addresses as `nft` reads them. */
import { ipv6Hex } from "../../core/base/ipv6.js";

/** `nft` refuses some IPv6 addresses that end in dotted decimal, so those are written in hex. */
export function nftAddress(address: string): string {
  return /:.*\./.test(address) ? (ipv6Hex(address).match(/.{4}/g) ?? []).join(":") : address;
}
