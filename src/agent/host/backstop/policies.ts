/**
 * The kernel's IPsec policies (`ip xfrm policy`) that stand behind a shut gate. They encrypt nothing: a policy can also
 * just discard a packet, and no firewall or network manager touches it.
 *
 * The kernel applies them just before a packet reaches a socket, or is forwarded to a container, and compares the
 * addresses and ports from before NAT, as the gate does. So they only see what the gate has not refused. A routing rule
 * would also discard the gate's own resets, and miss published ports and datagrams that need no answer.
 *
 * Their priorities are the lowest, so real IPsec policies win.
 */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import type { GroupResources, Port, PortFence } from "../../../config/host-config.js";
import { plain } from "../addresses/neighbours.js";

/**
 * A policy cannot name a range, so each port needs one for every allowed source and own address. A gate opens only
 * after they are removed, so a group gets about this many, unless that would cover fewer than `PORTS_MIN` ports.
 */
const POLICIES_MAX = 4096;
const PORTS_MIN = 16;
/** Published ports need policies for each of the host's addresses. */
const OWN_MAX = 16;
/** The kernel ignores this flag, so it tells our policies from all others: `ip xfrm policy deleteall flag localok`. */
export const FLAG = "flag localok";
/** Counts the policies in each direction. */
export const COUNT = "xfrm policy count";

/** By an agent's priorities, from the first to apply to the last. */
const RANKS = ["address", "exception", "port"] as const;
const PROTOCOLS: Readonly<Record<string, string>> = { tcp: "6", udp: "17" };
const LISTED =
  /^src (\S+) dst (\S+) (?:proto (\S+) dport (\d+) )?\\\s+dir (in|fwd) (action block )?priority (\d+) /gm;

export interface Policy {
  /** The packets and their direction, in one spelling. The kernel has at most one policy for each. */
  readonly selector: string;
  readonly blocks: boolean;
  readonly priority: number;
}

/** What the policies depend on, besides the agent's file. */
export interface Surroundings {
  readonly hasIpv6: boolean;
  /** The host's addresses, except loopback, link-local and virtual ones. */
  readonly own: readonly string[];
  /** Those at which a port may be published, because the host forwards packets. */
  readonly publishing: readonly string[];
  /** Only needed for a group that has too many ports. */
  readonly listening: readonly Port[];
}

export function readSurroundings(
  groups: readonly GroupResources[],
  listening: readonly Port[],
): Surroundings {
  const virtual = new Set(groups.flatMap(({ addresses }) => addresses.map(({ address }) => plain(address))));
  const own = Object.values(networkInterfaces())
    .flatMap((all = []) => all.map(({ address }) => address))
    .filter((address) => !/^(127\.|::1$|fe80:)/.test(address) && !virtual.has(plain(address)));
  const forwards = (family: string): boolean => {
    const file = `/proc/sys/net/${family}/conf/all/forwarding`;
    return existsSync(file) && readFileSync(file, "utf8").trim() !== "0";
  };
  const [ipv4, ipv6] = [forwards("ipv4"), forwards("ipv6")];
  const publishing = own.filter((address) => (isIPv6(address) ? ipv6 : ipv4)).slice(0, OWN_MAX);
  return { hasIpv6: existsSync("/proc/net/if_inet6"), own, publishing, listening };
}

/** The first of an agent's priorities, which tell its policies from those of another agent on the host. */
export function firstPriority(cluster: string, agent: string): number {
  return 0xf0000000 + 4 * createHash("sha256").update(`${cluster}/${agent}`).digest().readUIntBE(0, 3);
}

export function prioritiesFrom(first: number): number[] {
  return RANKS.map((_, at) => first + at);
}

/** Whether its policies may depend on what listens. */
export function hasTooManyPorts({ ports }: GroupResources): boolean {
  return (ports?.ports ?? []).reduce((sum, { from, to }) => sum + to - from + 1, 0) > PORTS_MIN;
}

/** The narrowest ranges whole, and of those that do not fit, the ports on which a server listens. */
function coveredPorts({ ports }: PortFence, listening: readonly Port[], room: number): Port[] {
  const covered: Port[] = [];
  for (const { protocol, from, to } of [...ports].sort((a, b) => a.to - a.from - (b.to - b.from))) {
    if (covered.length + to - from < room)
      for (let port = from; port <= to; port++) covered.push({ protocol, port });
    else
      covered.push(
        ...listening.filter((one) => one.protocol === protocol && from <= one.port && one.port <= to),
      );
  }
  return covered.slice(0, 2 * room);
}

