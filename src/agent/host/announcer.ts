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
import type { VirtualAddress } from "../../config/host-config.js";
import { firstLine, HostError } from "./host-error.js";
import { carrierChanges, hasNeighbours } from "./interface.js";
import { runTool, type Tool } from "./tools.js";

/** Delays between repeats; the last delay recurs. Unit: ms. */
const PAUSES_MS: readonly number[] = [200, 1000, 3000, 10_000];
const POLL_MS = 200;
/** Shorter than the last delay, because the previous process may have ended before its first announcement. Unit: ms. */
const RESUME_MS = 3000;
/** An interface that has just come up fails for a second or two; only failures in later rounds are reported. */
const EARLY_ROUNDS = 3;

export class Announcer {
  readonly #onProblem: (error: HostError) => void;
  #addresses: readonly VirtualAddress[] = [];
  /** A missing program fails every ten seconds, but is reported once. */
  readonly #reported = new Set<string>();
  #next: NodeJS.Timeout | null = null;
  #poll: NodeJS.Timeout | null = null;
  #carriers = "";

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
    if (this.#addresses.length === 0) return;
    this.#carriers = this.#readCarriers();
    this.#poll = setInterval(() => {
      const carriers = this.#readCarriers();
      if (carriers === this.#carriers) return;
      this.#carriers = carriers;
      this.again();
    }, POLL_MS);
  }

  /** A link has recovered: restarts the announcements from the first round. */
  again(): void {
    if (this.#addresses.length > 0) this.#announceRound(0);
  }

  stop(): void {
    if (this.#next !== null) clearTimeout(this.#next);
    if (this.#poll !== null) clearInterval(this.#poll);
    this.#next = null;
    this.#poll = null;
    this.#addresses = [];
    this.count = 0;
  }

  #announceRound(round: number): void {
    if (this.#next !== null) clearTimeout(this.#next);
    for (const one of this.#addresses) {
      announceOnce(one, round).catch((error: HostError) => {
        if (error.code === "hands_not_announced" && round < EARLY_ROUNDS) return;
        if (!this.#reported.has(error.message)) this.#onProblem(error);
        this.#reported.add(error.message);
      });
    }
    const pause = PAUSES_MS[Math.min(round, PAUSES_MS.length - 1)];
    this.#next = setTimeout(() => this.#announceRound(round + 1), pause);
  }

  #readCarriers(): string {
    return this.#addresses.map((one) => carrierChanges(one.interface)).join(" ");
  }
}

/**
 * Alternates both forms of ARP: some hosts accept only requests, others only replies. Rejects when the program fails:
 * there is another `arping`, which interprets these options differently.
 */
async function announceOnce({ address, interface: device }: VirtualAddress, round: number): Promise<void> {
  const form = round % 2 === 0 ? "-U" : "-A";
  const [tool, args]: readonly [Tool, readonly string[]] = isIPv6(address)
    ? ["ndptool", ["-t", "na", "-U", "-T", address, "-i", device, "send"]]
    : ["arping", ["-q", form, "-c", "1", "-w", "1", "-I", device, "-s", address, address]];
  const { exitCode, output } = await runTool(tool, args);
  if (exitCode === 0) return;
  const remedy =
    "Until that works, neighbours may keep sending to the old host. `pointsman agent check` checks the program";
  const message = `${address} could not be announced on ${device}: ${tool} failed (${firstLine(output)}). ${remedy}`;
  throw new HostError("hands_not_announced", message);
}
