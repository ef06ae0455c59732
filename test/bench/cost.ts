/**
 * `npm run bench -- cost`: processor time and memory of the witnesses, at rest and for each write, on a machine that
 * does other things too. `--against DIR` compares with another checkout that is built: so a change is judged.
 *
 *   --against DIR  the other checkout, or a release such as 0.5.0
 *   --tls          the witnesses of this checkout require TLS
 *   --turns N      of each checkout (default 4)
 *   --idle N       seconds at rest in each turn (default 60)
 *   --writes N     with 64 clients, after as many to warm up (default 40000); an eighth with one client
 *
 * A turn is a new cluster of three witnesses for each checkout, real processes with their data in memory. They rest
 * side by side, so that whatever else the machine does hits both alike, and are written to one after the other. The
 * median of the ratios is the result, the lowest and the highest say how far it can be trusted. The services and the
 * client are processes of their own and not counted. The last line is one JSON object.
 */
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { readOptions } from "../../sim/command-line.js";
import { type Cluster, type ClusterOptions, withCluster } from "../e2e/harness/cluster.js";
import { WITNESSES } from "../e2e/harness/document.js";
import { builtIn, LOOPBACK } from "../e2e/harness/machine.js";
import { UNIT_ENVIRONMENT } from "../e2e/harness/unit-environment.js";
import { median } from "../support/median.js";
import { cpuSeconds, memoryMb } from "./load.js";
import { checkout } from "./options.js";
import { connectTo, exerciseSend, type Send, write } from "./send.js";

/** A witness settles for so long before it is watched: until V8 has compiled what runs at rest. Unit: s. */
const SETTLE_S = 180;
/** The lead may move on a busy machine, and what is refused costs something else. */
const ATTEMPTS = 5;

const values = readOptions(import.meta.url, {
  against: { type: "string" },
  tls: { type: "boolean", default: false },
  turns: { type: "string", default: "4" },
  idle: { type: "string", default: "60" },
  writes: { type: "string", default: "40000" },
});
const [turns, idle, writes] = [Number(values.turns), Number(values.idle), Number(values.writes)];
if (![writes, turns].every((value) => Number.isInteger(value) && value >= 1) || !(idle > 0)) {
  console.error("--writes and --turns take whole numbers from 1, --idle takes seconds");
  process.exit(2);
}
const other = values.against === undefined ? null : checkout(values.against);

/** What one turn cost, the three witnesses together. */
interface Cost {
  /** At rest. Unit: per cent of one processor. */
  readonly restCpuPercent: number;
  /** Resident at the end of the rest, and at the highest. Unit: MB (2^20). */
  readonly restMb: number;
  readonly peakMb: number;
  /** For each write, without what they cost at rest. Unit: µs. */
  readonly writeCpuMicros64: number;
  readonly writeCpuMicros1: number;
}

/** A turn of the checkouts side by side; null is this one. */
async function turn(roots: readonly (string | null)[], clusters: readonly Cluster[] = []): Promise<Cost[]> {
  const [root, ...others] = roots;
  if (root === undefined) return measure(clusters);
  const data = await mkdtemp(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "pointsman-cost-"));
  const machine = builtIn(LOOPBACK, () => root);
  const options: ClusterOptions = {
    machines: { "w-a": machine, "w-b": machine, "w-c": machine },
    serviceMachines: { a: LOOPBACK, b: LOOPBACK },
    dataOf: Object.fromEntries(WITNESSES.map((id) => [id, join(data, id)])),
    embeddedDns: true,
    tls: values.tls && root === null,
    // As the systemd unit and the image have it.
    environment: UNIT_ENVIRONMENT,
    extra: { timings: { profile: "wan" }, probes: { interval: "1s" } },
  };
  try {
    return await withCluster(options, (cluster) => turn(others, [...clusters, cluster]));
  } finally {
    await rm(data, { recursive: true, force: true });
  }
}

async function sumOf(cluster: Cluster, of: (pid: number) => Promise<number>): Promise<number> {
  return (await Promise.all(WITNESSES.map((id) => of(cluster.pid(id))))).reduce((sum, each) => sum + each, 0);
}

