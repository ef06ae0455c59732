/** What the host's own network configuration says about a virtual address, and the lines that would add it at boot. */
import { readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { basename, relative } from "node:path";
import { parse } from "yaml";
import type { VirtualAddress } from "../../config/host-config.js";
import { findPaths, matchesWildcard } from "../../io/wildcards.js";
import { plain } from "../host/neighbours.js";

interface NetworkFile {
  readonly path: string;
  /** Without comments. */
  readonly text: string;
}

interface Manager {
  readonly patterns: readonly string[];
  /** Matches the parts of a file that assign addresses. */
  readonly assignments: RegExp;
  /** The instruction, if this file configures the interface. */
  advise(file: NetworkFile, address: VirtualAddress, cidr: string): string | null;
}

/** netplan comes first, because it generates the files of the last two. */
const MANAGERS: readonly Manager[] = [
  {
    patterns: ["etc/netplan/*.yaml"],
    // Name servers and gateways have no prefix.
    assignments: /(?<!(?:to|from):\s*["']?[\w.:]*)[\da-f.:]+\/\d+/gi,
    advise({ text }, { address, interface: device }, cidr) {
      const place = netplanPlace(text, device);
      if (place === null) return null;
      const lines = ["network:", `  ${place.section}:`, `    ${place.id}:`, `      addresses: ["${cidr}"]`];
      return block(`Add to /etc/netplan/90-${address.replaceAll(":", "-")}.yaml, with mode 600:`, lines);
    },
  },
  {
    patterns: ["etc/network/interfaces", "etc/network/interfaces.d/*"],
    assignments: /^\s*(?:address\s.*|(?:post-)?up\s.*\bip\s.*\ba(?:ddr(?:ess)?)?\s+(?:add|replace)\s.*)/gm,
    advise({ path, text }, { address, interface: device }, cidr) {
      if (!text.split("\n").some((line) => line.trim().split(/\s+/, 2).join(" ") === `iface ${device}`))
        return null;
      const lines = [`iface ${device} ${isIPv6(address) ? "inet6" : "inet"} static`, `    address ${cidr}`];
      return block(`Add to the end of ${path}:`, lines);
    },
  },
  {
    patterns: ["etc/NetworkManager/system-connections/*", "etc/sysconfig/network-scripts/ifcfg-*"],
    assignments: /^(?:address(?:es)?\d*=[^,\n]*|IPADDR\d*=.*|IPV6ADDR(?:_SECONDARIES)?=.*)/gm,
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
    patterns: ["etc", "run", "usr/lib"].flatMap((top) =>
      ["*.network", "*.network.d/*.conf"].map((name) => `${top}/systemd/network/${name}`),
    ),
    assignments: /^\s*Address\s*=.*/gm,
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
export function fileWithAddress({ address }: VirtualAddress, root = "/"): string | null {
  for (const { patterns, assignments } of MANAGERS)
    for (const { path, text } of filesOf(patterns, root)) {
      const words = (text.match(assignments) ?? []).flatMap((part) => part.split(/[^\da-f.:]+/i));
      if (words.some((word) => (isIPv6(word) ? plain(word) : word) === plain(address))) return path;
    }
  return null;
}

/** What to do so that the host has the address after a reboot, in several lines. */
export function addressSetting(one: VirtualAddress, root = "/"): string {
  const cidr = `${one.address}/${one.prefix}`;
  for (const manager of MANAGERS)
    for (const file of filesOf(manager.patterns, root)) {
      const advice = manager.advise(file, one, cidr);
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

/** In the order of their names, in which systemd-networkd tries them. */
function filesOf(patterns: readonly string[], root: string): NetworkFile[] {
  const names = patterns.flatMap((pattern) => findPaths(root, pattern));
  return names
    .sort((a, b) => basename(a).localeCompare(basename(b), "en"))
    .flatMap((name) => {
      try {
        return {
          path: `/${relative(root, name)}`,
          text: readFileSync(name, "utf8").replace(/(^|\s)[#;].*/g, "$1"),
        };
      } catch {
        // A folder, or a link to nothing.
        return [];
      }
    });
}
