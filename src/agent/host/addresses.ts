/**
 * The virtual addresses of one group: on an interface while the lease runs, behind the gate.
 *
 * Each is added with a lifetime, so that the kernel removes it if the agent cannot. The lifetime is rounded up to whole
 * seconds, which is safe because the gate shuts first. Lifetime and prefix also distinguish our addresses from those
 * added by an operator or the network configuration (DHCP), which are never changed or removed.
 *
 * Before an address is taken, the neighbours are probed for it through the kernel's own resolution (`ip neigh … use`),
 * for IPv4 and IPv6 alike. This happens while the lease request is in flight, so that a failover need not wait for it.
 * If the preflight check found no stranger, the wait is brief, and a later answer is only reported.
 */

import type { VirtualAddress } from "../../config/host-config.js";
import { addCommands, prefixOn, removeCommand } from "./address-commands.js";
import { type Enqueue, oneAtATime } from "./batches.js";
import { firstLine, HostError } from "./host-error.js";
import { linkState } from "./interface.js";
import { ipBatch, ipShow, type Link, namesOf } from "./ip-shell.js";
import { askNeighbours, isUncontested, lateAnswers, plain } from "./neighbours.js";

/** How long a verdict is cached; after that a refused address is evaluated again. */
const VERDICT_MS = 2000;
/** No lease, and so no lifetime of ours, is longer. */
const LIFETIME_S_MAX = 601;

/** What `ip addr del` prints for a missing address or interface. */
const IS_GONE = /address not found|cannot assign requested address|cannot find device/i;

interface AddressInfo extends Link {
  readonly addr_info?: readonly AddressShown[];
}

interface AddressShown {
  readonly local?: string;
  readonly prefixlen?: number;
  /** Unit: s. */
  readonly valid_life_time?: number;
}

type Place = Omit<VirtualAddress, "prefix">;
type Found = AddressShown & { readonly devices: readonly string[] };

/** For the addresses that are not held: which are free, and why the others are not. */
interface Verdict {
  readonly at: number;
  readonly free: readonly VirtualAddress[];
  readonly refused: readonly HostError[];
}

const UNKNOWN: Verdict = { at: Number.NEGATIVE_INFINITY, free: [], refused: [] };

/** Operations run one at a time, in call order. */
export class Addresses {
  readonly #addresses: readonly VirtualAddress[];
  /** The addresses that we added, as far as we know. */
  readonly #held = new Set<VirtualAddress>();
  /** Those that were probed without a carrier, when nobody could answer. */
  #unasked: readonly VirtualAddress[] = [];
  /** The lifetimes as last set; null: an address still has to be added. */
  #lifetime: { readonly forMs: number; readonly endsAt: number } | null = null;
  #verdict: Verdict = UNKNOWN;
  readonly #enqueue: Enqueue = oneAtATime();

  constructor(addresses: readonly VirtualAddress[]) {
    this.#addresses = addresses;
  }

  /** The addresses currently held. */
  get held(): readonly VirtualAddress[] {
    return [...this.#held];
  }

  /** Whether none of them is on its interface, no matter who added it; false if unknown. */
  async isClear(): Promise<boolean> {
    if (this.#addresses.length === 0) return true;
    if (this.#held.size > 0) return false;
    return await this.foreign().then(
      (foreign) => foreign.size === 0,
      () => false,
    );
  }

  /** Removes what a previous process left behind. */
  async start(): Promise<void> {
    await Promise.all([this.adopt(), this.release()]);
  }

  /** Takes over what a previous process added. The next `take` extends the lifetimes, and adds what is missing. */
  adopt(): Promise<void> {
    return this.#enqueue(async () => {
      const shown = await show(this.#addresses);
      for (const one of this.#addresses)
        if (shown.some((info) => isAt(info, one) && isOurs(info, one))) this.#held.add(one);
    });
  }

  /** Resolves when the operations called so far have ended. */
  idle(): Promise<void> {
    return this.#enqueue(async () => {});
  }

  /**
   * Adds the free addresses for at most `forMs` plus a second, and extends those already held. Returns one error for
   * each address that was not added. `mayHurry`: nothing suggests that the last preflight check is outdated.
   */
  take(forMs: number, mayHurry = false): Promise<HostError[]> {
    return this.#enqueue(async () => {
      await this.#dropUnasked();
      await this.#evaluate(mayHurry);
      for (const one of this.#verdict.free) {
        this.#held.add(one);
        this.#lifetime = null;
      }
      this.#verdict = { ...this.#verdict, free: [] };
      return [...this.#verdict.refused, ...(await this.#add(forMs))];
    });
  }

  /** Once their link is up, they have to pass the check like any other. */
  async #dropUnasked(): Promise<void> {
    const due = this.#unasked.filter((one) => this.#held.has(one) && linkState(one.interface) === "up");
    if (due.length === 0) return;
    await remove(due);
    for (const one of due) this.#held.delete(one);
    this.#verdict = UNKNOWN;
  }

  /** Evaluates the addresses that are not held, unless that was done a moment ago. */
  async #evaluate(mayHurry: boolean): Promise<void> {
    const missing = this.#addresses.filter((one) => !this.#held.has(one));
    if (missing.length === 0 || performance.now() < this.#verdict.at + VERDICT_MS) return;
    this.#unasked = [
      ...this.#unasked.filter((one) => this.#held.has(one)),
      ...missing.filter((one) => linkState(one.interface) !== "up"),
    ];
    const isBrief = mayHurry && missing.every(isUncontested);
    const [owners, foreign] = await Promise.all([askNeighbours(missing, isBrief), this.foreign()]);
    const free: VirtualAddress[] = [];
    const refused: HostError[] = [];
    for (const one of missing) {
      const owner = owners.get(plain(one.address));
      const where = `${one.address} on ${one.interface}`;
      if (foreign.has(one)) {
        const message = `${where} was configured there by somebody else, and is left alone; the gate guards it. Only the agent of the primary site should add it: hand it over (docs/start/first-cluster.md)`;
        refused.push(new HostError("hands_address_foreign", message));
      } else if (owner !== undefined && owner.isAlive !== false) {
        const warning =
          owner.isAlive === true
            ? ""
            : `. If no host has it, the network answers (proxy ARP, ARP suppression): this host can tell the two apart only with an address of its own in that network on ${one.interface}, and with the program ping`;
        const message = `${where} is not taken, because the host ${owner.hardware} answers for it. Find that host (ip neigh), and remove the address there${warning}`;
        refused.push(new HostError("hands_address_in_use", message));
      } else {
        free.push(one);
        if (owner === undefined) continue;
        const message = `${where} is taken although ${owner.hardware} answers for it, because no host there answers a ping. Does the network answer for hosts (proxy ARP, ARP suppression), or does that host drop pings?`;
        refused.push(new HostError("hands_address_doubtful", message));
      }
    }
    this.#verdict = { at: performance.now(), free, refused };
    if (isBrief) void this.#finishCheck(free.filter((one) => !owners.has(plain(one.address))));
  }

