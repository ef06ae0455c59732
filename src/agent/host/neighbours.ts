/**
 * Detects other hosts that have an address, using the kernel's own resolution, which covers both ARP and neighbour
 * discovery and needs no program that waits.
 */
import { isIPv6 } from "node:net";
import type { VirtualAddress } from "../../config/host-config.js";
import { ipv6Hex } from "../../core/base/ipv6.js";
import type { HostError } from "./host-error.js";
import { hasNeighbours, isJustUp } from "./interface.js";
import { ipBatch, ipShow, runTool } from "./tools.js";

/** How long to wait for neighbours to answer; on one network it takes about a millisecond. */
const ANSWER_MS = 100;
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

/** The owner of each address, keyed by its `plain` form. */
export async function askNeighbours(addresses: readonly VirtualAddress[]): Promise<Map<string, Owner>> {
  const owners = await whoAnswers(addresses);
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

/** The hardware address that answers first, for each address (in `plain` form) for which one does. */
export async function whoAnswers(
  addresses: readonly VirtualAddress[],
): Promise<{ readonly address: string; readonly hardware: string }[]> {
  const asked = addresses.filter((one) => hasNeighbours(one.interface));
  if (asked.length === 0) return [];
  await probe(asked);
  return ipShow(
    asked.map(({ address, interface: device }) => `neigh show to ${address} dev ${device}`),
    (neighbours: readonly Neighbour[]) =>
      neighbours.flatMap(({ dst, lladdr }) =>
        lladdr === undefined ? [] : [{ address: plain(dst), hardware: String(lladdr) }],
      ),
  );
}

/** The addresses without a static neighbour entry; probing would replace such an entry. */
export async function withoutStatic(
  addresses: readonly VirtualAddress[],
): Promise<readonly VirtualAddress[]> {
  const asked = addresses.filter((one) => hasNeighbours(one.interface));
  if (asked.length === 0) return [];
  const fixed = await ipShow(
    asked.map(({ address, interface: device }) => `neigh show to ${address} dev ${device} nud all`),
    (neighbours: readonly Neighbour[]) =>
      neighbours.flatMap(({ dst, state = [] }) =>
        state.includes("PERMANENT") || state.includes("NOARP") ? [plain(dst)] : [],
      ),
  );
  return asked.filter(({ address }) => !fixed.includes(plain(address)));
}

/** Probes the network and waits for the replies. */
async function probe(asked: readonly VirtualAddress[]): Promise<void> {
  const ipv6 = asked.filter(({ address }) => isIPv6(address));
  const endAt = performance.now() + UP_MS;
  while (ipv6.some((one) => isJustUp(one.interface)) && performance.now() < endAt) await pause(POLL_MS);
  const place = (one: VirtualAddress): string => `neigh replace ${one.address} dev ${one.interface}`;
  // A stale entry would pass for an answer. (`neigh del` of a missing entry aborts the whole batch.)
  const { output } = await ipBatch([
    ...asked.map((one) => `${place(one)} nud none`),
    ...asked.map((one) => `${place(one)} use`),
  ]);
  // Before 5.16 `ip` does not know `use`. The kernel learns from replies to other programs too.
  if (/"use" is a garbage/.test(output)) {
    for (const { address, interface: device } of asked) {
      const asking = isIPv6(address)
        ? runTool("ndptool", ["-t", "ns", "-T", address, "-i", device, "send"])
        : runTool("arping", ["-q", "-D", "-c", "1", "-w", "1", "-I", device, address]);
      // A missing program is reported when the address is announced.
      asking.catch(() => {});
    }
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

function ping({ address, interface: device }: VirtualAddress): ReturnType<typeof runTool> {
  return runTool("ping", ["-c", "1", "-W", "1", "-I", device, address]);
}

/** Whether this host reaches the address on that interface without a gateway, from an address of its own. */
export async function isNear({ address, interface: device }: VirtualAddress): Promise<boolean> {
  const { exitCode, output } = await runTool("ip", ["route", "get", "fibmatch", address, "oif", device]);
  return exitCode === 0 && !/ via /.test(output);
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** One spelling for each address: IPv6 has many. */
export function plain(address = ""): string {
  return isIPv6(address) ? ipv6Hex(address) : address;
}
