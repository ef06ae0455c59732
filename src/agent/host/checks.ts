/**
 * Harmless checks of what an agent needs from its host. A running agent repeats them (preflight.ts), and
 * `pointsman agent check` runs them once.
 *
 * Each returns its fault, or null. A message follows the name of what was checked ("interface eth1: …"), names the
 * remedy, and stays the same while the fault lasts. An inconclusive check is not a fault.
 */
import { constants } from "node:fs";
import { access, statfs } from "node:fs/promises";
import { isIPv6 } from "node:net";
import { dirname } from "node:path";
import type { RouteAnnouncement, VirtualAddress } from "../../config/host-config.js";
import type { HostFault } from "../../core/model/status/readiness.js";
import { startFault } from "../../io/exec/start-fault.js";
import { exists } from "../../io/files.js";
import { tryReplaceFile, unwritableText } from "../../io/try-replace.js";
import { prefixOn } from "./addresses/address-commands.js";
import { hasIpv6, hasNeighbours, linkState, readInterfaces } from "./addresses/interface.js";
import { IP_ARGS, ipShow } from "./addresses/ip-shell.js";
import { answersDirectly, findStrangers, isNear, plain } from "./addresses/neighbours.js";
import { askBird } from "./bgp/bird.js";
import { reachHelper } from "./bgp/exabgp.js";
import type { HostCode } from "./host-error.js";
import { isNotStarted, runTool, TOOL_PACKAGES, type Tool, tryTool } from "./tools.js";

/** The fault of one of several addresses that were checked together. */
export type AddressFault = readonly [VirtualAddress, HostFault];

function blocking(code: HostCode | "hook_not_started", message: string): HostFault {
  return { code, message, blocks: true };
}

function warning(code: HostCode, message: string): HostFault {
  return { code, message, blocks: false };
}

/** The name under which the kernel lists an interface, which may have several; null: there is no such interface. */
export async function listedName(device: string): Promise<string | null> {
  if (readInterfaces()(device)) return device;
  const first = (shown: readonly { readonly ifname?: string }[]): string | null => shown[0]?.ifname ?? null;
  return ipShow([`addr show dev ${device}`], first).catch(() => null);
}

/** `name`: what `listedName` returned. */
export function interfaceFault(name: string | null): HostFault | null {
  if (name === null) {
    const remedy = "Restore it, or correct its name in the agent's file and restart the agent";
    return blocking(
      "hands_no_interface",
      `there is no such interface; \`ip link\` lists the existing ones. ${remedy}`,
    );
  }
  if (linkState(name) !== "down") return null;
  return blocking("hands_interface_down", `it is down. Bring it up: \`ip link set ${name} up\``);
}

export function carrierFault(name: string | null): HostFault | null {
  if (name === null || linkState(name) !== "no_carrier") return null;
  return blocking(
    "hands_interface_down",
    "it has no carrier. Check the cable and the port of the network switch",
  );
}

export function ipv6Fault(name: string | null): HostFault | null {
  if (name === null || hasIpv6(name)) return null;
  const remedy = `\`sysctl net/ipv6/conf/${name}/disable_ipv6=0\`, and an MTU of 1280 or more`;
  return blocking(
    "hands_no_ipv6",
    `IPv6 is disabled on it, so it cannot have an IPv6 address. Enable it: ${remedy}`,
  );
}

/** The programs that are run for this address. */
export function toolsOf({ address, interface: device }: VirtualAddress): Tool[] {
  return hasNeighbours(device) ? ["ip", isIPv6(address) ? "ndptool" : "arping", "ping"] : ["ip"];
}

const NOT_ANNOUNCED = "neighbours keep sending to the old host for a while after a switch";
/** The consequence when the program cannot be used. */
const WITHOUT: Readonly<Record<Tool, string>> = {
  ip: "no address can be added",
  arping: NOT_ANNOUNCED,
  ndptool: NOT_ANNOUNCED,
  ping: "an address is not taken where the network answers on behalf of hosts",
};

function unusable(tool: Tool, why: string): HostFault {
  const message = `${why}: install the package ${TOOL_PACKAGES[tool]}. Without it, ${WITHOUT[tool]}`;
  return { code: "hands_no_tool", message, blocks: tool === "ip" };
}

/** Whether the program is installed. Starts no process. */
export async function missingToolFault(tool: Tool): Promise<HostFault | null> {
  const fault = await startFault(tool);
  return fault === null ? null : unusable(tool, fault.message);
}

