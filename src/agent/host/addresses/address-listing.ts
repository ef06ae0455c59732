/** The addresses that the kernel has on an interface, and which of them an agent added. */
import { isIPv6 } from "node:net";
import type { VirtualAddress } from "../../../config/host-config.js";
import { prefixOn } from "./address-commands.js";
import { ipShow, type Link, namesOf } from "./ip-shell.js";
import { plain } from "./neighbours.js";

/** No lease, and so no lifetime of ours, is longer. */
const LIFETIME_S_MAX = 601;

export type Place = Omit<VirtualAddress, "prefix">;

interface ShownLink extends Link {
  readonly flags?: readonly string[];
  /** Each address that a filter has left out is shown as an empty object. */
  readonly addr_info?: readonly Partial<ShownAddress>[];
}

interface ShownAddress {
  readonly local: string;
  readonly prefixlen: number;
  /** The other end of a point-to-point link. */
  readonly address?: string;
  /** Unit: s. */
  readonly valid_life_time?: number;
  /** It has a time limit. */
  readonly dynamic?: boolean;
  readonly secondary?: boolean;
  readonly noprefixroute?: boolean;
  readonly nodad?: boolean;
  readonly tentative?: boolean;
  readonly dadfailed?: boolean;
}

export interface ListedAddress extends ShownAddress {
  /** The names of its interface, the kernel's own first. */
  readonly devices: readonly string[];
  readonly linkFlags: readonly string[];
}

/** Only these addresses, with any prefix. */
export async function listAddresses(places: readonly Place[]): Promise<ListedAddress[]> {
  if (places.length === 0) return [];
  return list(places.map(({ address, interface: device }) => `addr show to ${address} dev ${device}`));
}

export function listInterface(device: string): Promise<ListedAddress[]> {
  return list([`addr show dev ${device}`]);
}

function list(lines: readonly string[]): Promise<ListedAddress[]> {
  return ipShow(lines, (links: readonly ShownLink[]) =>
    links.flatMap(({ addr_info = [], flags: linkFlags = [], ...link }) =>
      addr_info.flatMap(({ local, prefixlen = 0, ...more }) =>
        local === undefined ? [] : [{ ...more, local, prefixlen, devices: namesOf(link), linkFlags }],
      ),
    ),
  );
}

export function isAt({ local, devices }: ListedAddress, one: Place): boolean {
  return plain(local) === plain(one.address) && devices.includes(one.interface);
}

/** An IPv6 address that was taken over keeps its prefix. Those from DHCP and routers never have `nodad`. */
export function isOurs(
  { prefixlen, nodad, valid_life_time = Number.POSITIVE_INFINITY }: ListedAddress,
  one: VirtualAddress,
): boolean {
  if (valid_life_time > LIFETIME_S_MAX) return false;
  return isIPv6(one.address) ? nodad === true : prefixlen === prefixOn(one);
}

export function isForeign(listed: ListedAddress, one: VirtualAddress): boolean {
  return isAt(listed, one) && !isOurs(listed, one);
}
