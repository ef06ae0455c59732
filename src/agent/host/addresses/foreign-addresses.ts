/**
 * Whether the agent may take over a virtual address that somebody else put on this host.
 *
 * An address that was taken over goes when the lease ends. So it is left alone if the host would then lose its way into
 * a network or one of its routes, or if another program manages it. Whatever cannot be found out is an obstacle too.
 */
import { readFile, writeFile } from "node:fs/promises";
import { BlockList, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import type { VirtualAddress } from "../../../config/host-config.js";
import { oneAtATime } from "../batches.js";
import { HostError } from "../host-error.js";
import { tryTool } from "../tools.js";
import { isForeign, type ListedAddress, listAddresses, listInterface } from "./address-listing.js";
import { plain } from "./neighbours.js";
import { assignmentsIn, KEEPALIVED } from "./network-files.js";

export interface ForeignAddress {
  readonly one: VirtualAddress;
  /** An interface can have an IPv4 address several times, with different prefixes. */
  readonly copies: readonly ListedAddress[];
  /** It is the first IPv4 address of its network, and Linux may remove the later ones with it. */
  readonly hasSecondaries: boolean;
  /** Why it has to stay, and the remedy; null: it may be taken over. */
  readonly obstacle: string | null;
}

const HOST_ONLY = /^(?:127\.|169\.254\.|::1$|fe80:)/;

/** An examination lists a whole interface and starts a program, and a host may have a thousand groups. */
const inTurn = oneAtATime();

/** Those of the `addresses` that somebody else added. `virtual`: all groups' addresses, none of which is the host's. */
export async function examineForeign(
  addresses: readonly VirtualAddress[],
  virtual: readonly VirtualAddress[],
): Promise<ForeignAddress[]> {
  const shown = await listAddresses(addresses);
  const foreign = addresses.filter((one) => shown.some((listed) => isForeign(listed, one)));
  return foreign.length === 0 ? [] : inTurn(() => examine(foreign, virtual));
}

async function examine(
  foreign: readonly VirtualAddress[],
  virtual: readonly VirtualAddress[],
): Promise<ForeignAddress[]> {
  const ofKeepalived = await assignmentsIn([KEEPALIVED]);
  const moving = new Set(virtual.map(({ address }) => plain(address)));
  const found: ForeignAddress[] = [];
  for (const one of foreign) {
    const all = (await listInterface(one.interface)).filter(
      ({ local }) => isIPv6(local) === isIPv6(one.address),
    );
    const copies = all.filter((listed) => isForeign(listed, one));
    if (copies.length === 0) continue;
    const isOwn = (address: string): boolean =>
      isIPv6(address) === isIPv6(one.address) && !HOST_ONLY.test(address) && !moving.has(plain(address));
    const own = all.filter(({ local, tentative }) => isOwn(local) && !tentative);
    const file = ofKeepalived.get(plain(one.address))?.path;
    let obstacle =
      file === undefined
        ? null
        : `${file} gives it to Keepalived. Set \`keepalived\` in the agent's file (docs/guides/keepalived.md), or remove it there`;
    for (const copy of copies) obstacle ??= await obstacleTo(copy, own, isOwn);
    const hasSecondaries = copies.some((copy) => all.some((other) => follows(other, copy)));
    found.push({ one, copies, hasSecondaries, obstacle });
  }
  return found;
}

/** `own`: the host's own addresses on that interface. */
async function obstacleTo(
  copy: ListedAddress,
  own: readonly ListedAddress[],
  isOwn: (address: string) => boolean,
): Promise<string | null> {
  if (copy.dynamic)
    return "it has a time limit, as from DHCP or a router, which would assign it again. Have them give this host another address";
  // The host cannot use such an address, so nothing depends on it.
  if (copy.dadfailed) return null;
  const isAlone = copy.prefixlen === (isIPv6(copy.local) ? 128 : 32);
  const heirs = own.filter((other) => copy.address === undefined && (isAlone || covers(other, copy)));
  if (heirs.length === 0 && !(await isSpare(copy, isOwn)))
    return own.length === 0
      ? "it is the host's only address there. Give the host one of its own on that interface"
      : "no other address connects the host to that network. Give the host one of its own with the same prefix";
  // An IPv6 route only loses its source.
  return isIPv6(copy.local) ? null : routeObstacle(copy, heirs);
}

/** Whether the interface leads nowhere, like `lo` or a dummy, and the host has an address on another one. */
async function isSpare(
  { local, linkFlags, devices: [device = ""] }: ListedAddress,
  isOwn: (address: string) => boolean,
): Promise<boolean> {
  if (!Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => isOwn(address))))
    return false;
  if (linkFlags.includes("LOOPBACK")) return true;
  // A tunnel has no neighbours either, but cannot broadcast.
  if (!linkFlags.includes("NOARP") || !linkFlags.includes("BROADCAST")) return false;
  return (await routes(local, "dev", device))?.every(isConnected) ?? false;
}

