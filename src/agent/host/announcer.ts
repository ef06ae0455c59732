/**
 * Tells the neighbours where an address is now: gratuitous ARP for IPv4, an unsolicited neighbour advertisement for
 * IPv6.
 *
 * Once is not enough. An announcement is lost, or is made while a switch still learns or a line is down, and whoever
 * missed it sends to the old host until its own entry is old enough. So it is said at once, soon again, again when an
 * interface has its carrier back, again when the agent says that a line has healed, and every now and then as long as
 * the address is held. Interfaces are looked at where the kernel counts their changes; that costs no process.
 *
 * A program that was stopped in the midst of this cannot say it late: the gate drops what speaks for the address.
 */
import { isIPv6 } from "node:net";
import type { VirtualAddress } from "../../config/host-config.js";
import { firstLine, HostError } from "./host-error.js";
import { carrierChanges, hasNeighbours } from "./interface.js";
import { runTool, type Tool } from "./tools.js";

/** After the first: when it is said again. Then the last pause goes on. Unit: ms. */
const PAUSES_MS: readonly number[] = [200, 1000, 3000, 10_000];
const LOOK_MS = 200;
/** An interface that has just come up refuses for a second or two; what fails in a later round is told. */
const EARLY_ROUNDS = 3;

export class Announcer {
  readonly #onProblem: (error: HostError) => void;
  #addresses: readonly VirtualAddress[] = [];
  /** A program that is missing is missed every ten seconds, and reported once. */
  readonly #reported = new Set<string>();
  #next: NodeJS.Timeout | null = null;
  #look: NodeJS.Timeout | null = null;
  #carriers = "";

  constructor(onProblem: (error: HostError) => void) {
    this.#onProblem = onProblem;
  }

  /** How many addresses it was given. */
  count = 0;

  /** Begins to announce these, from the first pause on; an empty list ends it. */
  announce(addresses: readonly VirtualAddress[]): void {
    this.stop();
    this.count = addresses.length;
    this.#addresses = addresses.filter((one) => hasNeighbours(one.interface));
    if (this.#addresses.length === 0) return;
    this.#carriers = this.#readCarriers();
    this.#look = setInterval(() => {
      const carriers = this.#readCarriers();
      if (carriers === this.#carriers) return;
      this.#carriers = carriers;
      this.again();
    }, LOOK_MS);
    this.again();
  }

  /** A line is back: everything is said again, from the beginning. */
  again(): void {
    if (this.#addresses.length > 0) this.#say(0);
  }

  stop(): void {
    if (this.#next !== null) clearTimeout(this.#next);
    if (this.#look !== null) clearInterval(this.#look);
    this.#next = null;
    this.#look = null;
    this.#addresses = [];
    this.count = 0;
  }

  #say(round: number): void {
    if (this.#next !== null) clearTimeout(this.#next);
    for (const one of this.#addresses) {
      sayOnce(one, round).catch((error: HostError) => {
        if (error.code === "hands_not_announced" && round < EARLY_ROUNDS) return;
        if (!this.#reported.has(error.message)) this.#onProblem(error);
        this.#reported.add(error.message);
      });
    }
    const pause = PAUSES_MS[Math.min(round, PAUSES_MS.length - 1)];
    this.#next = setTimeout(() => this.#say(round + 1), pause);
  }

  #readCarriers(): string {
    return this.#addresses.map((one) => carrierChanges(one.interface)).join(" ");
  }
}

/**
 * Both forms of ARP take their turns: some hosts heed only requests, some only answers. Rejects when the program did
 * not do it: there is another `arping`, which reads these options in its own way.
 */
async function sayOnce({ address, interface: device }: VirtualAddress, round: number): Promise<void> {
  const form = round % 2 === 0 ? "-U" : "-A";
  const [tool, args]: readonly [Tool, readonly string[]] = isIPv6(address)
    ? ["ndptool", ["-t", "na", "-U", "-T", address, "-i", device, "send"]]
    : ["arping", ["-q", form, "-c", "1", "-w", "1", "-I", device, "-s", address, address]];
  const { exitCode, output } = await runTool(tool, args);
  if (exitCode === 0) return;
  const remedy =
    "Until that works, neighbours may go on sending to the old host. `pointsman agent check` looks at the program";
  const message = `${address} could not be announced on ${device}: ${tool} failed (${firstLine(output)}). ${remedy}`;
  throw new HostError("hands_not_announced", message);
}
