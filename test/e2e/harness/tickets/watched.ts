/**
 * Two hosts as seen from outside: a client that connects every 20 ms, and a question to each host's own kernel every
 * 20 ms. The scenes build on it.
 */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { until } from "../../../support/until.js";
import { HOSTS, type HostName, TicketsNetwork } from "./network.js";
import { type Answer, longestOutageMs, overlapMs, type Span, unansweredMs } from "./witnessed.js";

const SERVICE = fileURLToPath(new URL("./service.js", import.meta.url));
const CLIENT = fileURLToPath(new URL("./client.js", import.meta.url));
export const PORT = 80;
export const HTTP_PORT = 8181;

/** What Node.js is given to run the service of a host. */
export function serviceWords(host: HostName): string[] {
  return [SERVICE, host, String(PORT), String(HTTP_PORT)];
}

/** The monotonic clock that every process of this machine shares. Unit: ms. */
export function clockMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000;
}

/** What has to be added to a wall clock's time for the monotonic one. Nobody sets this machine's clock. */
export const FROM_WALL_MS = clockMs() - Date.now();

export class Watched {
  readonly network: TicketsNetwork;
  /** What the client saw, in order. */
  readonly answers: Answer[] = [];
  /** What each host's kernel answered, in order. */
  readonly kernels: Readonly<Record<HostName, Answer[]>> = { a: [], b: [] };
  /** When the client's attempts without an answer began. */
  readonly #missedMs: number[] = [];
  /** The answered pings of each machine, with their 16-bit sequence numbers. */
  readonly #pings = new Map<HostName | number, { readonly sinceMs: number; readonly number: number }[]>();
  readonly #watchers: ChildProcess[] = [];

  protected constructor(network: TicketsNetwork) {
    this.network = network;
  }

  /** Changes how often the client connects. */
  pace(everyMs: number): void {
    for (const { stdin } of this.#watchers) stdin?.write(`${everyMs}\n`);
  }

  /** Waits until the client is answered by that host; gives the first answer to an attempt after `sinceMs`. */
  served(host: HostName, sinceMs = clockMs(), timeoutMs = 90_000): Promise<Answer> {
    return until(
      `the client is answered by ${host}`,
      () => this.answers.find(({ from, sinceMs: at }) => from === host && at >= sinceMs),
      { everyMs: 10, timeoutMs },
    );
  }

  /** Whether the client's next attempts are answered. */
  async isServed(): Promise<boolean> {
    const fromMs = clockMs();
    const isAnswered = (): boolean => (this.answers.at(-1)?.sinceMs ?? 0) >= fromMs;
    // A client of both hosts' own addresses is always turned away at the standby.
    const isTurnedAway = (): boolean => (this.#missedMs.at(-1) ?? 0) > fromMs + 500;
    await until("the client makes an attempt", () => isAnswered() || isTurnedAway(), { everyMs: 10 });
    return isAnswered();
  }

  /** The client's longest time without an answer in that span. Unit: ms. */
  outageMs(span: Span): number {
    return Math.round(longestOutageMs(this.answers, span));
  }

  /** For how long the kernels of both hosts let traffic in at once in that span. Unit: ms. */
  overlapMs({ fromMs, toMs }: Span): number {
    const within = (host: HostName): Answer[] =>
      this.kernels[host].filter(({ sinceMs, atMs }) => atMs >= fromMs && sinceMs <= toMs);
    return Math.round(overlapMs(within("a"), within("b")));
  }

  /** For how long in all the client was turned away in that span. Unit: ms. */
  async unansweredMs(span: Span): Promise<number> {
    // The client gives up on its attempts in order, and within a second.
    const isPast = (ms = 0): boolean => ms > span.toMs + 1000;
    await until(
      "the client has told of every attempt",
      () => isPast(this.answers.at(-1)?.sinceMs) || isPast(this.#missedMs.at(-1)),
    );
    return Math.round(unansweredMs(this.answers, this.#missedMs, span));
  }

  /**
   * How many pings the host's kernel left unanswered in that span, counted at its next answer. The client also gives up
   * on a service that only waits for a core; a ping is lost only if the gate is shut or the address is gone.
   */
  lostPings(host: HostName, { fromMs, toMs }: Span): number {
    const pings = this.#pings.get(host) ?? [];
    const first = pings.findLastIndex(({ sinceMs }) => sinceMs < fromMs);
    const last = pings.findIndex(({ sinceMs }) => sinceMs > toMs);
    assert.ok(first >= 0 && last >= 0, `host ${host} did not answer pings both before and afterwards`);
    const numbers = pings.slice(first, last + 1).map(({ number }) => number);
    const sent = (((numbers.at(-1) ?? 0) - (numbers[0] ?? 0)) & 0xffff) + 1;
    return sent - new Set(numbers).size;
  }

  /** Asks a further machine's kernel for that address from now on. The list grows with its answers. */
  watchKernel(number: number, address: string): readonly Answer[] {
    const answers: Answer[] = [];
    this.network.addLine(number);
    this.#ping(number, address, answers);
    return answers;
  }

  protected stopWatching(): void {
    for (const watcher of this.#watchers) watcher.kill("SIGKILL");
  }

  /** `address`: what the client connects to, or `own`: the addresses of both hosts, side by side. */
  protected watch(address: string): void {
    if (address === "own") {
      for (const host of HOSTS)
        this.#connectTo(TicketsNetwork.address(host), [this.answers, this.kernels[host]]);
      return;
    }
    this.#connectTo(address, [this.answers]);
    for (const host of HOSTS) this.#ping(host, address, this.kernels[host]);
  }

  /** The kernel answers by itself, so a host whose every process is frozen is seen, too. */
  #ping(host: HostName | number, address: string, answers: Answer[]): void {
    const { near } = TicketsNetwork.lineTo(host);
    const ping = this.network.spawnClient("ping", ["-D", "-n", "-i", "0.02", "-I", near, address], {
      stdio: ["ignore", "pipe", "ignore"],
    });
    const pings = this.#pings.get(host) ?? [];
    this.#pings.set(host, pings);
    this.#listen(ping, (line) => {
      const match = /^\[(\d+\.\d+)\] \d+ bytes from .* icmp_seq=(\d+) .* time=([\d.]+) ms/.exec(line);
      if (match === null) return;
      const atMs = Number(match[1]) * 1000 + FROM_WALL_MS;
      const sinceMs = atMs - Number(match[3]);
      answers.push({ sinceMs, atMs, from: String(host) });
      pings.push({ sinceMs, number: Number(match[2]) });
    });
  }

  /** A client that connects every 20 ms; its answers go to each of `lists`. */
  #connectTo(address: string, lists: readonly Answer[][]): void {
    const client = this.network.spawnClient(process.execPath, [CLIENT, address, String(PORT)], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    this.#listen(client, (line) => {
      const [sinceMs, atMs, from] = line.split(" ");
      if (from === undefined) this.#missedMs.push(Number(sinceMs));
      else for (const list of lists) list.push({ sinceMs: Number(sinceMs), atMs: Number(atMs), from });
    });
  }

  #listen(child: ChildProcess, onLine: (line: string) => void): void {
    this.#watchers.push(child);
    if (child.stdout !== null) createInterface({ input: child.stdout }).on("line", onLine);
  }
}
