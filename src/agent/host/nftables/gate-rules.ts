/**
 * The nftables commands of the gate, from the first table to the rule that lets traffic in.
 *
 * One table of our own in each of three families, named for cluster and agent: `inet` for packets, `arp` for ARP
 * requests and replies, `netdev` for announcements from programs such as arping, which bypass the other two. In each, a
 * group has two sets, `lease-GROUP-0` and `lease-GROUP-1`, whose elements the kernel removes when they time out (by a
 * clock that nobody can set, in steps of one tick, never late), and a chain `gate-GROUP`, which receives all traffic
 * covered by the group's ticket. The chain ends with a refusal; an open gate has one rule before it:
 *
 *   meta protocol @lease-web-1 meta time < "2026-12-18 02:40:12" return
 *
 * `meta protocol` is always an element while the timer runs. The second condition is for a machine that was suspended:
 * the kernel's timers pause then, but the wall clock does not. It has whole seconds, rounded up, so it alone is up to a
 * second late.
 *
 * The gate covers an address's traffic on its own interface, and its traffic on any other interface while it is a local
 * address. So a host can still forward packets to the address at the other site.
 */

import { isIPv6 } from "node:net";
import type { GroupResources, PortFence } from "../../../config/host-config.js";
import type { Slot } from "../../../core/agent/contract.js";
import { ipv6Hex } from "../../../core/base/ipv6.js";
import { nftAddress, nftNetwork } from "./nft-address.js";

/** What this kernel's nftables can do; the gate leaves out what it cannot. */
export interface GateFeatures {
  /** Hook `egress` of family netdev: Linux 5.16. Without it an announcement may leave late. */
  readonly egress: boolean;
  /** `meta time`: Linux 5.4. Without it a machine that wakes from sleep may serve until the agent runs again. */
  readonly time: boolean;
  /** The kernel was built without `fib`, so the gate also covers traffic that this host only forwards. */
  readonly lacksFib?: true;
}

export type GateFamily = "inet" | "arp" | "netdev";

export const FAMILIES: readonly GateFamily[] = ["inet", "arp", "netdev"];
/** No packet reaches this chain. The comments of its rules say what the tables were built from (adoption.ts). */
export const BUILT_CHAIN = "built";

/** The names in one of our tables, as the kernel has it. */
export interface TableParts {
  readonly family: GateFamily;
  readonly sets: readonly string[];
  readonly chains: readonly string[];
}

/** A slot's timer, and how long it is to run. Unit: whole ms, at least 1. */
export interface Timer {
  readonly group: GroupResources;
  readonly slot: Slot;
  readonly forMs: number;
}

/** The table's name in each family. */
export function tableName(cluster: string, agent: string): string {
  return `pointsman-${cluster}-${agent}`;
}

/** Removes the tables; succeeds if they do not exist. */
export function removeTables(table: string): string[] {
  return FAMILIES.flatMap((family) => [`add table ${family} ${table}`, `delete table ${family} ${table}`]);
}

/** One line for each family, because some may have no table. */
export function listTables(table: string): string {
  return FAMILIES.map((family) => `list table ${family} ${table}`).join("\n");
}

/** Ends both timers of these groups, whatever their gates were built from. */
export function endTimers(table: string, found: readonly TableParts[], groups: readonly string[]): string[] {
  const timers = new Set(groups.flatMap((group) => [leaseSet(group, 0), leaseSet(group, 1)]));
  return found.flatMap(({ family, sets }) =>
    sets.filter((set) => timers.has(set)).map((set) => `flush set ${family} ${table} ${set}`),
  );
}

/** A chain that is rewritten when the gate opens and shuts, and how it ends. */
interface GateChain {
  readonly family: GateFamily;
  readonly chain: string;
  readonly refusal: readonly string[];
}

/** The start of a rule that only applies if that address of the packet is the host's own. */
type Local = (address: "daddr" | "saddr") => string;

