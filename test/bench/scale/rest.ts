/** What many groups cost while nothing happens: the witnesses at rest, and the answers to people and to machines. */
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { command } from "../../e2e/harness/command.js";
import { SITES, WITNESSES } from "../../e2e/harness/document.js";
import { cpuSeconds, memoryMb } from "../load.js";
import type { Scene } from "./scene.js";

/** An answer, and how long it took. */
export interface Answer {
  readonly seconds: number;
  readonly bytes: number;
  readonly lines: number;
}

export interface WitnessAtRest {
  /** Of one processor. */
  readonly cpuPercent: number;
  readonly memoryMb: number;
  readonly probesPerSecond: number;
  /** Of the event loop; the 99th percentile is the upper end of its bucket. */
  readonly lateMeanMs: number;
  readonly lateP99Ms: number;
  readonly logBytes: number;
  readonly logBytesPerMinute: number;
  readonly dataBytes: number;
}

export interface Rest {
  readonly witnesses: readonly WitnessAtRest[];
  /** What the measuring itself takes: the services and this process. */
  readonly benchCpuPercent: number;
  readonly status: Answer;
  /** The slowest of `STATUS_ROUNDS`. */
  readonly statusJson: Answer;
  readonly metrics: Answer;
  readonly backup: Answer;
  /** The longest delay of the leader's event loop during those reads, as the upper end of its bucket. */
  readonly readsLateMs: number;
  /** At rest and during the reads. `pauses`: how often a witness said that it was paused. */
  readonly elections: number;
  readonly pauses: number;
}

const STATUS_ROUNDS = 5;
/** For the effects of what went before to show; longer than an election. Unit: ms. */
const SETTLE_MS = 3000;
const LATE = "pointsman_event_loop_delay_seconds";

export async function measureRest(scene: Scene, seconds: number): Promise<Rest> {
  const { cluster, progress, groups, script } = scene;
  const counts = async (): Promise<Pick<Rest, "elections" | "pauses">> => {
    await sleep(SETTLE_MS);
    await scene.reach(() => true);
    return { elections: progress.elections, pauses: progress.pauses };
  };
  // The names point to a site before its plan has ended.
  await scene.reach(() => progress.arrived.size === groups.length);
  const before = await counts();
  const own = [process.pid, ...SITES.map((site) => scene.services[site].pid)];
  const [witnesses, shares] = await Promise.all([
    Promise.all(WITNESSES.map((id) => watchWitness(scene, id, seconds))),
    Promise.all(own.map((pid) => cpuPercent(pid, seconds))),
  ]);
  const leader = progress.leader ?? "w-c";
  const ask = (...words: string[]): Promise<Answer> =>
    timed(async () => {
      const ended = await command([...words, "--address", cluster.place(leader).admin], { script });
      if (ended.stdout === "" || ended.stdout.startsWith('{"error"'))
        throw new Error(`${words.join(" ")} ended with ${ended.exit}: ${ended.stderr}${ended.stdout}`);
      return ended.stdout;
    });
  const beforeReads = await scrape(scene, leader);
  const status = await ask("status");
  const rounds: Answer[] = [];
  while (rounds.length < STATUS_ROUNDS) rounds.push(await ask("status", "--json"));
  const metrics = await timed(() => scrape(scene, leader));
  const backup = await ask("backup", "--out", join(cluster.directory, `${Date.now()}.backup`));
  const after = await counts();
  return {
    witnesses,
    benchCpuPercent: sum(shares),
    status,
    statusJson: rounds.reduce((one, other) => (one.seconds > other.seconds ? one : other)),
    metrics,
    backup,
    readsLateMs: lateMs(beforeReads, await scrape(scene, leader), 1),
    elections: after.elections - before.elections,
    pauses: after.pauses - before.pauses,
  };
}

/** The delay within which that share of the ticks between two scrapes came. */
function lateMs(before: string, after: string, share: number): number {
  const growth = (name: string): number => total(after, name) - total(before, name);
  const ticks = growth(`${LATE}_count`);
  const bounds = [...after.matchAll(new RegExp(`^${LATE}_bucket\\{le="([\\d.]+)"`, "gm"))];
  return (
    1000 * Number(bounds.find(([bucket]) => growth(bucket) >= share * ticks)?.[1] ?? Number.POSITIVE_INFINITY)
  );
}

export async function timed(ask: () => Promise<string>): Promise<Answer> {
  const beganMs = performance.now();
  const text = await ask();
  const seconds = (performance.now() - beganMs) / 1000;
  return { seconds, bytes: Buffer.byteLength(text), lines: text.split("\n").length - 1 };
}

/** The size of the files in a directory and below. Unit: bytes. */
export async function sizeOf(directory: string): Promise<number> {
  const names = await readdir(directory, { recursive: true });
  // LevelDB removes files at any moment.
  const found = await Promise.all(names.map((name) => stat(join(directory, name)).catch(() => null)));
  return sum(found.map((file) => (file?.isFile() ? file.size : 0)));
}

async function watchWitness(scene: Scene, id: string, seconds: number): Promise<WitnessAtRest> {
  const { log, data } = scene.cluster.place(id);
  const pid = scene.cluster.pid(id);
  const look = async () => ({
    metrics: await scrape(scene, id),
    atMs: performance.now(),
    logBytes: (await stat(log)).size,
  });
  const before = await look();
  // Between the two scrapes, so that neither is counted.
  const cost = { cpuPercent: await cpuPercent(pid, seconds), memoryMb: await memoryMb(pid, "VmRSS") };
  const after = await look();
  const elapsed = (after.atMs - before.atMs) / 1000;
  const growth = (name: string): number => total(after.metrics, name) - total(before.metrics, name);
  const turns = growth(`${LATE}_count`);
  return {
    ...cost,
    probesPerSecond: growth("pointsman_probe_results_total") / elapsed,
    lateMeanMs: (1000 * growth(`${LATE}_sum`)) / turns,
    lateP99Ms: lateMs(before.metrics, after.metrics, 0.99),
    logBytes: after.logBytes,
    logBytesPerMinute: (60 * (after.logBytes - before.logBytes)) / elapsed,
    dataBytes: await sizeOf(data),
  };
}

async function cpuPercent(pid: number, seconds: number): Promise<number> {
  const before = { cpu: await cpuSeconds(pid), atMs: performance.now() };
  await sleep(seconds * 1000);
  return (((await cpuSeconds(pid)) - before.cpu) * 100_000) / (performance.now() - before.atMs);
}

async function scrape({ metricsOf, options }: Scene, id: string): Promise<string> {
  const signal = AbortSignal.timeout(options.limit * 1000);
  const answer = await fetch(`http://${metricsOf(id)}/metrics`, { signal });
  if (!answer.ok) throw new Error(`/metrics of ${id} answered ${answer.status}`);
  return answer.text();
}

/** The sum of the samples whose lines begin so. */
function total(metrics: string, beginning: string): number {
  const lines = metrics.split("\n").filter((line) => line.startsWith(beginning));
  return sum(lines.map((line) => Number(line.slice(line.lastIndexOf(" ")))));
}

const sum = (values: readonly number[]): number => values.reduce((all, each) => all + each, 0);