/** What keeps a group's clients out. The exceptions come first, as they must be added first. */
export function policiesOf(
  { addresses, ports }: GroupResources,
  host: Surroundings,
  first: number,
): Policy[] {
  const virtual = addresses.map(({ address }) => address);
  const policy = (rank: (typeof RANKS)[number], selector: string): Policy => ({
    selector,
    blocks: rank !== "exception",
    priority: first + RANKS.indexOf(rank),
  });
  const atAddresses = virtual.map((one) => policy("address", selectorOf(anyLike(one), one, "", "in")));
  if (ports === null) return atAddresses;
  const allowed = [...ports.allow, ...(ports.witnesses ?? [])];
  // The kernel exempts the host's own clients only over IPv4.
  const local = ["::1", ...host.own.filter((one) => isIPv6(one))];
  const ways = [
    { direction: "in", to: ["0.0.0.0/0", ...(host.hasIpv6 ? ["::/0"] : [])], from: [...allowed, ...local] },
    { direction: "fwd", to: host.publishing, from: allowed },
  ];
  const perPort = ways.reduce((sum, { to, from }) => sum + to.length * (from.length + 1), 0);
  const room = Math.max(PORTS_MIN, Math.floor(POLICIES_MAX / perPort));
  const services = coveredPorts(ports, host.listening, room).map(({ protocol, port }) =>
    serviceOf(protocol, port),
  );
  const each = (rank: "exception" | "port", sources: (from: readonly string[], to: string) => string[]) =>
    ways.flatMap(({ direction, to, from }) =>
      to.flatMap((destination) =>
        sources(from, destination).flatMap((source) =>
          services.map((service) => policy(rank, selectorOf(source, destination, service, direction))),
        ),
      ),
    );
  const exceptions = each("exception", (from, to) => from.filter((one) => anyLike(one) === anyLike(to)));
  // A whole family may be allowed, and its exception has the same selector as the block.
  const excepted = new Set(exceptions.map(({ selector }) => selector));
  const blocks = each("port", (_, to) => [anyLike(to)]).filter(({ selector }) => !excepted.has(selector));
  return [...exceptions, ...blocks, ...atAddresses];
}

/** For `ip -batch`. It replaces a policy with the same selector. */
export function addCommand({ selector, blocks, priority }: Policy): string {
  return `xfrm policy update ${selector} action ${blocks ? "block" : "allow"} priority ${priority} ${FLAG}`;
}

/** For `ip -batch`, which exits if the policy is not there. */
export function removeCommand({ selector }: Policy): string {
  return `xfrm policy delete ${selector}`;
}

/** Reads what `ip -oneline xfrm policy list` prints. */
export function readPolicies(listing: string): Policy[] {
  return [...listing.matchAll(LISTED)].map(
    ([, from = "", to = "", protocol, port, way = "", block, priority]) => ({
      selector: selectorOf(from, to, protocol === undefined ? "" : serviceOf(protocol, Number(port)), way),
      blocks: block !== undefined,
      priority: Number(priority),
    }),
  );
}

/** The policies for arriving packets, from the answer to `COUNT`; null: there is no such answer. */
export function readCount(answer: string): number | null {
  const [, arriving, forwarded] = /SPD IN +(\d+) OUT \d+ FWD (\d+)/.exec(answer) ?? [];
  return arriving === undefined ? null : Number(arriving) + Number(forwarded);
}

/** By its number, because a container may lack /etc/protocols. */
function serviceOf(protocol: string, port: number): string {
  return `proto ${PROTOCOLS[protocol] ?? protocol} dport ${port} `;
}

function selectorOf(from: string, to: string, service: string, direction: string): string {
  return `src ${spelled(from)} dst ${spelled(to)} ${service}dir ${direction}`;
}

function spelled(network: string): string {
  const [address = "", prefix] = network.split("/");
  if (!isIPv6(address)) return `${address}/${prefix ?? 32}`;
  return `${plain(address).replace(/.{4}(?!$)/g, "$&:")}/${prefix ?? 128}`;
}

function anyLike(network: string): string {
  return network.includes(":") ? "::/0" : "0.0.0.0/0";
}
