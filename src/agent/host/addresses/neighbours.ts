/**
 * Detects other hosts that have an address, using the kernel's own resolution, which covers both ARP and neighbour
 * discovery and needs no program that waits.
 */
import { isIPv6 } from "node:net";
import type { VirtualAddress } from "../../../config/host-config.js";
import { ipv6Hex } from "../../../core/base/ipv6.js";
import type { HostError } from "../host-error.js";
import { type Launched, launch } from "../launcher.js";
import { hardwareAddresses, hasNeighbours, isJustUp } from "./interface.js";
import { ipBatch, ipShow } from "./ip-shell.js";

/** How long to wait for neighbours to answer; on one network it takes about a millisecond. */
const ANSWER_MS = 100;
/** The same where a preflight check has found no stranger, and for how long that finding counts. */
const BRIEF_MS = 10;
const UNCONTESTED_MS = 120_000;
/** Maximum wait for an interface that has just come up, and the polling interval. */
const UP_MS = 3000;
const POLL_MS = 50;

interface Neighbour {
  readonly dst?: string;
  readonly lladdr?: string;
  readonly state?: readonly string[];
}

export interface Owner {
  /** Hardware address. */
  readonly hardware: string;
  /**
   * Whether a host answers a ping there; null: no reply, but that proves nothing, because this host cannot ping, or has
   * no address in that network to which an answer would come back.
   */
  readonly isAlive: boolean | null;
}

export interface NeighbourReply {
  /** In `plain` form. */
  readonly address: string;
  readonly hardware: string;
}

/** By place: when a preflight check last heard nobody but the primary's hosts (`performance.now()`). */
const uncontestedAt = new Map<string, number>();
/** An `ip` that does not know this word exits, so it is not tried again. */
let knowsUse = true;

function placeOf({ address, interface: device }: VirtualAddress): string {
  return `${address} dev ${device}`;
}

/** Whether a brief wait is enough. Never for IPv6: the kernel discards late answers once it has the address itself. */
export function isUncontested(one: VirtualAddress): boolean {
  if (!hasNeighbours(one.interface)) return true;
  const at = uncontestedAt.get(placeOf(one));
  return at !== undefined && performance.now() < at + UNCONTESTED_MS && !isIPv6(one.address);
}

/** The preflight check: who answers, other than the `expected` hardware addresses. */
export async function findStrangers(
  addresses: readonly VirtualAddress[],
  expected: readonly string[],
): Promise<NeighbourReply[]> {
  const asked = await withoutStatic(addresses);
  await probe(asked, ANSWER_MS);
  const strangers = await answersFor(asked, expected);
  for (const one of asked)
    if (!strangers.some(({ address }) => address === plain(one.address)))
      uncontestedAt.set(placeOf(one), performance.now());
  return strangers;
}

/** After a brief `askNeighbours`: waits the full time, and returns who has answered by then. */
export async function lateAnswers(addresses: readonly VirtualAddress[]): Promise<NeighbourReply[]> {
  await pause(ANSWER_MS);
  const answers = await answersFor(addresses.filter((one) => hasNeighbours(one.interface)));
  // By now the network may have reflected this host's own announcement.
  return answers.filter(({ hardware }) => !hardwareAddresses().includes(hardware));
}

/** The owner of each address, keyed by its `plain` form. */
export async function askNeighbours(
  addresses: readonly VirtualAddress[],
  isBrief: boolean,
): Promise<Map<string, Owner>> {
  const asked = addresses.filter((one) => hasNeighbours(one.interface));
  await probe(asked, isBrief ? BRIEF_MS : ANSWER_MS);
  const owners = await answersFor(asked);
  return new Map(
    await Promise.all(
      owners.map(async ({ address, hardware }) => {
        const one = addresses.find((other) => plain(other.address) === address);
        const isAlive = one === undefined ? false : await answersPing(one);
        return [address, { hardware, isAlive }] as const;
      }),
    ),
  );
}

/** The first answer to each probe, unless it was `expected`. Such an address is no longer uncontested. */
async function answersFor(
  asked: readonly VirtualAddress[],
  expected: readonly string[] = [],
): Promise<NeighbourReply[]> {
  if (asked.length === 0) return [];
  const answers = await ipShow(
    asked.map((one) => `neigh show to ${placeOf(one)}`),
    (neighbours: readonly Neighbour[]) =>
      neighbours.flatMap(({ dst, lladdr }) =>
        lladdr === undefined || expected.includes(lladdr)
          ? []
          : [{ address: plain(dst), hardware: String(lladdr) }],
      ),
  );
  for (const one of asked)
    if (answers.some(({ address }) => address === plain(one.address))) uncontestedAt.delete(placeOf(one));
  return answers;
}