const DROP: readonly string[] = ["drop"];
/** A reset carries nothing, and has to get out through a shut gate, or its client hangs. */
const RESETS_PASS = "tcp flags & rst == rst return";
/** Protocols that a family sees: the elements of its timers. */
const PROTOCOLS: Readonly<Record<GateFamily, readonly string[]>> = {
  inet: ["ip", "ip6"],
  arp: ["arp"],
  netdev: ["arp"],
};

export class GateRules {
  readonly table: string;
  readonly groups: readonly GroupResources[];
  readonly features: GateFeatures;
  /** Interfaces on which IPv4 addresses are announced. */
  readonly #devices: readonly string[];

  constructor(table: string, groups: readonly GroupResources[], features: GateFeatures) {
    this.table = table;
    this.groups = groups;
    this.features = features;
    const announced = groups.flatMap(({ addresses }) => addresses).filter(isAnnounced);
    this.#devices = [...new Set(announced.map((one) => one.interface))].sort();
  }

  /** The families that get a table. */
  get families(): GateFamily[] {
    const hasIpv4 = this.groups.some((group) => ipv4(group).length > 0);
    const isNeeded = { inet: true, arp: hasIpv4, netdev: this.features.egress && this.#devices.length > 0 };
    return FAMILIES.filter((family) => isNeeded[family]);
  }

  /** Rebuilds everything in one transaction, with all gates shut. `turn`: the new process's first turn. */
  build(turn: number): string {
    return [...removeTables(this.table), ...this.#inet(turn), ...this.#arp(), ...this.#netdev()].join("\n");
  }

  /**
   * Replaces every rule of the tables that were `found`, with all gates shut, and leaves the turn and the timers of the
   * `kept` groups alone. A timer that was set again to what is left of it would run too long if the tool ran late.
   */
  rewrite(found: readonly TableParts[], kept: readonly GroupResources[]): string {
    const { table } = this;
    const removals = found.flatMap(({ family, sets, chains }) => {
      if (!this.families.includes(family)) return [`delete table ${family} ${table}`];
      const timed = kept.filter((group) => this.#families(group).includes(family));
      const stay = new Set([
        "turn",
        ...timed.flatMap(({ group }) => [leaseSet(group, 0), leaseSet(group, 1)]),
      ]);
      return [
        `flush table ${family} ${table}`,
        ...chains.map((name) => `delete chain ${family} ${table} ${name}`),
        ...sets.filter((set) => !stay.has(set)).map((set) => `delete set ${family} ${table} ${set}`),
      ];
    });
    return [...removals, ...this.#inet(null), ...this.#arp(), ...this.#netdev()].join("\n");
  }

  /** Replaces the tables by ones that have nothing but the turn and these timers, and so stop no traffic. */
  onlyTimers(turn: number, timers: readonly Timer[]): string {
    const tables = this.families.map((family) => [
      `table ${family} ${this.table} {`,
      ...(family === "inet" ? [turnSet(turn)] : []),
      ...timers
        .filter(({ group }) => this.#families(group).includes(family))
        .map(({ group, slot, forMs }) => timerSet(group.group, slot, `elements = ${timed(family, forMs)}; `)),
      "}",
    ]);
    return [...removeTables(this.table), ...tables.flat()].join("\n");
  }

  /** Replaces only the rules that say which sources always reach the fenced ports. */
  rewritePorts(): string {
    const fenced = this.groups.flatMap(({ group, ports }) => (ports === null ? [] : { group, ports }));
    const names = [BUILT_CHAIN, ...fenced.flatMap(({ group, ports }) => portChainNames(group, ports))];
    return [
      ...names.map((name) => `flush chain inet ${this.table} ${name}`),
      `table inet ${this.table} {`,
      ...fenced.flatMap(({ group, ports }) => portChains(group, ports)),
      "}",
    ].join("\n");
  }

  /** Follows `build`, `rewrite` or `rewritePorts` in the same transaction. */
  sign(fingerprints: readonly string[]): string {
    const rules = fingerprints.map((one) => `return comment "${one}"`);
    return [`table inet ${this.table} {`, `chain ${BUILT_CHAIN} {`, ...rules, "}", "}"].join("\n");
  }

  /** Restarts the slot's timer, whether or not it is running. */
  arm(group: GroupResources, slot: Slot, forMs: number): string[] {
    return this.#families(group).flatMap((family) => {
      const set = `element ${family} ${this.table} ${leaseSet(group.group, slot)}`;
      const add = `add ${set} ${timed(family, forMs)}`;
      // Adding an element that is there leaves its time as it was; deleting one that is not there fails.
      return [add, `delete ${set} ${braces(PROTOCOLS[family])}`, add];
    });
  }

  /** Lets traffic pass while this slot's timer runs, ignoring the other slot. `until`: wall clock, ms since 1970. */
  open(group: GroupResources, slot: Slot, until: number): string[] {
    const time = this.features.time ? ` meta time < "${wallSecond(until)}"` : "";
    return this.#rewrite(group, [`meta protocol @${leaseSet(group.group, slot)}${time} return`]);
  }

  /** Lets all traffic of these groups pass. */
  bypass(names: ReadonlySet<string>): string[] {
    return this.groups.flatMap((group) => (names.has(group.group) ? this.#rewrite(group, ["return"]) : []));
  }

  /** Blocks all traffic. */
  shut(group: GroupResources): string[] {
    return this.#rewrite(group, []);
  }

  /** Ends both timers. */
  disarm(group: GroupResources): string[] {
    return this.#families(group).flatMap((family) =>
      ([0, 1] as const).map((slot) => `flush set ${family} ${this.table} ${leaseSet(group.group, slot)}`),
    );
  }

  #rewrite(group: GroupResources, pass: readonly string[]): string[] {
    return this.#gateChains(group).flatMap(({ family, chain, refusal }) => [
      `flush chain ${family} ${this.table} ${chain}`,
      ...[...pass, ...refusal].map((rule) => `add rule ${family} ${this.table} ${chain} ${rule}`),
    ]);
  }

  #families(group: GroupResources): GateFamily[] {
    return [...new Set(this.#gateChains(group).map(({ family }) => family))];
  }

  #gateChains({ group, addresses, ports }: GroupResources): GateChain[] {
    const chain = `gate-${group}`;
    const hasIpv4 = addresses.some(({ address }) => !isIPv6(address));
    const chains: GateChain[] = [{ family: "inet", chain, refusal: DROP }];
    if (hasIpv4) chains.push({ family: "arp", chain, refusal: DROP });
    if (hasIpv4 && this.features.egress && this.#devices.length > 0) {
      chains.push({ family: "netdev", chain, refusal: DROP });
    }
    if (ports?.refuse === "reset") {
      chains.push({
        family: "inet",
        chain: `cut-${group}`,
        refusal: ["meta l4proto tcp reject with tcp reset", "reject"],
      });
    }
    return chains;
  }

  #sets(family: GateFamily): string[] {
    const groups = this.groups.filter((group) => this.#families(group).includes(family));
    return groups.flatMap((group) => [
      ...([0, 1] as const).map((slot) => timerSet(group.group, slot)),
      ...this.#gateChains(group)
        .filter((one) => one.family === family)
        .map(({ chain, refusal }) => `  chain ${chain} { ${refusal.join("; ")}; }`),
    ]);
  }

  #inet(turn: number | null): string[] {
    const local: Local = (address) => (this.features.lacksFib ? "" : `fib ${address} type local `);
    const arrive = this.groups.flatMap((one) => [...arriving(one, local), ...portsArriving(one, local)]);
    const leave = this.groups.flatMap((one) => [...leaving(one, local), ...portsLeaving(one, local)]);
    const cut = this.groups.flatMap((one) => portsCut(one, local));
    return [
      `table inet ${this.table} {`,
      ...(turn === null ? [] : [turnSet(turn)]),
      ...this.#sets("inet"),
      ...this.groups.flatMap(({ group, ports }) => (ports === null ? [] : portChains(group, ports))),
      // Before NAT, which containers use to publish ports; and after it on the way out.
      chain("arrive", "type filter hook prerouting priority -300", arrive),
      chain("leave", "type filter hook postrouting priority 300", [RESETS_PASS, ...leave]),
      ...(cut.length === 0 ? [] : [chain("answer", "type filter hook output priority -300", cut)]),
      "}",
    ];
  }

