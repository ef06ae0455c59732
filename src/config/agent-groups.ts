/**
 * Checks the groups in an agent's file against each other and against the host: an address or a port
 * belongs to one ticket, a ticket has something to hold, and nftables can express it.
 *
 * Most of these errors used to be accepted. Startup tolerates them where it can: all groups' rules are loaded in one
 * batch, so one that nftables cannot read would keep every group of the host from being served.
 */

import { isIPv6 } from "node:net";
import { ipv6Hex } from "../core/base/ipv6.js";
import { AGENT_GROUPS_MAX } from "../io/limits/peers.js";
import {
  type Finding,
  findingAt,
  type Path,
  type ProblemCode,
  repeated,
  showValue,
} from "../schema/problem.js";
import { plainHost } from "../schema/values.js";
import { checkServices } from "./agent-services.js";
import { checkCommand, commandsOfAgent } from "./commands.js";
import type { GroupResources, PortFence, VirtualAddress } from "./host-config.js";
import { formatRange, overlaps } from "./ports.js";

interface Range {
  readonly from: number;
  readonly to: number;
}

/** The same ports without duplicates: nftables rejects overlapping ranges. */
export function mergeRanges(ranges: readonly Range[]): Range[] {
  const merged: Range[] = [];
  for (const range of ranges.toSorted((a, b) => a.from - b.from)) {
    const last = merged.at(-1);
    if (last === undefined || range.from > last.to) merged.push(range);
    else merged[merged.length - 1] = { from: last.from, to: Math.max(last.to, range.to) };
  }
  return merged;
}

/** Everything that contradicts itself, or that the host would refuse. */
export function checkAgentGroups(groups: readonly GroupResources[]): Finding[] {
  return [
    ...groups.flatMap(checkResources),
    ...checkAddresses(groups),
    ...checkLeaseFiles(groups),
    ...checkServices(groups),
    ...(["tcp", "udp"] as const).flatMap((protocol) => checkPorts(groups, protocol)),
  ];
}

/** Witnesses refuse a report with more groups. `key`: the section that names them. */
export function checkGroupCount(key: string, count: number): Finding[] {
  if (count <= AGENT_GROUPS_MAX) return [];
  const message = `has ${count} groups, and an agent can have at most ${AGENT_GROUPS_MAX}`;
  return [
    { ...findingAt("out_of_range", [key], message, "Divide them among several agents."), wasAccepted: true },
  ];
}

function checkLeaseFiles(groups: readonly GroupResources[]): Finding[] {
  const tracked = groups.filter(({ keepalived }) => keepalived !== undefined);
  return repeated(tracked.map(({ keepalived = "" }) => keepalived)).map(([at, value]) =>
    findingAt(
      "duplicate",
      ["groups", tracked[at]?.group ?? "", "keepalived"],
      "is already used by another group",
      "Give each group its own.",
      value,
    ),
  );
}

function checkResources(resources: GroupResources): Finding[] {
  const { group, addresses, ports, routes, hooks, services = [] } = resources;
  const findings = commandsOfAgent(resources).flatMap(({ command, path }) => checkCommand(command, path));
  const path = ["groups", group];
  const holds = addresses.length + (ports?.ports.length ?? 0) + routes.length + services.length > 0;
  if (!holds && resources.database === undefined && Object.values(hooks).every((one) => one === null)) {
    const remedy = "Write `addresses`, `ports` or `routes`: what belongs to whoever is primary.";
    findings.push(findingAt("missing", path, "has nothing to hold", remedy));
  }
  if (resources.keepalived !== undefined && addresses.length === 0) {
    const remedy =
      "Write the `addresses` of Keepalived's instance too: only the gate keeps two sites from serving them.";
    findings.push(findingAt("missing", [...path, "keepalived"], "has no addresses", remedy));
  }
  if (ports !== null && ports.ports.length === 0) {
    const place = [...path, "ports"];
    const remedy = "Write `tcp` or `udp` with the ports that answer only while the site is primary.";
    findings.push(findingAt("missing", place, "names no port", remedy));
  }
  ports?.open?.forEach((range, at) => {
    if (!overlaps(ports.ports, range)) return;
    const remedy = "Take it out of `open`, or out of `tcp`, `udp` and `assumed`.";
    const place = [...path, "ports", "open", at];
    findings.push(findingAt("duplicate", place, "is also fenced", remedy, formatRange(range)));
  });
  ports?.allow.forEach((network, at) => {
    const place = [...path, "ports", "allow", at];
    const remedy = "Leave out the interface: the address is allowed on every interface.";
    if (network.includes("%"))
      findings.push(newFinding("invalid", place, "names an interface", remedy, network));
    else findings.push(...checkNetwork(network, place));
  });
  routes.forEach((route, at) => {
    if (route.kind !== "exabgp") return;
    const place = [...path, "routes", at, "exabgp"];
    const { prefix, nextHop } = route;
    findings.push(...checkNetwork(prefix, [...place, "prefix"]));
    if (!nextHop.includes("%")) return;
    const remedy = "Write the address alone.";
    findings.push(newFinding("invalid", [...place, "nextHop"], "names an interface", remedy, nextHop));
  });
  return findings;
}

