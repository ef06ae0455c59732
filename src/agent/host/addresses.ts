/**
 * The virtual addresses of one group: on an interface while the lease runs, behind the gate.
 *
 * Each is put on with a lifetime, so that the kernel removes it when nobody is left to do it: in whole seconds,
 * rounded up, because the gate has shut before. By lifetime and prefix an address of ours is also known from one that a
 * person or the network's configuration (DHCP) put there: that one is never changed or removed.
 *
 * Before an address is taken, its neighbours are asked for it, by the kernel's own resolution (`ip neigh … use`), for
 * IPv4 and IPv6 alike. All that is done while the lease is being asked for, so that a failover need not wait for it.
 */

import type { VirtualAddress } from "../../config/host-config.js";
import { prefixOn, putOn, takeOff } from "./address-commands.js";
import { firstLine, HostError } from "./host-error.js";
import { askNeighbours, plain } from "./neighbours.js";
import { ipBatch, ipShow } from "./tools.js";

/** So long a verdict is believed; then an address that was refused is judged again. */
const VERDICT_MS = 2000;
/** No lease, and so no lifetime of ours, is longer. */
const LIFETIME_S_MAX = 601;

/** What `ip addr del` says of an address that is not there, or of an interface. */
const IS_GONE = /address not found|cannot assign requested address|cannot find device/i;

interface AddressInfo {
  readonly ifname?: string;
  readonly addr_info?: readonly AddressShown[];
}

interface AddressShown {
  readonly local?: string;
  readonly prefixlen?: number;
  /** Unit: s. */
  readonly valid_life_time?: number;
}

/** Of the addresses that are not held: which could be, and why the others not. */
interface Verdict {
  readonly at: number;
  readonly free: readonly VirtualAddress[];
  readonly refused: readonly HostError[];
}

const UNKNOWN: Verdict = { at: Number.NEGATIVE_INFINITY, free: [], refused: [] };