/** Whether the program of that name has the options that are needed. Rejects with a HostError when it cannot be run. */
export async function wrongToolFault(tool: Tool): Promise<HostFault | null> {
  if (tool === "ip") {
    // The `ip` that is kept running may be of an earlier installation.
    const { output } = await runTool(tool, IP_ARGS, "link show dev lo\n");
    return /^\[/m.test(output)
      ? null
      : unusable(tool, "this program does not support the options -json and -batch");
  }
  const { output } = await runTool(tool, ["-V"]);
  // BusyBox's arping takes the same options. Another program of the same name announces nothing.
  if (tool !== "arping" || /iputils|busybox/i.test(output)) return null;
  return unusable(tool, "this program is not the one from iputils, and cannot announce an address");
}

/** Whether `ndptool` is too old to name an address, as in Debian 11. Rejects with a HostError when it cannot be run. */
export async function oldToolFault(tool: Tool): Promise<HostFault | null> {
  if (tool !== "ndptool") return null;
  const { output } = await runTool(tool, ["--help"]);
  if (!output.includes("--msg-type") || output.includes("--target")) return null;
  return warning(
    "hands_no_tool",
    `this version lacks the option --target: install ${TOOL_PACKAGES[tool]} 1.8 or later. Until then, ${NOT_ANNOUNCED}, and another host that has an IPv6 address may go unnoticed`,
  );
}

/** Calls that need the same privileges as the real ones, but change nothing and stay on this host. */
const TRIALS: Readonly<Record<Tool, readonly string[]>> = {
  ip: ["link", "set", "dev", "lo"],
  arping: ["-D", "-c", "1", "-w", "1", "-I", "lo", "127.0.0.1"],
  ndptool: ["-t", "ns", "-T", "::1", "-i", "lo", "send"],
  ping: ["-c", "1", "-W", "1", "-I", "lo", "127.0.0.1"],
};

/** Whether an installed program starts, and has the privileges for its work. Other failures of a trial mean nothing. */
export async function deniedToolFault(tool: Tool): Promise<HostFault | null> {
  const { exitCode, output, spawnError } = await tryTool(tool, TRIALS[tool]);
  if (exitCode !== null && isNotStarted(exitCode))
    return unusable(tool, "it lacks a library or a program that it needs");
  // A packet that the firewall drops on `lo` fails with the same error.
  const refusal =
    /^(?!.*(?:send|Command failed)).*(?:not permitted|permission denied|family not supported)/im;
  // Linux refuses to start a program whose file capabilities exceed the bounding set.
  if (spawnError?.code !== "EPERM" && (exitCode === 0 || !refusal.test(output))) return null;
  const capability = tool === "ip" ? "CAP_NET_ADMIN" : "CAP_NET_RAW";
  const message = `it is denied access to the network: give the agent ${capability} (under systemd, also check RestrictAddressFamilies). Until then, ${WITHOUT[tool]}`;
  return { code: "hands_no_tool", message, blocks: tool === "ip" };
}

/** A running agent keeps its `nft` open, and needs the file only to start it again. */
export async function missingNftFault(): Promise<HostFault | null> {
  const fault = await startFault("nft");
  if (fault === null) return null;
  return warning(
    "hands_no_nft",
    `${fault.message}: install the package nftables. Without it, the agent cannot restart`,
  );
}

export async function hookFault(program: string): Promise<HostFault | null> {
  const fault = await startFault(program);
  return fault === null ? null : blocking("hook_not_started", `${fault.message}: ${fault.remedy}`);
}

/** An agent takes no ticket before its epoch is on disk. Writes nothing. */
export async function directoryFault(path: string): Promise<HostFault | null> {
  const unwritable = (why: string): HostFault => blocking("hands_data_unwritable", why);
  try {
    await access(path, constants.W_OK);
  } catch (thrown) {
    return unwritable(
      (thrown as NodeJS.ErrnoException).code === "EROFS"
        ? "its file system is read-only. Look for disk errors in the kernel log, then mount it read-write"
        : `${path} does not exist, or this user may not write to it. Create it, or correct its permissions`,
    );
  }
  const space = await statfs(path).catch(() => null);
  if (space === null) return null;
  // Some file systems count no blocks, or no files. Root may use the reserve.
  const free = process.getuid?.() === 0 ? space.bfree : space.bavail;
  const isFull = (space.blocks > 0 && free === 0) || (space.files > 0 && space.ffree === 0);
  return isFull ? unwritable("its file system is full. Free some space on it") : null;
}

/** Finds what only a real write shows, such as a quota or a failing disk. */
export function writeFault(code: HostCode, file: string): Promise<HostFault | null> {
  return tryReplaceFile(file).then(
    () => null,
    (error: NodeJS.ErrnoException) => blocking(code, unwritableText(file, error)),
  );
}

/** The agent creates the missing directories of Keepalived's file, so the first of them is tried in its place. */
export async function keepalivedFault(file: string): Promise<HostFault | null> {
  const hasDirectory = (): Promise<boolean> => exists(dirname(file)).catch(() => true);
  if (await hasDirectory()) return writeFault("hands_route_failed", file);
  const fault = await keepalivedFault(dirname(file));
  // An agent that is starting may have created it meanwhile.
  return (await hasDirectory()) ? null : fault;
}

/** Whether the routing daemon listens. */
export async function socketFault({ kind, socket }: RouteAnnouncement): Promise<HostFault | null> {
  try {
    await (kind === "bird" ? askBird(socket, "show status") : reachHelper(socket));
    return null;
  } catch {
    const daemon = kind === "bird" ? "BIRD" : "ExaBGP's helper pointsman-exabgp";
    const message = `${daemon} does not answer there. Start it with this socket, and let this user write to the socket`;
    return blocking("hands_route_failed", message);
  }
}

/** The kind of one of BIRD's protocols, such as `Direct`, or why it cannot be enabled. Rejects without an answer. */
export async function birdProtocol(socket: string, protocol: string): Promise<string | HostFault> {
  const kind = /^1002-\S+\s+(\S+)/m.exec(await askBird(socket, `show protocols ${protocol}`))?.[1];
  if (kind === undefined)
    return blocking("hands_route_failed", "BIRD has no such protocol: `birdc show protocols` lists them");
  // No name has a space, so this pattern enables nothing. 8007 is "access denied".
  if (!/^8007/m.test(await askBird(socket, 'enable "pointsman trial"'))) return kind;
  return blocking(
    "hands_route_failed",
    "this socket is restricted to reading. Use BIRD's main control socket",
  );
}

/** BIRD enables a protocol even if it has no neighbour to tell. */
export async function birdSessionFault(socket: string): Promise<HostFault | null> {
  const listing = await askBird(socket, "show protocols").catch(() => "");
  const speakers = [...listing.matchAll(/^(?:1002-| )\S+ +(?:BGP|OSPF|RIP|Babel) +\S+ +(\S+)/gm)];
  if (speakers.length === 0 || speakers.some(([, state]) => state === "up")) return null;
  return blocking(
    "hands_route_failed",
    "BIRD has no session with a router, so nobody would learn the route. `birdc show protocols` says why",
  );
}

interface Shown {
  readonly ifname?: string;
  readonly addr_info?: readonly { readonly local?: string }[];
}

/** On an interface with neighbours a virtual address is added as a /32, whatever its prefix (address-commands.ts). */
export async function prefixFaults(addresses: readonly VirtualAddress[]): Promise<AddressFault[]> {
  const wide = addresses.filter((one) => !isIPv6(one.address) && prefixOn(one) < 32);
  if (wide.length === 0) return [];
  const lines = wide.map(
    ({ address, prefix, interface: device }) => `addr show to ${address}/${prefix} dev ${device}`,
  );
  const there = await ipShow(lines, (shown: readonly Shown[]) =>
    shown.flatMap(({ ifname, addr_info = [] }) =>
      addr_info.flatMap(({ local }) => (local === undefined ? [] : [{ ifname, local }])),
    ),
  );
  return wide.flatMap((one): AddressFault[] => {
    const { address, prefix, interface: device } = one;
    const other = there.find(
      ({ ifname, local }) =>
        ifname === device && local !== address && networkOf(local, prefix) === networkOf(address, prefix),
    );
    if (other === undefined) return [];
    const message = `${other.local} is in the same network on ${device}, and Linux may remove both at the end of a lease. Write ${address}/32`;
    return [[one, warning("hands_prefix_shared", message)]];
  });
}

function networkOf(ipv4: string, prefix: number): number {
  return Math.floor(ipv4.split(".").reduce((sum, byte) => sum * 256 + Number(byte), 0) / 2 ** (32 - prefix));
}

/**
 * Finds unexpected hosts that answer for addresses held by another site, whose own hosts have the hardware addresses
 * `holders`. A router may answer for the holder (proxy ARP), so only a host that answers a ping directly blocks.
 */
export async function unexpectedOwnerFaults(
  addresses: readonly VirtualAddress[],
  holders: readonly string[],
): Promise<AddressFault[]> {
  const faults: AddressFault[] = [];
  const byAddress = new Map(addresses.map((one) => [plain(one.address), one]));
  // Each hardware address is evaluated once, because a router answers for all addresses.
  const evaluated = new Map<string, HostFault | null>();
  for (const { address, hardware } of await findStrangers(addresses, holders)) {
    const one = byAddress.get(address);
    if (one === undefined) continue;
    if (!evaluated.has(hardware)) evaluated.set(hardware, await unexpectedOwnerFault(one, hardware));
    const fault = evaluated.get(hardware) ?? null;
    if (fault !== null) faults.push([one, fault]);
  }
  return faults;
}

async function unexpectedOwnerFault(one: VirtualAddress, hardware: string): Promise<HostFault | null> {
  const answers = `${hardware} answers for it, and is not a host of the primary site`;
  const remedy = "Find that host (ip neigh), and remove the address there";
  if (await answersDirectly(one)) return blocking("hands_address_in_use", `${answers}. ${remedy}`);
  // A host on the same network takes the address when nobody answers its ping (addresses.ts).
  if (await isNear(one)) return null;
  const advice = "If it is a router (proxy ARP), give this host an address of its own in that network";
  return warning(
    "hands_address_in_use",
    `${answers}; the address is not taken while it does. ${remedy}. ${advice}`,
  );
}
