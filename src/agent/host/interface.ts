/** What the kernel says of an interface, in files that are read without starting a program. */
import { existsSync, readdirSync, readFileSync } from "node:fs";

/** As `ip link` shows them: UP, LOOPBACK and NOARP. */
const UP = 0x1;
const LOOPBACK = 0x8;
const NO_ARP = 0x80;
/** Flag and scope of an address in /proc/net/if_inet6. */
const TENTATIVE = 0x40;
const LINK = 0x20;

/** Whether there is an interface of that name. */
export type IsThere = (device: string) => boolean;

/**
 * Looks at all interfaces once. Other than /sys, this file always belongs to the process's own network namespace; where
 * it cannot be read, nothing is missing.
 */
export function lookAtInterfaces(): IsThere {
  const all = read("/proc/net/dev");
  const names = new Set(all.split("\n").map((line) => line.split(":")[0]?.trim()));
  return (device) => all === "" || names.has(device);
}

/** False for `lo`, dummy interfaces and tunnels: there nobody is asked for an address, and nobody is told of it. */
export function hasNeighbours(device: string): boolean {
  // Empty is 0: of an interface that is not there nothing is known.
  const flags = Number(read(`/sys/class/net/${device}/flags`));
  return device !== "lo" && (flags & (LOOPBACK | NO_ARP)) === 0;
}

/**
 * Whether the interface is still making sure that its own IPv6 address is unique, as it does for a second or two after
 * it came up. Until then the kernel asks no neighbour.
 */
export function isJustUp(device: string): boolean {
  return read("/proc/net/if_inet6")
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .some(([, , , scope = "", flags = "", name]) => {
      return name === device && parseInt(scope, 16) === LINK && (parseInt(flags, 16) & TENTATIVE) !== 0;
    });
}

/** How often the carrier has come or gone; empty for an interface that is not there. */
export function carrierChanges(device: string): string {
  return read(`/sys/class/net/${device}/carrier_changes`);
}

/** `up` also where the kernel does not say. */
export function linkState(device: string): "up" | "down" | "no_carrier" {
  const flags = read(`/sys/class/net/${device}/flags`);
  if (flags !== "" && (Number(flags) & UP) === 0) return "down";
  // Reading `carrier` instead would wait for a lock that every change of the network takes.
  return /down|dormant/.test(read(`/sys/class/net/${device}/operstate`)) ? "no_carrier" : "up";
}

/** True also where the kernel does not say. */
export function hasIpv6(device: string): boolean {
  const isDisabled = read(`/proc/sys/net/ipv6/conf/${device}/disable_ipv6`);
  return isDisabled === "" ? !existsSync(`/proc/sys/net/ipv4/conf/${device}`) : isDisabled === "0";
}

/** Of all interfaces that can answer on a network, each once; empty where the kernel does not say. */
export function hardwareAddresses(): string[] {
  const devices = existsSync("/sys/class/net") ? readdirSync("/sys/class/net") : [];
  const addresses = devices
    // The port of a bridge does not answer by itself, and a host of containers has hundreds.
    .filter((device) => !existsSync(`/sys/class/net/${device}/brport`) && hasNeighbours(device))
    .map((device) => read(`/sys/class/net/${device}/address`));
  return [...new Set(addresses)].filter((address) => address !== "").sort();
}

/** Empty for an interface that is not there, and for a kernel without IPv6. */
function read(path: string): string {
  try {
    return readFileSync(path, "utf8").trim();
  } catch {
    return "";
  }
}
