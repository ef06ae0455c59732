/** Which addresses the host's own files assign. They are read without blocking, because a disk may stall. */
import { readdir, readFile } from "node:fs/promises";
import { isIP } from "node:net";
import { basename, join } from "node:path";
import { plain } from "./neighbours.js";

export interface NetworkFile {
  readonly path: string;
  /** Without comments. */
  readonly text: string;
}

/** The files of one program. */
export interface FileKind {
  /** By folder: the names in it, or one level further down. */
  readonly places: Readonly<Record<string, RegExp>>;
  /** Matches the parts of a file that assign addresses. */
  readonly assignments: RegExp;
}

export interface Assignment {
  readonly path: string;
  /** From 1. */
  readonly line: number;
  readonly text: string;
}

const NETWORKD = /^[^/]+\.network(?:\.d\/[^/]+\.conf)?$/;
/** The programs skip the backups that people and packages make. */
const IFCFG = /^ifcfg-[^/]*(?<!~|\.(?:bak|old|orig|rej|rpmnew|rpmorig|rpmsave))$/;

/** netplan comes first, because it generates the files of the last two. */
export const MANAGERS = {
  netplan: {
    places: { "/etc/netplan": /^[^/]+\.yaml$/ },
    // Name servers and gateways have no prefix.
    assignments: /(?<!(?:to|from):\s*["']?[\w.:]*)[\da-f.:]+\/\d+/gi,
  },
  ifupdown: {
    places: { "/etc/network": /^interfaces(?:\.d\/[^/]+)?$/ },
    assignments:
      /(?<=^[ \t]*)(?:address\s.*|(?:post-)?up\s.*\b(?:ip\s.*\ba(?:ddr(?:ess)?)?\s+(?:add|replace)|ifconfig)\s.*)/gm,
  },
  networkManager: {
    places: {
      "/etc/NetworkManager/system-connections": /^[^./][^/]*(?<!~)$/,
      "/etc/sysconfig/network-scripts": IFCFG,
      // SUSE's wicked uses the same keys.
      "/etc/sysconfig/network": IFCFG,
    },
    assignments: /(?<=^[ \t]*)(?:address(?:es)?\d* *=[^,\n]*|IPADDR\w*=.*|IPV6ADDR(?:_SECONDARIES)?=.*)/gm,
  },
  networkd: {
    places: {
      "/etc/systemd/network": NETWORKD,
      // What netplan generated stays until the next boot, whatever its own files say by now.
      "/run/systemd/network": /^(?!10-netplan-)[^/]+\.network(?:\.d\/[^/]+\.conf)?$/,
      "/usr/lib/systemd/network": NETWORKD,
    },
    assignments: /(?<=^[ \t]*)Address\s*=.*/gm,
  },
} as const satisfies Record<string, FileKind>;

export const KEEPALIVED: FileKind = {
  places: { "/etc/keepalived": /\.conf$/ },
  assignments: /\b(?:virtual|static)_ipaddress(?:_excluded)?\s*\{[^}]*/g,
};

/** The first assignment of each address, by its `plain` form. `root`: where the host's files are. */
export async function assignmentsIn(
  kinds: readonly FileKind[] = Object.values(MANAGERS),
  root = "/",
): Promise<Map<string, Assignment>> {
  const found = new Map<string, Assignment>();
  for (const kind of kinds)
    for (const { path, text } of await filesOf(kind, root))
      for (const { 0: part, index } of text.matchAll(kind.assignments)) {
        const line = text.slice(0, index).split("\n").length;
        for (const word of part.split(/[^\da-f.:]+/i))
          if (isIP(word) !== 0 && !found.has(plain(word))) found.set(plain(word), { path, line, text: part });
      }
  return found;
}

/** In the order of their names, in which systemd-networkd tries them. */
export async function filesOf({ places }: FileKind, root: string): Promise<NetworkFile[]> {
  const files: NetworkFile[] = [];
  for (const [folder, pattern] of Object.entries(places)) {
    const names = await namesIn(join(root, folder));
    for (const path of names.filter((name) => pattern.test(name)).map((name) => join(folder, name))) {
      // It may be a folder, or a link to nothing.
      const text = await readFile(join(root, path), "utf8").catch(() => null);
      if (text !== null) files.push({ path, text: text.replace(/(^|\s)[#;!].*/g, "$1") });
    }
  }
  return files.sort((a, b) => basename(a.path).localeCompare(basename(b.path), "en"));
}

/** Node's own recursive listing would block. */
async function namesIn(folder: string): Promise<string[]> {
  const names: string[] = [];
  for (const entry of await readdir(folder, { withFileTypes: true }).catch(() => [])) {
    const inner = entry.isFile() ? [] : await readdir(join(folder, entry.name)).catch(() => []);
    names.push(entry.name, ...inner.map((name) => join(entry.name, name)));
  }
  return names;
}