/** The addresses without a static neighbour entry; probing would replace such an entry. */
async function withoutStatic(addresses: readonly VirtualAddress[]): Promise<readonly VirtualAddress[]> {
  const asked = addresses.filter((one) => hasNeighbours(one.interface));
  if (asked.length === 0) return [];
  const fixed = await ipShow(
    asked.map((one) => `neigh show to ${placeOf(one)} nud all`),
    (neighbours: readonly Neighbour[]) =>
      neighbours.flatMap(({ dst, state = [] }) =>
        state.includes("PERMANENT") || state.includes("NOARP") ? [plain(dst)] : [],
      ),
  );
  return asked.filter(({ address }) => !fixed.includes(plain(address)));
}

/** Probes the network and waits for the replies. */
async function probe(asked: readonly VirtualAddress[], waitMs: number): Promise<void> {
  if (asked.length === 0) return;
  const ipv6 = asked.filter(({ address }) => isIPv6(address));
  const endAt = performance.now() + UP_MS;
  while (ipv6.some((one) => isJustUp(one.interface)) && performance.now() < endAt) await pause(POLL_MS);
  // A stale entry would pass for an answer. (`neigh del` of a missing entry aborts the whole batch.)
  const lines = (knowsUse ? ["nud none", "use"] : ["nud none"]).flatMap((what) =>
    asked.map((one) => `neigh replace ${placeOf(one)} ${what}`),
  );
  if (/"use" is a garbage/.test((await ipBatch(lines)).output)) knowsUse = false;
  if (knowsUse) return pause(waitMs);
  // Before 5.16 `ip` does not know `use`. The kernel learns from replies to other programs too.
  for (const { address, interface: device } of asked) {
    const asking = isIPv6(address)
      ? launch(["ndptool", "-t", "ns", "-T", address, "-i", device, "send"])
      : launch(["arping", "-q", "-D", "-c", "1", "-w", "1", "-I", device, address]);
    // A missing program is reported when the address is announced.
    asking.catch(() => {});
  }
  await pause(ANSWER_MS);
}

/**
 * Some networks answer on behalf of hosts, from a cache or unconditionally. Trusting them would keep an address from
 * its new host for as long as they remember the old one.
 */
async function answersPing(one: VirtualAddress): Promise<boolean | null> {
  try {
    const { exitCode } = await ping(one);
    if (exitCode === 0) return true;
    // 1: sent, but no reply. Anything else: it could not send, for lack of permission or a route.
    if (exitCode !== 1) return null;
  } catch (error) {
    // Without `ping` the network's answer is trusted. A ping that times out got no reply.
    if ((error as HostError).code === "hands_no_tool") return null;
  }
  return (await isNear(one)) ? false : null;
}

/** Whether a ping is answered with one of the hop limits that hosts send with, so that no router is in between. */
export async function answersDirectly(one: VirtualAddress): Promise<boolean> {
  const answer = await ping(one).catch(() => null);
  return answer?.exitCode === 0 && /\bttl=(64|128|255)\b/.test(answer.output);
}

function ping({ address, interface: device }: VirtualAddress): Promise<Launched> {
  return launch(["ping", "-c", "1", "-W", "1", "-I", device, address]);
}

/** Whether this host reaches the address on that interface without a gateway, from an address of its own. */
export async function isNear({ address, interface: device }: VirtualAddress): Promise<boolean> {
  const to = `${address} oif ${device}`;
  const [route, path] = await Promise.all([
    ipBatch([`route get fibmatch ${to}`]),
    ipBatch([`route get ${to}`]),
  ]);
  if (route.hasFailed || /"gateway":|"via":| via /.test(route.output)) return false;
  // This host has the address itself.
  if (route.output.includes('"type":"local"')) return true;
  // A route alone proves nothing: that of a removed IPv6 address stays until its lifetime would have ended.
  const network = /"dst":"([\w.:/]+)"/.exec(route.output)?.[1];
  const source = /"prefsrc":"([\w.:]+)"/.exec(path.output)?.[1];
  if (network === undefined || source === undefined) return false;
  const own = await ipBatch([`addr show dev ${device} to ${network}`]);
  return own.output.includes(`"local":"${source}"`);
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** One spelling for each address: IPv6 has many. */
export function plain(address = ""): string {
  return isIPv6(address) ? ipv6Hex(address) : address;
}
