/**
 * Tells the neighbours where an address is now: gratuitous ARP for IPv4, an unsolicited neighbour advertisement for
 * IPv6.
 *
 * Once is not enough. An announcement may be lost, or sent while a switch is still learning or a link is down, and a
 * neighbour that missed it keeps sending to the old host until its cache entry expires. So it is sent at once, repeated
 * soon after, when an interface regains its carrier, when the agent reports that a link has recovered, and periodically
 * while the address is held. Interfaces are polled through the kernel's change counters, which needs no process.
 *
 * A program that was paused midway cannot announce late: the gate drops packets that claim the address.
 */
import { isIPv6 } from "node:net";
import type { VirtualAddress } from "../../../config/host-config.js";
import { batches, oneAtATime } from "../batches.js";
import { firstLine, HostError } from "../host-error.js";
import { launch, type ToolCommand } from "../launcher.js";
import { carrierChanges, hasNeighbours } from "./interface.js";

/** Delays between repeats; the last delay recurs. Unit: ms. */
const PAUSES_MS: readonly number[] = [200, 1000, 3000, 10_000];
const POLL_MS = 200;
/** Shorter than the last delay, because the previous process may have ended before its first announcement. Unit: ms. */
const RESUME_MS = 3000;
/** An interface that has just come up fails for a second or two; only failures in later rounds are reported. */
const EARLY_ROUNDS = 3;
/** Each announcement needs a process, which lives for a second. A queue of repeats runs so many at a time. */
const REPEATS_MAX = 10;

function repeatQueue(): (send: () => Promise<void>) => Promise<void> {
  return batches<() => Promise<void>, void>(
    oneAtATime(),
    async (batch) => void (await Promise.all(batch.map(({ request, resolve }) => request().then(resolve)))),
    REPEATS_MAX,
  );
}

/** An address that has just moved here does not wait behind the routine repeats of all others. */
const repeatEarly = repeatQueue();
const repeatRoutine = repeatQueue();

/** One timer for each interface, however many groups use it. */
const watched = new Map<string, { readonly listeners: Set<() => void>; readonly timer: NodeJS.Timeout }>();

/** Returns a function that ends the watch. */
function watchCarrier(device: string, onChange: () => void): () => void {
  let seen = carrierChanges(device);
  const poll = (): void => {
    const before = seen;
    seen = carrierChanges(device);
    if (seen !== before) for (const listener of watch.listeners) listener();
  };
  const watch = watched.get(device) ?? {
    listeners: new Set<() => void>(),
    timer: setInterval(poll, POLL_MS),
  };
  watched.set(device, watch);
  watch.listeners.add(onChange);
  return () => {
    watch.listeners.delete(onChange);
    if (watch.listeners.size > 0) return;
    clearInterval(watch.timer);
    watched.delete(device);
  };
}

export class Announcer {
  readonly #onProblem: (error: HostError) => void;
  #addresses: readonly VirtualAddress[] = [];
  /** A missing program fails every ten seconds, but is reported once. */
  readonly #reported = new Set<string>();
  #next: NodeJS.Timeout | null = null;
  #unwatch: readonly (() => void)[] = [];
  /** The addresses whose repeat waits for its turn. */
  readonly #due = new Set<VirtualAddress>();

  constructor(onProblem: (error: HostError) => void) {
    this.#onProblem = onProblem;
  }

  /** How many addresses it was given. */
  count = 0;

  /** Starts announcing these from the first round; an empty list stops announcing. */
  announce(addresses: readonly VirtualAddress[]): void {
    this.#watch(addresses);
    this.again();
  }

  /** Continues the periodic announcements of a previous process. */
  resume(addresses: readonly VirtualAddress[]): void {
    this.#watch(addresses);
    if (this.#addresses.length === 0) return;
    this.#next = setTimeout(() => this.#announceRound(PAUSES_MS.length), RESUME_MS);
  }

  #watch(addresses: readonly VirtualAddress[]): void {
    this.stop();
    this.count = addresses.length;
    this.#addresses = addresses.filter((one) => hasNeighbours(one.interface));
    const devices = new Set(this.#addresses.map((one) => one.interface));
    this.#unwatch = [...devices].map((device) => watchCarrier(device, () => this.again()));
  }

  /** A link has recovered: restarts the announcements from the first round. */
  again(): void {
    if (this.#addresses.length > 0) this.#announceRound(0);
  }

  stop(): void {
    if (this.#next !== null) clearTimeout(this.#next);
    for (const unwatch of this.#unwatch) unwatch();
    this.#next = null;
    this.#unwatch = [];
    this.#due.clear();
    this.#addresses = [];
    this.count = 0;
  }

  #announceRound(round: number): void {
    if (this.#next !== null) clearTimeout(this.#next);
    const repeat = round < EARLY_ROUNDS ? repeatEarly : repeatRoutine;
    if (round === 0) this.#due.clear();
    for (const one of this.#addresses) {
      if (round === 0) void this.#send(one, round);
      else if (!this.#due.has(one)) {
        this.#due.add(one);
        void repeat(async () => (this.#due.delete(one) ? this.#send(one, round) : undefined));
      }
    }
    const pause = PAUSES_MS[Math.min(round, PAUSES_MS.length - 1)];
    this.#next = setTimeout(() => this.#announceRound(round + 1), pause);
  }

  #send(one: VirtualAddress, round: number): Promise<void> {
    return announceOnce(one, round).catch((error: HostError) => {
      if (error.code !== "hands_no_tool" && (round < EARLY_ROUNDS || !this.#addresses.includes(one))) return;
      if (!this.#reported.has(error.message)) this.#onProblem(error);
      this.#reported.add(error.message);
    });
  }
}

/**
 * Alternates both forms of ARP: some hosts accept only requests, others only replies. Rejects when the program fails:
 * there is another `arping`, which interprets these options differently.
 */
async function announceOnce({ address, interface: device }: VirtualAddress, round: number): Promise<void> {
  const form = round % 2 === 0 ? "-U" : "-A";
  const command: ToolCommand = isIPv6(address)
    ? ["ndptool", "-t", "na", "-U", "-T", address, "-i", device, "send"]
    : ["arping", "-q", form, "-c", "1", "-w", "1", "-I", device, "-s", address, address];
  const { exitCode, output } = await launch(command);
  if (exitCode === 0) return;
  const remedy =
    "Until that works, neighbours may keep sending to the old host. `pointsman agent check` checks the program";
  const message = `${address} could not be announced on ${device}: ${command[0]} failed (${firstLine(output)}). ${remedy}`;
  throw new HostError("hands_not_announced", message);
}
