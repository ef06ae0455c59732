/**
 * The `ip -batch` commands that add a virtual address to its interface and remove it.
 *
 * When the first IPv4 address of a network is deleted, Linux deletes all others of that network on the interface,
 * unless `promote_secondaries` is set. If ours were the first, the host would lose its own address at the end of a
 * lease. So ours is added as a /32. Its network is reached by a separate route, which the kernel removes with the
 * address, and which yields to any other route to that network.
 *
 * IPv6 has no such ordering, but all addresses of a network share one route, which would get our lifetime. So ours has
 * a separate route there too.
 *
 * On interfaces without neighbours (`lo`, a dummy) the prefix stays as it was written: a routing daemon may announce
 * it.
 */
import { isIPv6 } from "node:net";
import type { VirtualAddress } from "../../../config/host-config.js";
import { ipv6Hex } from "../../../core/base/ipv6.js";
import { hasNeighbours } from "./interface.js";

/** Higher than any metric that distributions and network managers use. */
const METRIC = 2 ** 31;

/** The prefix that the address has on its interface. */
export function prefixOn({ address, prefix, interface: device }: VirtualAddress): number {
  return isIPv6(address) || !hasNeighbours(device) ? prefix : 32;
}

/** Adds it, or extends its lifetime. Unit: s. */
export function addCommands(one: VirtualAddress, seconds: number): string[] {
  const lifetime = Number.isFinite(seconds) ? seconds : "forever";
  const { address, prefix, interface: device } = one;
  const own = prefixOn(one);
  const place = `${address}/${own} dev ${device}`;
  if (isIPv6(address)) {
    // Not preferred as the source of this host's own connections, which may outlive the lease.
    const add = `addr replace ${place} nodad valid_lft ${lifetime} preferred_lft 0`;
    if (prefix === 128) return [add];
    const expires = Number.isFinite(seconds) ? ` expires ${seconds}` : "";
    return [`${add} noprefixroute`, `route replace ${ipv6Route(one)}${expires}`];
  }
  const lines = [`addr replace ${place} valid_lft ${lifetime} preferred_lft ${lifetime}`];
  if (own === prefix) return lines;
  const bits = address.split(".").reduce((sum, byte) => sum * 256 + Number(byte), 0);
  const host = bits % 2 ** (32 - prefix);
  const network = [24, 16, 8, 0].map((shift) => ((bits - host) / 2 ** shift) & 0xff).join(".");
  // `replace` matches on the metric, so each address of a network has its own.
  const metric = METRIC + (host % METRIC);
  const route = `${network}/${prefix} dev ${device} proto kernel scope link src ${address} metric ${metric}`;
  return [...lines, `route replace ${route}`];
}

export function removeCommands(one: VirtualAddress): string[] {
  const remove = `addr del ${one.address}/${prefixOn(one)} dev ${one.interface}`;
  return isIPv6(one.address) && one.prefix < 128 ? [remove, `route del ${ipv6Route(one)}`] : [remove];
}

/** The kernel ignores the host's part of the destination. */
function ipv6Route({ address, prefix, interface: device }: VirtualAddress): string {
  const metric = METRIC + (Number.parseInt(ipv6Hex(address).slice(-8), 16) % METRIC);
  return `${address}/${prefix} dev ${device} proto kernel metric ${metric}`;
}
