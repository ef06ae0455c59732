/**
 * Reads the tables that an earlier process left, from what `nft list table` prints.
 *
 * Only what gate-rules.ts writes is understood. Anything else counts as a shut gate, so a listing that is misread costs
 * an interruption and never safety: the new process shuts every gate that it does not adopt.
 */
import { isIP } from "node:net";
import type { Slot } from "../../../core/agent/contract.js";
import { BUILT_CHAIN, type GateFamily, leaseSet, type TableParts } from "./gate-rules.js";

/** An address that a gate guards. */
export interface GuardedAddress {
  readonly address: string;
  readonly interface: string;
}

/** The slot that a gate's chain lets traffic through. */
export interface ListedOpening {
  readonly slot: Slot;
  /** What was left of its timer; 0: it has run out. Unit: ms. */
  readonly timerMs: number;
  /** Its wall-clock condition; null: it has none. Unit: ms since 1970. */
  readonly untilWallMs: number | null;
}

export interface ListedGroup {
  readonly addresses: readonly GuardedAddress[];
  readonly opening: ListedOpening | null;
  readonly isBypassed?: true;
}

export interface GateListing {
  readonly tables: readonly TableParts[];
  readonly groups: ReadonlyMap<string, ListedGroup>;
  /** Null: the table has none, as in releases up to 0.2.0. */
  readonly fingerprints: ReadonlySet<string> | null;
}

/** The lines of a table's sets and chains, by name. */
type Table = Record<"set" | "chain", Map<string, string[]>>;

const OPENING = /^meta protocol @(\S+)(?: meta time < "(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d)")? return$/;
const GUARD = /^iifname "([^"\s]+)" ip6? daddr (?:\{ ([^{}]+) \}|(\S+)) jump gate-(\S+)$/;
const EXPIRES = / expires (?:(\d+)h)?(?:(\d+)m(?!s))?(?:(\d+)s)?(?:(\d+)ms)?(?=[, ]|$)/;

/** Errors about missing tables are skipped. Dates must be in UTC. Never throws. */
export function readListing(text: string): GateListing {
  const tables = tablesIn(text);
  const { set: sets, chain: chains } = tables.get("inet") ?? emptyTable();
  const groups = new Map<string, ListedGroup & { addresses: GuardedAddress[] }>();
  for (const [name, rules] of chains) {
    if (!name.startsWith("gate-")) continue;
    const group = name.slice("gate-".length);
    groups.set(group, {
      addresses: [],
      opening: openingOf(group, rules, sets),
      ...(rules[0] === "return" && { isBypassed: true }),
    });
  }
  for (const rule of chains.get("arrive") ?? []) {
    const [, device = "", several, one = "", group = ""] = GUARD.exec(rule) ?? [];
    for (const address of several?.split(", ") ?? [one])
      if (isIP(address) !== 0) groups.get(group)?.addresses.push({ address, interface: device });
  }
  const comments = chains.get(BUILT_CHAIN)?.map((rule) => /comment "(\w+)"$/.exec(rule)?.[1] ?? "");
  return {
    tables: [...tables].map(([family, { set, chain }]) => ({
      family,
      sets: [...set.keys()],
      chains: [...chain.keys()],
    })),
    groups,
    fingerprints: comments === undefined ? null : new Set(comments),
  };
}

function emptyTable(): Table {
  return { set: new Map(), chain: new Map() };
}

function tablesIn(text: string): Map<GateFamily, Table> {
  const tables = new Map<GateFamily, Table>();
  let table = emptyTable();
  let lines: string[] = [];
  for (const line of text.split("\n")) {
    const [, family] = /^table (inet|arp|netdev) \S+ \{$/.exec(line) ?? [];
    const [, kind, name = ""] = /^\t(set|chain) ([\w./-]+) \{$/.exec(line) ?? [];
    if (family !== undefined) {
      table = emptyTable();
      tables.set(family as GateFamily, table);
    } else if (kind !== undefined) {
      lines = [];
      table[kind as keyof Table].set(name, lines);
    } else if (line.startsWith("\t\t")) lines.push(line.trim());
    else lines = [];
  }
  return tables;
}

function openingOf(group: string, rules: readonly string[], sets: Table["set"]): ListedOpening | null {
  const [, set = "", day, time] = OPENING.exec(rules[0] ?? "") ?? [];
  const slot = ([0, 1] as const).find((one) => leaseSet(group, one) === set);
  if (slot === undefined || rules.length !== 2 || rules[1] !== "drop") return null;
  const untilWallMs = day === undefined ? null : Date.parse(`${day}T${time}Z`) || 0;
  // All elements of a timer were added together.
  const [, h = 0, m = 0, s = 0, ms = 0] = EXPIRES.exec(sets.get(set)?.join(" ") ?? "") ?? [];
  const timerMs = ((Number(h) * 60 + Number(m)) * 60 + Number(s)) * 1000 + Number(ms);
  return { slot, timerMs, untilWallMs };
}
