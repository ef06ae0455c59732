/**
 * The virtual addresses of one group: on an interface while the lease runs, behind the gate.
 *
 * Each is added with a lifetime, so that the kernel removes it if the agent cannot. The lifetime is rounded up to whole
 * seconds, which is safe because the gate shuts first. Lifetime and prefix also distinguish our addresses from those
 * added by an operator or the network configuration (DHCP).
 *
 * Such a foreign address is changed only under a lease, and only if the host can do without it (foreign-addresses.ts).
 * It is then taken over: ours is added first, so the interface has the address at every moment.
 *
 * Before an address is taken, the neighbours are probed for it through the kernel's own resolution (`ip neigh … use`),
 * for IPv4 and IPv6 alike. This happens while the lease request is in flight, so that a failover need not wait for it.
 * If the preflight check found no stranger, the wait is brief, and a later answer is only reported.
 */

import { isIPv6 } from "node:net";
import type { VirtualAddress } from "../../../config/host-config.js";
import { type Enqueue, oneAtATime } from "../batches.js";
import { firstLine, HostError } from "../host-error.js";
import { addCommands, prefixOn, removeCommands } from "./address-commands.js";
import { isAt, isForeign, isOurs, type ListedAddress, listAddresses, type Place } from "./address-listing.js";
import { examineForeign, type ForeignAddress, promoteSecondaries } from "./foreign-addresses.js";
import { linkState } from "./interface.js";
import { ipBatch } from "./ip-shell.js";
import { askNeighbours, isUncontested, lateAnswers, plain } from "./neighbours.js";

/** How long a verdict is cached; after that a refused address is evaluated again. */
const VERDICT_MS = 2000;
/** How often foreign addresses are examined: an obstacle may be gone, or a network manager may have added one again. */
const EXAMINE_MS = 20_000;

/** What `ip` prints when it is to delete a missing address or route, or the interface is missing. */
const IS_GONE = /address not found|cannot assign requested address|no such process|cannot find device/i;

/** For the addresses that are not held: which are free, and why the others are not. */
interface Verdict {
  readonly at: number;
  readonly free: readonly VirtualAddress[];
  readonly foreign: ReadonlySet<VirtualAddress>;
  readonly refused: readonly HostError[];
}

const UNKNOWN: Verdict = { at: Number.NEGATIVE_INFINITY, free: [], foreign: new Set(), refused: [] };

/** Operations run one at a time, in call order. */
export class Addresses {
  readonly #addresses: readonly VirtualAddress[];
  /** The addresses that we added or took over, as far as we know, and each with the prefix that it got. */
  readonly #held = new Map<VirtualAddress, VirtualAddress>();
  /** Those that were probed without a carrier, when nobody could answer. */
  #unasked: readonly VirtualAddress[] = [];
  /** The lifetimes as last set; null: an address still has to be added. */
  #lifetime: { readonly forMs: number; readonly endsAt: number } | null = null;
  #verdict: Verdict = UNKNOWN;
  /** When `takeOver` next looks (`performance.now()`). */
  #examineAt = 0;
  readonly #enqueue: Enqueue = oneAtATime();

  constructor(addresses: readonly VirtualAddress[]) {
    this.#addresses = addresses;
  }

  /** Those that are on their interface, whoever added them. */
  get present(): readonly VirtualAddress[] {
    return this.#addresses.filter((one) => this.#held.has(one) || this.#verdict.foreign.has(one));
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
      const shown = await listAddresses(this.#addresses);
      for (const one of this.#addresses)
        for (const listed of shown)
          if (isAt(listed, one) && isOurs(listed, one)) this.#held.set(one, asListed(one, listed));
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
    return this.#enqueue(() => this.#take(forMs, mayHurry));
  }

  /** Adds those that are held again, because somebody may have removed one. The next `take` reports a failure. */
  async restore(forMs: number): Promise<void> {
    await this.#enqueue(() => {
      this.#lifetime = null;
      return this.#add(forMs);
    }).catch(() => {});
  }

  async #take(forMs: number, mayHurry: boolean): Promise<HostError[]> {
    await this.#dropUnasked();
    await this.#evaluate(mayHurry);
    for (const one of this.#verdict.free) {
      this.#held.set(one, one);
      this.#lifetime = null;
    }
    this.#verdict = { ...this.#verdict, free: [] };
    return [...this.#verdict.refused, ...(await this.#add(forMs))];
  }