async function measure(clusters: readonly Cluster[]): Promise<Cost[]> {
  for (const cluster of clusters) await cluster.calm(await cluster.leader());
  await sleep(SETTLE_S * 1000);
  const rests = await Promise.all(clusters.map(restOf));
  const costs: Cost[] = [];
  for (const [i, rest] of rests.entries())
    costs.push({ ...rest, ...(await writesOf(clusters[i] as Cluster, rest.restCpuPercent / 100)) });
  return costs;
}

async function restOf(cluster: Cluster): Promise<Pick<Cost, "restCpuPercent" | "restMb">> {
  const before = { cpu: await sumOf(cluster, cpuSeconds), atMs: performance.now() };
  await sleep(idle * 1000);
  const spent = (await sumOf(cluster, cpuSeconds)) - before.cpu;
  const restCpuPercent = (spent * 100_000) / (performance.now() - before.atMs);
  return { restCpuPercent, restMb: await sumOf(cluster, (pid) => memoryMb(pid, "VmRSS")) };
}

/** `rest`: what the witnesses cost anyway. Unit: seconds of processor a second. */
async function writesOf(cluster: Cluster, rest: number): Promise<Omit<Cost, "restCpuPercent" | "restMb">> {
  const costOf = async (clients: number, count: number): Promise<number> => {
    let refusal: string | null = null;
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const { admin } = cluster.place(await cluster.leader());
      const session = connectTo(admin, cluster.identityFile);
      const send = exerciseSend(session);
      const listen: Send = (client, value, done) =>
        send(client, value, (why) => {
          refusal = why ?? refusal;
          done(why);
        });
      await write(send, clients, count);
      const start = { cpu: await sumOf(cluster, cpuSeconds), atMs: performance.now() };
      const { length } = await write(listen, clients, count);
      const seconds = (performance.now() - start.atMs) / 1000;
      const spent = (await sumOf(cluster, cpuSeconds)) - start.cpu - rest * seconds;
      session.destroy();
      if (length === count) return (spent * 1e6) / count;
      console.error(`${count - length} of ${count} writes were refused (${refusal}): once more`);
    }
    throw new Error(`writes are refused again and again: ${refusal}`);
  };
  const writeCpuMicros64 = await costOf(64, writes);
  const writeCpuMicros1 = await costOf(1, Math.ceil(writes / 8));
  const peakMb = await sumOf(cluster, (pid) => memoryMb(pid, "VmHWM"));
  return { peakMb, writeCpuMicros64, writeCpuMicros1 };
}

const round = (value: number): number => Math.round(value * 1000) / 1000;

function say(number: number, costs: object): void {
  const text = JSON.stringify(costs, (_, value: unknown) =>
    typeof value === "number" ? round(value) : value,
  );
  console.error(`turn ${number} of ${turns}: ${text}`);
}

const ours: Cost[] = [];
const others: Cost[] = [];
for (let number = 1; number <= turns; number++) {
  const roots = other === null ? [null] : number % 2 === 1 ? [null, other] : [other, null];
  const costs = await turn(roots);
  for (const [i, cost] of costs.entries()) (roots[i] === null ? ours : others).push(cost);
  say(number, { ours: ours.at(-1), other: others.at(-1) });
}

const figures = (Object.keys(ours[0] ?? {}) as (keyof Cost)[]).map((field) => {
  const medianOf = (costs: readonly Cost[]): number => round(median(costs.map((cost) => cost[field])));
  if (other === null) return [field, medianOf(ours)];
  const ratios = ours.map((cost, i) => cost[field] / (others[i]?.[field] ?? Number.NaN));
  const spread = [round(Math.min(...ratios)), round(Math.max(...ratios))];
  return [field, { ours: medianOf(ours), other: medianOf(others), ratio: round(median(ratios)), spread }];
});
console.log(
  JSON.stringify({ against: other, tls: values.tls, turns, idle, writes, ...Object.fromEntries(figures) }),
);