/** `192.0.2.10/24` means the whole network, though one address may be intended. */
function checkNetwork(network: string, path: Path): Finding[] {
  const [address = "", prefix] = network.split("/");
  if (prefix === undefined || !bitsOf(address).slice(Number(prefix)).includes("1")) return [];
  const remedy = `Write ${address}/${isIPv6(address) ? 128 : 32} for the address, or the network's first address.`;
  return [newFinding("invalid", path, "is an address inside a network", remedy, network)];
}

/** A finding that is only a warning at startup. */
function newFinding(code: ProblemCode, path: Path, message: string, remedy: string, value: unknown): Finding {
  return { code, path, message, remedy, value: showValue(path, value), wasAccepted: true };
}

function checkAddresses(groups: readonly GroupResources[]): Finding[] {
  const findings: Finding[] = [];
  const owners = new Map<string, { readonly group: string; readonly address: string }>();
  for (const { group, addresses } of groups) {
    addresses.forEach((one, at) => {
      const { address } = one;
      const path = ["groups", group, "addresses", at];
      const place = [...path, "address"];
      const key = plainHost(isIPv6(address) ? `[${address}]` : address);
      const owner = owners.get(key);
      owners.set(key, { group, address });
      if (owner !== undefined) {
        const finding = newFinding(
          "duplicate",
          place,
          `already belongs to group ${owner.group}`,
          "An address can belong to only one group.",
          address,
        );
        // Identically spelled duplicates were never accepted.
        const { wasAccepted, ...always } = finding;
        findings.push(owner.address === address ? always : finding);
      }
      const fault = addressFault(one);
      if (fault !== null) findings.push(newFinding("invalid", place, ...fault, `${address}/${one.prefix}`));
      if (!isInterface(one.interface)) {
        const skipNote = isQuotable(one.interface)
          ? ""
          : " Until then, the agent skips this group when it starts.";
        const remedy = `Rename the interface (ip link set NAME name NEW), and write it as \`ip link\` shows it.${skipNote}`;
        findings.push(
          newFinding(
            "invalid",
            [...path, "interface"],
            "has a name that nftables does not accept",
            remedy,
            one.interface,
          ),
        );
      }
    });
  }
  return findings;
}

/** Why no host can have the address, and what to write; null: it is usable. */
function addressFault({ address, prefix }: VirtualAddress): readonly [string, string] | null {
  const bits = bitsOf(address);
  const host = bits.slice(prefix);
  // Network-wide, multicast and loopback addresses.
  if ((isIPv6(address) ? /^(1{8}|0{127})/ : /^(0{8}|1110|1{32})/).test(bits))
    return ["is not the address of a host", "Write the address that clients connect to."];
  if (bits.startsWith(`${"0".repeat(80)}${"1".repeat(16)}`))
    return ["is an IPv4-mapped IPv6 address", "Write it as IPv4: 192.0.2.10/24."];
  // A network of two addresses has no others (RFC 3021, RFC 6164).
  if (host.length > 1 && !host.includes("1"))
    return ["is the address of a network", "Write the address that clients connect to."];
  if (host.length > 1 && !isIPv6(address) && !host.includes("0"))
    return ["is the broadcast address of its network", "Write the address that clients connect to."];
  return null;
}

function bitsOf(address: string): string {
  const isV6 = isIPv6(address);
  const numbers = isV6
    ? (ipv6Hex(address).match(/.{4}/g) ?? []).map((word) => Number.parseInt(word, 16))
    : address.split(".").map(Number);
  return numbers.map((number) => number.toString(2).padStart(isV6 ? 16 : 8, "0")).join("");
}

/** A port that two groups fence would answer only while both tickets are here. */
function checkPorts(groups: readonly GroupResources[], protocol: "tcp" | "udp"): Finding[] {
  const ranges = groups
    .flatMap(({ group, ports }) => (ports?.ports ?? []).map((range) => ({ group, ...range })))
    .filter((range) => range.protocol === protocol)
    .sort((a, b) => a.from - b.from);
  let widest = ranges[0];
  return ranges.slice(1).flatMap((range) => {
    const other = widest;
    if (other === undefined || range.to > other.to) widest = range;
    if (other === undefined || range.from > other.to) return [];
    const place = ["groups", range.group, "ports", protocol];
    const last = Math.min(range.to, other.to);
    const shared = range.from === last ? `port ${last}` : `ports ${range.from}-${last}`;
    const message = `shares ${shared} with group ${other.group}`;
    const remedy =
      "A port can belong to only one group: it would answer only while both groups are primary here.";
    return [newFinding("duplicate", place, message, remedy, null)];
  });
}

/** Interface names that the kernel accepts, minus characters that are special to nftables. */
function isInterface(name: string): boolean {
  return Buffer.byteLength(name) <= 15 && !/["*%\\\p{Cc}]/u.test(name);
}

function isQuotable(name: string): boolean {
  return !name.includes('"') && name !== "*";
}

/** Whether the gate can be installed with this group. */
export function isWritable({ addresses }: GroupResources): boolean {
  return addresses.every((one) => isQuotable(one.interface));
}

/** nftables has no interface in an address; one that is always allowed is so on every interface. */
export function withoutZones(group: GroupResources): GroupResources {
  const plain = ({ allow, ...ports }: PortFence): PortFence => ({
    ...ports,
    allow: allow.map((network) => network.replace(/%[^/]*/, "")),
  });
  return group.ports === null ? group : { ...group, ports: plain(group.ports) };
}
