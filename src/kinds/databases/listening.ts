/** The list of addresses at which a server listens, and what the host needs for a list that names a virtual address. */
import { access, constants, readFile } from "node:fs/promises";
import { BlockList, isIP, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { addressesOf } from "../../io/net/addresses-of.js";
import { isLoopback } from "../../io/tls/warnings.js";
import type { DatabasePlace } from "./contract.js";

const [ANY_IPV4, ANY_IPV6] = ["0.0.0.0", "::"];
const BOTH = [ANY_IPV4, ANY_IPV6];

/** How a product writes the list. */
export interface ListSyntax {
  readonly setting: string;
  readonly separator: string;
  /** The addresses for which its own wildcards stand. */
  readonly wildcards: ReadonlyMap<string, readonly string[]>;
}

export const POSTGRESQL_LIST: ListSyntax = {
  setting: "listen_addresses",
  separator: ",",
  wildcards: new Map([["*", BOTH]]),
};
export const MYSQL_LIST: ListSyntax = {
  setting: "bind_address",
  separator: ",",
  wildcards: new Map([
    ["*", BOTH],
    ["::", BOTH],
  ]),
};
export const REDIS_LIST: ListSyntax = {
  setting: "bind",
  separator: " ",
  wildcards: new Map([
    ["*", [ANY_IPV4]],
    ["::*", [ANY_IPV6]],
  ]),
};

/** One entry of the list. */
export interface Entry {
  readonly written: string;
  /** IP addresses. A wildcard is `0.0.0.0` or `::`. */
  readonly addresses: readonly string[];
}

export function readList({ wildcards }: ListSyntax, text: string): Promise<Entry[]> {
  const entries = (text.match(/[^\s,]+/g) ?? []).map(async (written) => {
    // Redis marks an address that it may skip with a dash.
    const host = written.replace(/^-/, "");
    return { written, addresses: wildcards.get(host) ?? (await resolved(host)) };
  });
  return Promise.all(entries);
}

export async function resolved(host: string): Promise<string[]> {
  return isIP(host) === 0 ? addressesOf(host) : [host];
}

export function isWildcard(address: string): boolean {
  return BOTH.includes(address);
}

export function isWithin(address: string, network: string): boolean {
  const [first = "", prefix = isIPv6(first) ? 128 : 32] = network.replace(/%[^/]*/, "").split("/");
  const list = new BlockList();
  list.addSubnet(first, Number(prefix), isIPv6(first) ? "ipv6" : "ipv4");
  return list.check(address, isIPv6(address) ? "ipv6" : "ipv4");
}

/** Whether an entry stands for exactly that address. */
export function names(list: readonly Entry[], address: string): boolean {
  return list.some(({ addresses }) => addresses.some((one) => isWithin(address, one)));
}

export function listensAt(list: readonly Entry[], address: string): boolean {
  return names(list, address) || names(list, isIPv6(address) ? ANY_IPV6 : ANY_IPV4);
}

/** This host's addresses, each with the prefix of its network. */
export function hostNetworks(): { readonly address: string; readonly network: string }[] {
  return Object.values(networkInterfaces())
    .flatMap((all = []) => all)
    .map(({ address, cidr }) => ({ address, network: cidr ?? address }));
}

/** The addresses of this host for which `host` stands. None: it is behind NAT, or only /etc/hosts knows the name. */
export async function ownAddressesOf(host: string): Promise<string[]> {
  if (isLoopback(host)) return resolved(host);
  const own = hostNetworks().filter(({ address }) => !isLoopback(address));
  return (await resolved(host)).filter((one) => own.some(({ address }) => isWithin(one, address)));
}

/** Without their prefixes. */
export function virtualAddresses({ addresses }: DatabasePlace): string[] {
  return addresses.map((one) => one.replace(/\/.*/, ""));
}

/** The setting that lets a server listen at a virtual address while another site has that. */
export interface NonlocalBind {
  readonly name: string;
  /** Outlasts Pointsman, because the server would not start without it. */
  readonly stored: string;
  readonly isOn: boolean;
  /** False in most containers. */
  readonly isWritable: boolean;
}

export async function nonlocalBindFor(address: string): Promise<NonlocalBind> {
  const family = isIPv6(address) ? "ipv6" : "ipv4";
  const live = `/proc/sys/net/${family}/ip_nonlocal_bind`;
  const isOn = (await readFile(live, "utf8").catch(() => "")).trim() === "1";
  const isWritable = await access(live, constants.W_OK).then(
    () => true,
    () => false,
  );
  return {
    name: `net.${family}.ip_nonlocal_bind`,
    stored: `/etc/sysctl.d/60-bind-${family}.conf`,
    isOn,
    isWritable,
  };
}

/** A command that turns it on, now and at every boot. */
export function nonlocalBindLine({ name, stored }: NonlocalBind): string {
  return `sysctl -w ${name}=1 >${stored}`;
}