  #arp(): string[] {
    const groups = this.groups.filter((group) => ipv4(group).length > 0);
    if (groups.length === 0) return [];
    return [
      `table arp ${this.table} {`,
      ...this.#sets("arp"),
      // Requests only: this host needs to see what another host announces about the address.
      chain(
        "ask",
        "type filter hook input priority 0",
        groups.map((group) => {
          const own = braces(ipv4(group));
          return `arp operation request arp daddr ip ${own} arp saddr ip != ${own} jump gate-${group.group}`;
        }),
      ),
      chain(
        "tell",
        "type filter hook output priority 0",
        groups.map((group) => `arp saddr ip ${braces(ipv4(group))} jump gate-${group.group}`),
      ),
      "}",
    ];
  }

  #netdev(): string[] {
    const devices = this.features.egress ? this.#devices : [];
    if (devices.length === 0) return [];
    return [
      `table netdev ${this.table} {`,
      ...this.#sets("netdev"),
      ...devices.map((device, at) =>
        chain(
          `announce-${at}`,
          `type filter hook egress device "${device}" priority 0`,
          this.groups
            .filter((group) => ipv4(group).length > 0)
            .map((group) => `arp saddr ip ${braces(ipv4(group))} jump gate-${group.group}`),
        ),
      ),
      "}",
    ];
  }
}

