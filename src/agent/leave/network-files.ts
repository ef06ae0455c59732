/** Whether the host's own network configuration has a virtual address, and the lines that would add it at boot. */
import { isIPv6 } from "node:net";
import { basename } from "node:path";
import { parse } from "yaml";
import type { VirtualAddress } from "../../config/host-config.js";
import { matchesWildcard } from "../../io/wildcards.js";
import { plain } from "../host/addresses/neighbours.js";
import {
  assignmentsIn,
  type FileKind,
  filesOf,
  MANAGERS,
  type NetworkFile,
} from "../host/addresses/network-files.js";

interface Adviser {
  readonly kind: FileKind;
  /** The instruction, if this file configures the interface. */
  advise(file: NetworkFile, address: VirtualAddress, cidr: string): string | null;
}

/** netplan comes first, because it generates the files of the last two. */
const ADVISERS: readonly Adviser[] = [
  {
    kind: MANAGERS.netplan,
    advise({ text }, { address, interface: device }, cidr) {
      const place = netplanPlace(text, device);
      if (place === null) return null;
      const lines = ["network:", `  ${place.section}:`, `    ${place.id}:`, `      addresses: ["${cidr}"]`];
      return block(`Add to /etc/netplan/90-${address.replaceAll(":", "-")}.yaml, with mode 600:`, lines);
    },
  },
  {
    kind: MANAGERS.ifupdown,
    advise({ path, text }, { address, interface: device }, cidr) {
      if (!text.split("\n").some((line) => line.trim().split(/\s+/, 2).join(" ") === `iface ${device}`))
        return null;
      const lines = [`iface ${device} ${isIPv6(address) ? "inet6" : "inet"} static`, `    address ${cidr}`];
      return block(`Add to the end of ${path}:`, lines);
    },
  },
  {
    kind: MANAGERS.networkManager,
    advise({ text }, { address, interface: device }, cidr) {
      const value = (key: string): string | undefined =>
        new RegExp(`^(?:${key})="?([^"\n]*)`, "m").exec(text)?.[1];
      const uuid = value("uuid|UUID");
      if (value("interface-name|DEVICE") !== device || !/^[\da-f-]+$/i.test(uuid ?? "")) return null;
      const family = isIPv6(address) ? "ipv6" : "ipv4";
      return block("Run:", [`nmcli connection modify ${uuid} +${family}.addresses ${cidr}`]);
    },
  },
  {
    kind: MANAGERS.networkd,
    advise({ path, text }, { interface: device }, cidr) {
      const names = /^\s*Name\s*=(.*)/m.exec(text)?.[1]?.trim().split(/\s+/) ?? [];
      if (!path.endsWith(".network") || !names.some((name) => matchesWildcard(device, name))) return null;
      return block(`Add to /etc/systemd/network/${basename(path)}.d/addresses.conf:`, [
        "[Network]",
        `Address=${cidr}`,
      ]);
    },
  },
];

/** The file that gives this host the address at boot, if any. `root`: where the host's files are. */
export async function fileWithAddress({ address }: VirtualAddress, root = "/"): Promise<string | null> {
  return (await assignmentsIn(undefined, root)).get(plain(address))?.path ?? null;
}

/** What to do so that the host has the address after a reboot, in several lines. */
export async function addressSetting(one: VirtualAddress, root = "/"): Promise<string> {
  const cidr = `${one.address}/${one.prefix}`;
  for (const { kind, advise } of ADVISERS)
    for (const file of await filesOf(kind, root)) {
      const advice = advise(file, one, cidr);
      if (advice !== null) return advice;
    }
  return block(`No known network configuration names ${one.interface}. Have this run at every boot:`, [
    `ip address replace ${cidr} dev ${one.interface}`,
  ]);
}

export function block(heading: string, lines: readonly string[]): string {
  return [heading, ...lines.map((line) => `    ${line}`)].join("\n");
}

function netplanPlace(text: string, device: string): { section: string; id: string } | null {
  type Entry = { "set-name"?: string; match?: { name?: string } } | null;
  try {
    const sections: Record<string, Record<string, Entry>> = parse(text, { logLevel: "error" }).network;
    for (const [section, entries] of Object.entries(sections))
      for (const [id, entry] of Object.entries(entries ?? {}))
        if (matchesWildcard(device, entry?.["set-name"] ?? entry?.match?.name ?? id)) return { section, id };
  } catch {
    // netplan does not use such a file either.
  }
  return null;
}
