/** What many groups cost while nothing happens: the witnesses at rest, and the answers to people and to machines. */
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { command } from "../../e2e/command.js";
import { SITES, WITNESSES } from "../../e2e/document.js";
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
  readonly statusJson: Answer;
  readonly metrics: Answer;
}

/** For the work of the start to end. Unit: ms. */
const SETTLE_MS = 3000;
const LATE = "pointsman_event_loop_delay_seconds";

export async function measureRest(scene: Scene, seconds: number): Promise<Rest> {
  await sleep(SETTLE_MS);
  const own = [process.pid, ...SITES.map((site) => scene.services[site].pid)];
  const [witnesses, shares] = await Promise.all([
    Promise.all(WITNESSES.map((id) => watchWitness(scene, id, seconds))),
    Promise.all(own.map((pid) => cpuPercent(pid, seconds))),
  ]);
  const status = async (...words: string[]): Promise<string> => {
    const address = scene.cluster.place(scene.progress.leader ?? "w-c").admin;
    const ended = await command(["status", ...words, "--address", address], { script: scene.script });
    if (ended.stdout === "") throw new Error(`status ended with ${ended.exit}: ${ended.stderr}`);
    return ended.stdout;
  };
  return {
    witnesses,
    benchCpuPercent: sum(shares),
    status: await timed(() => status()),
    statusJson: await timed(() => status("--json")),
    metrics: await timed(() => scrape(scene, "w-c")),
  };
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
  const bounds = [...after.metrics.matchAll(new RegExp(`^${LATE}_bucket\\{le="([\\d.]+)"`, "gm"))];
  const p99 = bounds.find(([bucket]) => growth(bucket) >= 0.99 * turns)?.[1];
  return {
    ...cost,
    probesPerSecond: growth("pointsman_probe_results_total") / elapsed,
    lateMeanMs: (1000 * growth(`${LATE}_sum`)) / turns,
    lateP99Ms: 1000 * Number(p99 ?? Number.POSITIVE_INFINITY),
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