function isAnnounced({ address, interface: device }: { address: string; interface: string }): boolean {
  return !isIPv6(address) && device !== "lo";
}

/** The set that is the timer of a slot. */
export function leaseSet(group: string, slot: Slot): string {
  return `lease-${group}-${slot}`;
}

function turnSet(turn: number): string {
  return `  set turn { type mark; elements = { ${turn} }; }`;
}

function timerSet(group: string, slot: Slot, elements = ""): string {
  return `  set ${leaseSet(group, slot)} { type ether_type; flags timeout; ${elements}}`;
}

function timed(family: GateFamily, forMs: number): string {
  return braces(PROTOCOLS[family].map((key) => `${key} timeout ${forMs}ms`));
}

function chain(name: string, hook: string, rules: readonly string[]): string {
  return [`  chain ${name} {`, `    ${hook};`, ...rules.map((rule) => `    ${rule}`), "  }"].join("\n");
}

function braces(elements: readonly string[]): string {
  return `{ ${elements.join(", ")} }`;
}

function ipv4({ addresses }: GroupResources): string[] {
  return addresses.map(({ address }) => address).filter((address) => !isIPv6(address));
}

function ipv6({ addresses }: GroupResources): string[] {
  return addresses.map(({ address }) => nftAddress(address)).filter((address) => isIPv6(address));
}

/** One rule for each interface and each kind of address that a group has on it. */
function byInterface(
  group: GroupResources,
  rule: (device: string, match: "ip" | "ip6", own: string) => string,
) {
  const devices = [...new Set(group.addresses.map((one) => one.interface))];
  return devices.flatMap((device) => {
    const on = { ...group, addresses: group.addresses.filter((one) => one.interface === device) };
    const kinds = [
      ["ip", ipv4(on)],
      ["ip6", ipv6(on)],
    ] as const;
    return kinds.filter(([, own]) => own.length > 0).map(([match, own]) => rule(device, match, braces(own)));
  });
}

function arriving(group: GroupResources, local: Local): string[] {
  const to = `jump gate-${group.group}`;
  return [
    ...byInterface(group, (device, match, own) => `iifname "${device}" ${match} daddr ${own} ${to}`),
    ...byInterface(group, (_, match, own) => `${match} daddr ${own} ${local("daddr")}${to}`),
    ...ipv6(group).map((address) => `icmpv6 type nd-neighbor-solicit ${ndTarget(address)} ${to}`),
  ];
}