  /**
   * After `take`: makes the foreign addresses ours where nothing speaks against it. `virtual`: those of all groups. The
   * examination reads files, so other operations do not wait for it.
   */
  async takeOver(
    forMs: number,
    virtual: readonly VirtualAddress[],
    hasLease: () => boolean,
    onTaken: (one: VirtualAddress) => void,
  ): Promise<void> {
    if (performance.now() < this.#examineAt) return;
    this.#examineAt = performance.now() + EXAMINE_MS;
    for (const foreign of await examineForeign(this.#addresses, virtual)) {
      if (foreign.obstacle !== null) continue;
      if (await this.#enqueue(() => this.#replace(foreign, forMs, hasLease))) onTaken(foreign.one);
      else this.#examineAt = 0;
    }
  }

  /** False: the lease has ended, and the address is still there. */
  async #replace(foreign: ForeignAddress, forMs: number, hasLease: () => boolean): Promise<boolean> {
    const { one, copies, hasSecondaries } = foreign;
    if (hasSecondaries && hasLease()) await promoteSecondaries(foreign);
    if (!hasLease()) return false;
    const [first] = copies;
    if (first?.tentative) {
      // IPv6 found it at the primary while this host was a standby. It carries no traffic until it is added again.
      await removeCopies(one, copies);
      this.#verdict = UNKNOWN;
      await this.#take(forMs, false);
      return true;
    }
    const ours = first === undefined ? one : asListed(one, first);
    this.#held.set(one, ours);
    this.#lifetime = null;
    const [failure] = await this.#add(forMs);
    if (failure !== undefined) throw failure;
    if (!hasLease()) return false;
    await removeCopies(
      one,
      copies.filter(({ prefixlen }) => prefixlen !== prefixOn(ours)),
    );
    return true;
  }

  /** Once their link is up, they have to pass the check like any other. */
  async #dropUnasked(): Promise<void> {
    const due = this.#unasked.filter((one) => this.#held.has(one) && linkState(one.interface) === "up");
    if (due.length === 0) return;
    await remove(due.flatMap((one) => this.#held.get(one) ?? []));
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
      if (foreign.has(one)) {
        if (!this.#verdict.foreign.has(one)) this.#examineAt = 0;
        continue;
      }
      const owner = owners.get(plain(one.address));
      const where = `${one.address} on ${one.interface}`;
      if (owner !== undefined && owner.isAlive !== false) {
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
    this.#verdict = { at: performance.now(), free, foreign, refused };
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
    const held = [...this.#held.values()];
    if (held.length === 0) return;
    await remove(held);
    this.#held.clear();
  }

  async #add(forMs: number): Promise<HostError[]> {
    const held = [...this.#held.values()];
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
    const shown = await listAddresses(this.#addresses);
    return new Set(this.#addresses.filter((one) => shown.some((listed) => isForeign(listed, one))));
  }
}

/** An interface has an IPv6 address only once, and its prefix cannot change without a gap. */
function asListed(one: VirtualAddress, { prefixlen }: ListedAddress): VirtualAddress {
  return isIPv6(one.address) ? { ...one, prefix: prefixlen } : one;
}

/** Removes those that an agent added, whatever their prefix. Rejects if one remains. */
export async function removeLeftovers(places: readonly Place[]): Promise<void> {
  const shown = await listAddresses(places);
  const ours = places.flatMap((place) =>
    shown.flatMap((info) => {
      const one = { ...place, prefix: info.prefixlen };
      return isAt(info, one) && isOurs(info, one) ? [one] : [];
    }),
  );
  if (ours.length > 0) await remove(ours);
}

async function remove(addresses: readonly VirtualAddress[]): Promise<void> {
  const { output } = await ipBatch(addresses.flatMap(removeCommands));
  const failures = failuresOf(output).filter((line) => !IS_GONE.test(line));
  if (failures.length === 0) return;
  throw new HostError(
    "hands_address_failed",
    `an address could not be removed; the kernel removes it when its lifetime ends: ${failures.join("; ")}`,
  );
}

async function removeCopies(one: Place, copies: readonly ListedAddress[]): Promise<void> {
  if (copies.length === 0) return;
  const lines = copies.map(({ prefixlen }) => `addr del ${one.address}/${prefixlen} dev ${one.interface}`);
  const failures = failuresOf((await ipBatch(lines)).output).filter((line) => !IS_GONE.test(line));
  if (failures.length === 0) return;
  const message = `${one.address} could not be taken over, and stays on ${one.interface} when the lease ends: ${failures.join("; ")}`;
  throw new HostError("hands_address_failed", message);
}

function failuresOf(output: string): string[] {
  const lines = output.split("\n").map((line) => line.trim());
  return [...new Set(lines.filter((line) => line !== "" && !line.startsWith("Command failed")))];
}