/** Its operations are carried out one after the other, in the order of the calls. */
export class Addresses {
  readonly #addresses: readonly VirtualAddress[];
  /** On an interface by our hand, as far as we know. */
  readonly #held = new Set<VirtualAddress>();
  /** How the lifetimes were set last; null: something has to be put on. */
  #lifetime: { readonly forMs: number; readonly endsAt: number } | null = null;
  #verdict: Verdict = UNKNOWN;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(addresses: readonly VirtualAddress[]) {
    this.#addresses = addresses;
  }

  /** Those that are on now. */
  get held(): readonly VirtualAddress[] {
    return [...this.#held];
  }

  /** Whether none of them is on, by whoever's hand; false also where that cannot be told. */
  async isClear(): Promise<boolean> {
    if (this.#addresses.length === 0) return true;
    if (this.#held.size > 0) return false;
    return await this.foreign().then(
      (foreign) => foreign.size === 0,
      () => false,
    );
  }

  /** Removes what a former process left. */
  async start(): Promise<void> {
    if (this.#addresses.length === 0) return;
    await this.#inTurn(async () => {
      const foreign = await this.foreign();
      for (const one of this.#addresses) if (!foreign.has(one)) this.#held.add(one);
      await this.#release();
    });
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => {});
    return result;
  }

  /**
   * Puts on what is free, for `forMs` and a second more at most; what is on already goes on. Gives what went wrong,
   * one sentence for each address that is not on.
   */
  take(forMs: number): Promise<HostError[]> {
    return this.#inTurn(async () => {
      await this.#judge();
      for (const one of this.#verdict.free) {
        this.#held.add(one);
        this.#lifetime = null;
      }
      this.#verdict = { ...this.#verdict, free: [] };
      return [...this.#verdict.refused, ...(await this.#putOn(forMs))];
    });
  }

  /** Judges the addresses that are not held, unless that was done a moment ago. */
  async #judge(): Promise<void> {
    const missing = this.#addresses.filter((one) => !this.#held.has(one));
    if (missing.length === 0 || performance.now() < this.#verdict.at + VERDICT_MS) return;
    const [foreign, owners] = await Promise.all([this.foreign(), askNeighbours(missing)]);
    const free: VirtualAddress[] = [];
    const refused: HostError[] = [];
    for (const one of missing) {
      const owner = owners.get(plain(one.address));
      const where = `${one.address} on ${one.interface}`;
      if (foreign.has(one)) {
        const message = `${where} was configured there by somebody else, and is left alone; the gate guards it. Remove it from the network configuration of this host: only the agent of the primary site should add it`;
        refused.push(new HostError("hands_address_foreign", message));
      } else if (owner !== undefined && owner.isAlive !== false) {
        const doubt =
          owner.isAlive === true
            ? ""
            : `. If no host has it, the network answers (proxy ARP, ARP suppression): this host can tell the two apart only with an address of its own in that network on ${one.interface}, and with the program ping`;
        const message = `${where} is not taken, because the host ${owner.hardware} answers for it. Find that host (ip neigh), and remove the address there${doubt}`;
        refused.push(new HostError("hands_address_in_use", message));
      } else {
        free.push(one);
        if (owner === undefined) continue;
        const message = `${where} is taken although ${owner.hardware} answers for it, because no host there answers a ping. Does the network answer for hosts (proxy ARP, ARP suppression), or does that host drop pings?`;
        refused.push(new HostError("hands_address_doubtful", message));
      }
    }
    this.#verdict = { at: performance.now(), free, refused };
  }

  /** Takes off what we put on. Rejects when it is still there; then it goes with its lifetime. */
  release(): Promise<void> {
    return this.#inTurn(() => this.#release());
  }

  async #release(): Promise<void> {
    this.#verdict = UNKNOWN;
    this.#lifetime = null;
    const held = [...this.#held];
    if (held.length === 0) return;
    const { output } = await ipBatch(held.map(takeOff));
    const failures = failuresOf(output).filter((line) => !IS_GONE.test(line));
    if (failures.length > 0) {
      throw new HostError(
        "hands_address_failed",
        `an address could not be removed; the kernel removes it when its lifetime ends: ${failures.join("; ")}`,
      );
    }
    this.#held.clear();
  }

  async #putOn(forMs: number): Promise<HostError[]> {
    const held = [...this.#held];
    const now = performance.now();
    const last = this.#lifetime;
    // Leases may be renewed many times in a second; lifetimes have a second to spare.
    const isLongEnough = last !== null && last.forMs === forMs && now + forMs <= last.endsAt;
    if (held.length === 0 || isLongEnough) return [];
    const lifetime = Math.ceil(forMs / 1000) + 1;
    this.#lifetime = null;
    const { output, exitCode } = await ipBatch(held.flatMap((one) => putOn(one, lifetime)));
    if (exitCode === 0) {
      this.#lifetime = { forMs, endsAt: now + lifetime * 1000 };
      return [];
    }
    const message = `an address could not be added: ${failuresOf(output).join("; ") || firstLine(output)}. Does the interface exist, is it up (ip link), and may the agent change it (root or CAP_NET_ADMIN)?`;
    return [new HostError("hands_address_failed", message)];
  }

  /** Those of the addresses that stand on their interface by somebody else's hand. */
  async foreign(): Promise<Set<VirtualAddress>> {
    const lines = this.#addresses.map(
      ({ address, interface: device }) => `addr show to ${address} dev ${device}`,
    );
    return ipShow(lines, (shown: readonly AddressInfo[]) => {
      const found = shown.flatMap(({ ifname, addr_info = [] }) =>
        addr_info.map((info) => ({ ...info, place: `${plain(info.local)} ${ifname}` })),
      );
      return new Set(
        this.#addresses.filter((one) =>
          found.some(
            ({ place, prefixlen, valid_life_time = Number.POSITIVE_INFINITY }) =>
              place === `${plain(one.address)} ${one.interface}` &&
              (valid_life_time > LIFETIME_S_MAX || prefixlen !== prefixOn(one)),
          ),
        ),
      );
    });
  }
}

function failuresOf(output: string): string[] {
  const lines = output.split("\n").map((line) => line.trim());
  return [...new Set(lines.filter((line) => line !== "" && !line.startsWith("Command failed")))];
}