  /**
   * The next `take` reports who answered late. The address stays: only a ping tells a host from a slow proxy, and for
   * that this host would have to give the address up while clients use it.
   */
  async #finishCheck(taken: readonly VirtualAddress[]): Promise<void> {
    const { at } = this.#verdict;
    // A failing `ip` is reported when the lifetimes are extended.
    const late = (await lateAnswers(taken).catch(() => [])).map(({ address, hardware }) => {
      const message = `${address} was already taken when ${hardware} answered for it, and stays here. Unless that is the network itself (proxy ARP, ARP suppression), clients may reach either host: remove the address there`;
      return new HostError("hands_address_doubtful", message);
    });
    if (this.#verdict.at === at)
      this.#verdict = { ...this.#verdict, refused: [...this.#verdict.refused, ...late] };
  }

  /** Removes the addresses that we added. Rejects if one remains; it then expires with its lifetime. */
  release(): Promise<void> {
    return this.#enqueue(() => this.#release());
  }

  async #release(): Promise<void> {
    this.#verdict = UNKNOWN;
    this.#lifetime = null;
    const held = [...this.#held];
    if (held.length === 0) return;
    await remove(held);
    this.#held.clear();
  }

  async #add(forMs: number): Promise<HostError[]> {
    const held = [...this.#held];
    const now = performance.now();
    const last = this.#lifetime;
    // Leases may be renewed many times a second; lifetimes have a second to spare.
    const isLongEnough = last !== null && last.forMs === forMs && now + forMs <= last.endsAt;
    if (held.length === 0 || isLongEnough) return [];
    const lifetime = Math.ceil(forMs / 1000) + 1;
    this.#lifetime = null;
    const { output, hasFailed } = await ipBatch(held.flatMap((one) => addCommands(one, lifetime)));
    if (!hasFailed) {
      this.#lifetime = { forMs, endsAt: now + lifetime * 1000 };
      return [];
    }
    const message = `an address could not be added: ${failuresOf(output).join("; ") || firstLine(output)}. Does the interface exist, is it up (ip link), and may the agent change it (root or CAP_NET_ADMIN)?`;
    return [new HostError("hands_address_failed", message)];
  }

  /** The addresses that somebody else added to their interface. */
  async foreign(): Promise<Set<VirtualAddress>> {
    const shown = await show(this.#addresses);
    return new Set(
      this.#addresses.filter((one) => shown.some((info) => isAt(info, one) && !isOurs(info, one))),
    );
  }
}

/** Removes those that an agent added, whatever their prefix. Rejects if one remains. */
export async function removeLeftovers(places: readonly Place[]): Promise<void> {
  const shown = await show(places);
  const ours = places.flatMap((place) =>
    shown.flatMap((info) => {
      const one = { ...place, prefix: info.prefixlen ?? 0 };
      return isAt(info, one) && isOurs(info, one) ? [one] : [];
    }),
  );
  if (ours.length > 0) await remove(ours);
}

async function remove(addresses: readonly VirtualAddress[]): Promise<void> {
  const { output } = await ipBatch(addresses.map(removeCommand));
  const failures = failuresOf(output).filter((line) => !IS_GONE.test(line));
  if (failures.length === 0) return;
  throw new HostError(
    "hands_address_failed",
    `an address could not be removed; the kernel removes it when its lifetime ends: ${failures.join("; ")}`,
  );
}

async function show(places: readonly Place[]): Promise<Found[]> {
  if (places.length === 0) return [];
  const lines = places.map(({ address, interface: device }) => `addr show to ${address} dev ${device}`);
  return ipShow(lines, (shown: readonly AddressInfo[]) =>
    shown.flatMap(({ addr_info = [], ...link }) =>
      addr_info
        // Each other address of the interface is shown as an empty object.
        .filter(({ local }) => local !== undefined)
        .map((info) => ({ ...info, local: plain(info.local), devices: namesOf(link) })),
    ),
  );
}

function isAt({ local, devices }: Found, one: Place): boolean {
  return local === plain(one.address) && devices.includes(one.interface);
}

function isOurs(
  { prefixlen, valid_life_time = Number.POSITIVE_INFINITY }: Found,
  one: VirtualAddress,
): boolean {
  return valid_life_time <= LIFETIME_S_MAX && prefixlen === prefixOn(one);
}

function failuresOf(output: string): string[] {
  const lines = output.split("\n").map((line) => line.trim());
  return [...new Set(lines.filter((line) => line !== "" && !line.startsWith("Command failed")))];
}
