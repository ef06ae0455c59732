/** The state of network interfaces, read from kernel files without starting a program. */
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
 * Takes one snapshot of all interfaces. Unlike /sys, this file always belongs to the process's own network namespace.
 * If it cannot be read, no interface counts as missing.
 */
export function readInterfaces(): IsThere {
  const all = read("/proc/net/dev");
  const names = new Set(all.split("\n").map((line) => line.split(":")[0]?.trim()));
  return (device) => all === "" || names.has(device);
}

/** False for `lo`, dummy interfaces and tunnels: addresses are neither probed nor announced there. */
export function hasNeighbours(device: string): boolean {
  // Empty becomes 0: nothing is known about a missing interface.
  const flags = Number(read(`/sys/class/net/${device}/flags`));
  return device !== "lo" && (flags & (LOOPBACK | NO_ARP)) === 0;
}

/**
 * Whether IPv6 duplicate address detection is still running, as it does for a second or two after the interface comes
 * up. Until then the kernel sends no neighbour solicitations.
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

/** The distinct addresses of all interfaces that can answer on a network; empty if the kernel does not report them. */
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