/** Linux removes an IPv4 route together with its source address. `heirs`: the host's own in that network. */
async function routeObstacle(copy: ListedAddress, heirs: readonly ListedAddress[]): Promise<string | null> {
  const { local, prefixlen, devices } = copy;
  const bound = await routes(local, "src", local);
  if (bound === null) return `its routes cannot be listed. Try \`ip route show table all src ${local}\``;
  // The kernel gives an heir a route to the network, unless a network manager has taken that job.
  const isReached =
    heirs.length === 0 ||
    heirs.some(({ noprefixroute }) => !noprefixroute) ||
    (await routes(local, "match", `${local}/${prefixlen}`, "dev", devices[0] ?? ""))?.some(
      (route) => isConnected(route) && !route.includes(` src ${local} `),
    );
  const lost = bound.find((route) => !isConnected(route) || !isReached);
  if (lost === undefined) return null;
  return `the route \`${lost.trim()}\` has it as its source, and would go with it. Give that route another \`src\``;
}

/** One line for each, or null. A router has too many routes to list them through the `ip` that extends lifetimes. */
async function routes(like: string, ...filter: string[]): Promise<string[] | null> {
  const args = [isIPv6(like) ? "-6" : "-4", "-oneline", "route", "show", "table", "all", "type", "unicast"];
  const { exitCode, stdout, outputCut } = await tryTool("ip", [...args, ...filter]);
  return exitCode === 0 && !outputCut ? stdout.split("\n").filter((line) => line !== "") : null;
}

/** Whether it is the route to an address's own network. */
function isConnected(route: string): boolean {
  return route.includes(" proto kernel ") && !route.includes(" via ");
}

/** Whether the network of `wide` includes that of `narrow`. */
function covers(wide: ListedAddress, narrow: ListedAddress): boolean {
  const family = isIPv6(wide.local) ? "ipv6" : "ipv4";
  const network = new BlockList();
  network.addSubnet(wide.local, wide.prefixlen, family);
  return wide.prefixlen <= narrow.prefixlen && network.check(narrow.local, family);
}

function follows(other: ListedAddress, first: ListedAddress): boolean {
  return !first.secondary && !!other.secondary && other.prefixlen === first.prefixlen && covers(first, other);
}

/**
 * Has Linux keep the later addresses of a network when the first one goes. The setting is not put back, because a
 * removal may still be under way, or only happen at the end of the lease.
 */
export async function promoteSecondaries({ one, copies }: ForeignAddress): Promise<void> {
  const fileOf = (device = ""): string => `/proc/sys/net/ipv4/conf/${device}/promote_secondaries`;
  const file = fileOf(copies[0]?.devices[0]);
  try {
    for (const setting of [fileOf("all"), file]) if (Number(await readFile(setting, "utf8")) > 0) return;
    await writeFile(file, "1");
  } catch (error) {
    const message = `${one.address} is not taken over, because Linux would remove other addresses of ${one.interface} with it: write 1 to ${file}, which the agent cannot (${(error as NodeJS.ErrnoException).code})`;
    throw new HostError("hands_address_failed", message, error);
  }
}
