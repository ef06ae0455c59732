/**
 * Two transports as real processes in network namespaces, for tests that cut their link or drop packets.
 *
 * Durations are only printed. delivery.test.ts asserts them, on a fake clock.
 */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { PeerStats } from "../../../src/protocol/transport/transport.js";
import { NetLab } from "../../support/netns.js";
import { until } from "../../support/until.js";

const SCRIPT = fileURLToPath(new URL("./link-node.js", import.meta.url));
export const clockMs = (): number => Number(process.hrtime.bigint() / 1_000_000n);

interface Arrival {
  readonly sentMs: number;
  readonly atMs: number;
}
interface Stats {
  readonly peers: readonly PeerStats[];
  readonly rss: number;
  readonly handles: number;
}

class Node {
  readonly arrivals: Arrival[] = [];
  ready = false;
  readonly #child: ChildProcess;
  #stats: Stats | null = null;

  constructor(lab: NetLab, number: number, peers: readonly number[]) {
    const addresses = (site: number): string[] =>
      Array.from({ length: lab.carriers }, (_, carrier) => `${lab.address(site, carrier)}:7400`);
    const options = {
      number,
      listen: addresses(number),
      peers: peers.map((peer) => [peer, ...addresses(peer)]),
      heartbeatMs: 50,
    };
    this.#child = lab.spawn(number, process.execPath, [SCRIPT, JSON.stringify(options)], {
      stdio: ["pipe", "pipe", process.env["DEBUG"] ? "inherit" : "ignore"],
    });
    assert.ok(this.#child.stdout !== null);
    createInterface({ input: this.#child.stdout }).on("line", (line) => this.#onLine(line));
  }

  /** The longest time in `[fromMs, toMs]` without a message that was under a second old and newer than those before. */
  longestSilenceMs(fromMs: number, toMs: number): { maxMs: number; p99Ms: number; count: number } {
    let newest = 0;
    const fresh: number[] = [];
    for (const { sentMs, atMs } of this.arrivals) {
      if (atMs < fromMs || atMs > toMs || sentMs <= newest || atMs - sentMs > 1000) continue;
      newest = sentMs;
      fresh.push(atMs);
    }
    const gaps = [...fresh, toMs].map((at, i) => at - (fresh[i - 1] ?? fromMs)).sort((a, b) => a - b);
    return { maxMs: gaps.at(-1) ?? 0, p99Ms: gaps[Math.floor(gaps.length * 0.99)] ?? 0, count: fresh.length };
  }

  /** Waits for messages that the peer sends from now on. */
  async hearsPeer(): Promise<void> {
    const fromMs = clockMs();
    await until("new messages", () => this.arrivals.filter(({ sentMs }) => sentMs > fromMs).length >= 10);
  }

  async askStats(): Promise<Stats> {
    this.#stats = null;
    this.#child.stdin?.write("stats\n");
    await until("statistics", () => this.#stats !== null);
    return this.#stats as unknown as Stats;
  }

  #onLine(line: string): void {
    const [word, ...rest] = line.split(" ");
    if (word === "ready") this.ready = true;
    if (word === "stats") this.#stats = JSON.parse(line.slice(6)) as Stats;
    if (word === "got") this.arrivals.push({ sentMs: Number(rest[1]), atMs: Number(rest[2]) });
  }
}

export async function pair(t: TestContext, carriers = 1): Promise<{ lab: NetLab; one: Node; two: Node }> {
  const lab = NetLab.create({ sites: 2, carriers });
  t.after(() => lab.destroy());
  const one = new Node(lab, 1, [2]);
  const two = new Node(lab, 2, [1]);
  await until("first messages", () => one.arrivals.length > 20 && two.arrivals.length > 20);
  return { lab, one, two };
}

export async function cutAndHeal(t: TestContext, cutMs: number): Promise<void> {
  const { lab, one, two } = await pair(t);
  const before = await one.askStats();
  lab.cutBoth(1, 2);
  await sleep(cutMs);
  await until("the cut is noticed", async () => (await one.askStats()).peers[0]?.connectionsUp === 0);
  const during = await one.askStats();
  const healedMs = clockMs();
  lab.heal();
  await Promise.all([one.hearsPeer(), two.hearsPeer()]);
  const first = (node: Node): Arrival | undefined => node.arrivals.find(({ sentMs }) => sentMs > healedMs);
  const mended = [one, two].map((node) => (first(node)?.atMs ?? 0) - healedMs);
  // Already stale when the link healed, however late the receiver was scheduled.
  const old = [one, two].flatMap((node) =>
    node.arrivals.filter(({ sentMs, atMs }) => atMs > healedMs && healedMs - sentMs > 1100),
  );
  t.diagnostic(
    `cut of ${cutMs} ms: first fresh message ${mended.join(" and ")} ms after the heal, ${old.length} stale ones; ` +
      `dials ${during.peers[0]?.dials}, open handles ${before.handles} -> ${during.handles}, ` +
      `RSS ${Math.round(before.rss / 2 ** 20)} -> ${Math.round(during.rss / 2 ** 20)} MB`,
  );
  assert.equal(old.length, 0, "nothing that waited out the cut is delivered");
  assert.ok(
    (during.peers[0]?.queued.messages ?? 99) <= 2,
    "a newer heartbeat replaces the older one in the queue",
  );
  // Each of the two dials may have four attempts open, with two handles each.
  assert.ok(
    during.handles < before.handles + 24,
    `sockets of given-up dials stay open: ${before.handles} -> ${during.handles}`,
  );
}
