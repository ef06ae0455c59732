/**
 * The source of a connection, by which connections are counted: all addresses that one machine can easily obtain count
 * as one.
 */
import { isIPv6 } from "node:net";
import { ipv6Hex } from "../../core/base/ipv6.js";

/** Every address of this machine's own loopback. */
export const LOOPBACK = "loopback";

/**
 * The source of an address: an IPv4 address itself, also when it is written as IPv6, the /64 of an IPv6 address (a
 * single machine owns all of it), or `LOOPBACK`.
 */
export function sourceOf(address: string): string {
  const ipv4 = /^(?:::ffff:)?(\d+\.\d+\.\d+\.\d+)$/i.exec(address)?.[1];
  if (ipv4 !== undefined) return ipv4.startsWith("127.") ? LOOPBACK : ipv4;
  const [text = ""] = address.split("%");
  if (!isIPv6(text)) return address;
  const hex = ipv6Hex(text);
  if (/^0+1$/.test(hex)) return LOOPBACK;
  const groups = (hex.match(/.{4}/g) ?? []).map((group) => Number.parseInt(group, 16).toString(16));
  return `${groups.slice(0, 4).join(":")}::/64`;
}