function leaving(group: GroupResources, local: Local): string[] {
  const to = `jump gate-${group.group}`;
  return [
    ...byInterface(group, (device, match, own) => `oifname "${device}" ${match} saddr ${own} ${to}`),
    ...byInterface(group, (_, match, own) => `${match} saddr ${own} ${local("saddr")}${to}`),
    ...ipv6(group).map((address) => `icmpv6 type nd-neighbor-advert ${ndTarget(address)} ${to}`),
  ];
}

/** The target of a neighbour solicitation or advertisement: 16 bytes after type, code, checksum and flags. */
function ndTarget(address: string): string {
  return `@th,64,128 0x${ipv6Hex(address)}`;
}

/** As `nft` reads dates, in UTC; rounded up. */
function wallSecond(ms: number): string {
  return new Date(Math.ceil(ms / 1000) * 1000).toISOString().slice(0, 19).replace("T", " ");
}

// The rules of the gate for sites that serve under their own addresses: traffic to their ports goes through it, and so
// do the replies.
//
// `ports-GROUP` handles incoming packets, `answers-GROUP` outgoing ones. With `reset` there is a separate chain,
// `cut-GROUP`, which rejects instead of dropping.

function portsArriving({ group, ports }: GroupResources, local: Local): string[] {
  if (ports === null) return [];
  return jumps(ports, "to", `ports-${group}`, local);
}

function portsLeaving({ group, ports }: GroupResources, local: Local): string[] {
  if (ports === null) return [];
  return jumps(ports, "from", `answers-${group}`, local);
}

/** With `reset` the service's own end of a connection is cut too, before its answer is dropped further on. */
function portsCut({ group, ports }: GroupResources, local: Local): string[] {
  if (ports?.refuse !== "reset") return [];
  return jumps(ports, "from", `cuts-${group}`, local);
}

/** The chains that `portChains` declares. */
function portChainNames(group: string, { refuse }: PortFence): string[] {
  return [`ports-${group}`, `answers-${group}`, ...(refuse === "reset" ? [`cuts-${group}`] : [])];
}

/** Always-allowed networks return early; all other traffic goes through the gate. */
function portChains(group: string, { allow, witnesses = [], refuse }: PortFence): string[] {
  const gate = refuse === "reset" ? `cut-${group}` : `gate-${group}`;
  const passing = (way: "saddr" | "daddr", device: string): string[] =>
    [
      `${device} "lo" return`,
      ...[...allow, ...witnesses].map((network) => `${nftNetwork(way, network)} return`),
    ].map((rule) => `    ${rule}`);
  const reset = refuse === "reset" ? [`    ${RESETS_PASS}`] : [];
  const out = (name: string, end: string): string =>
    [`  chain ${name} {`, ...passing("daddr", "oifname"), ...reset, `    jump ${end}`, "  }"].join("\n");
  return [
    [`  chain ports-${group} {`, ...passing("saddr", "iifname"), `    jump ${gate}`, "  }"].join("\n"),
    out(`answers-${group}`, `gate-${group}`),
    ...(refuse === "reset" ? [out(`cuts-${group}`, gate)] : []),
  ];
}

/**
 * One rule for each protocol. One set of protocols and ranges together would need Linux 5.6, and Linux 7.3 refuses it
 * from nft 1.0.6.
 */
function jumps({ ports }: PortFence, way: "to" | "from", chain: string, local: Local): string[] {
  const [own, port] = way === "to" ? [local("daddr"), "dport"] : [local("saddr"), "sport"];
  return [...new Set(ports.map(({ protocol }) => protocol))].map((protocol) => {
    const ranges = ports
      .filter((one) => one.protocol === protocol)
      .map(({ from, to }) => (from === to ? from : `${from}-${to}`));
    return `${own}${protocol} ${port} { ${ranges.join(", ")} } jump ${chain}`;
  });
}
