/**
 * `npm run bench -- raft`: what one replicated write costs, beside etcd on the same machine in the same run.
 *
 *   --rounds N    of each system at each number of clients, alternating (default 5)
 *   --seconds N   of each round (default 4)
 *   --warm N      rounds before those that count, also of each system (default 5: V8 takes some 20 s of load to
 *                 compile all that a witness runs, and a witness runs for months)
 *   --settle N    seconds that both systems are left alone after their start (default 90, for the same reason)
 *   --idle N      seconds after that during which they are left alone and watched (default 60)
 *   --bytes N     size of a value (default 100)
 *   --clients N,N numbers of clients, in that order (default 64,1: the many warm the code for the one)
 *   --tls         the witnesses require TLS
 *   --ours        without etcd: for profiling (cost.ts shows whether a change costs something)
 *
 * Three witnesses (profile `wan`, two sites of three services that they probe) and three members of Debian's
 * etcd-server run as processes on loopback, with their data below the temporary directory; client processes
 * drive the leader of each (client.ts). Ours is the call Exercise: every answer has been through the
 * Raft log, synced on a majority, and applied. POINTSMAN_BENCH_PROFILE names a directory for CPU profiles of
 * the witnesses, POINTSMAN_BENCH_NODE options of node for them. The last line is one JSON object; of each figure it
 * gives the median of the rounds.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { readOptions } from "../../sim/command-line.js";
import { Cluster } from "../e2e/harness/cluster.js";
import { WITNESSES } from "../e2e/harness/document.js";
import { LOOPBACK, type Machine } from "../e2e/harness/machine.js";
import { UNIT_ENVIRONMENT } from "../e2e/harness/unit-environment.js";
import { median } from "../support/median.js";
import { Etcd, etcdVersion, missingEtcd } from "./etcd.js";
import { Clients, cpuSeconds, memoryMb, percentile } from "./load.js";

const values = readOptions(import.meta.url, {
  rounds: { type: "string", default: "5" },
  seconds: { type: "string", default: "4" },
  warm: { type: "string", default: "5" },
  settle: { type: "string", default: "90" },
  idle: { type: "string", default: "60" },
  bytes: { type: "string", default: "100" },
  clients: { type: "string", default: "64,1" },
  tls: { type: "boolean", default: false },
  ours: { type: "boolean", default: false },
});
const [rounds, seconds, warm, settle, idle, bytes] = [
  Number(values.rounds),
  Number(values.seconds),
  Number(values.warm),
  Number(values.settle),
  Number(values.idle),
  Number(values.bytes),
];
const clientCounts = values.clients.split(",").map(Number);
if (![rounds, seconds, warm, settle, idle, bytes, ...clientCounts].every((value) => value >= 0)) {
  console.error("--rounds, --seconds, --warm, --settle, --idle, --bytes and --clients take numbers");
  process.exit(2);
}
const withEtcd = !values.ours;
const missing = withEtcd ? missingEtcd() : null;
if (missing !== null) {
  console.error(`cannot measure here: ${missing}`);
  process.exit(2);
}

/** In how many processes the clients live at most. */
const PROCESSES = 2;

/** One system under load. */
interface Subject {
  readonly name: "ours" | "etcd";
  readonly identityFile?: string;
  /** By member. */
  readonly pids: Readonly<Record<string, number>>;
  leader: string;
  clients: Clients;
  /** The leading member and its address now: leadership may move, for instance to a witness that is preferred. */
  readonly find: () => Promise<{ readonly name: string; readonly address: string }>;
}

type Idler = Omit<Subject, "clients">;

/** One round: latencies in ms, CPU of all members together and of the clients in µs for each operation. */
interface Round {
  readonly opsPerSecond: number;
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly cpuMicros: number;
  readonly leaderCpuMicros: number;
  readonly clientCpuMicros: number;
}

function say(line: string): void {
  console.error(`${new Date().toISOString().slice(11, 19)}  ${line}`);
}

const round2 = (value: number): number => Math.round(value * 100) / 100;

async function cpuOf(pids: Subject["pids"]): Promise<Record<string, number>> {
  const pairs = Object.entries(pids).map(async ([name, pid]) => [name, await cpuSeconds(pid)] as const);
  return Object.fromEntries(await Promise.all(pairs));
}

/** Makes the clients talk to the member that leads now. */
async function follow(subject: Subject): Promise<void> {
  const { name, address } = await subject.find();
  if (name === subject.leader) return;
  say(`  ${subject.name}: ${name} leads now`);
  await subject.clients.end();
  subject.leader = name;
  subject.clients = await Clients.start(PROCESSES, address, subject.name, subject.identityFile);
}

async function measure(subject: Subject, clients: number): Promise<Round> {
  await follow(subject);
  const before = await cpuOf(subject.pids);
  const results = await subject.clients.run({ clients, seconds, bytes });
  const after = await cpuOf(subject.pids);
  const refusal = results.find((result) => result.refusal !== null);
  if (refusal !== undefined) say(`  ${subject.name} refused ${refusal.refused}: ${refusal.refusal}`);
  const micros = Float64Array.from(results.flatMap((result) => [...result.micros])).sort();
  const tookSeconds = Math.max(...results.map((result) => result.seconds));
  const spent = (name: string): number => (after[name] ?? 0) - (before[name] ?? 0);
  const each = (cpu: number): number => Math.round((cpu * 1e6) / Math.max(1, micros.length));
  const measured: Round = {
    opsPerSecond: Math.round(micros.length / tookSeconds),
    p50: round2(percentile(micros, 0.5) / 1000),
    p90: round2(percentile(micros, 0.9) / 1000),
    p99: round2(percentile(micros, 0.99) / 1000),
    cpuMicros: each(Object.keys(subject.pids).reduce((sum, name) => sum + spent(name), 0)),
    leaderCpuMicros: each(spent(subject.leader)),
    clientCpuMicros: each(results.reduce((sum, { cpuSeconds: cpu }) => sum + cpu, 0)),
  };
  say(`  ${subject.name.padEnd(4)} ${clients} client(s): ${JSON.stringify(measured)}`);
  return measured;
}

function medians(all: readonly Round[]): Round {
  const of = (field: keyof Round): number => round2(median(all.map((one) => one[field])));
  return {
    opsPerSecond: of("opsPerSecond"),
    p50: of("p50"),
    p90: of("p90"),
    p99: of("p99"),
    cpuMicros: of("cpuMicros"),
    leaderCpuMicros: of("leaderCpuMicros"),
    clientCpuMicros: of("clientCpuMicros"),
  };
}

/** Leaves the members alone; per cent of a core and MB of each. */
async function rest(subjects: readonly Idler[]): Promise<Record<string, object>> {
  const before = await Promise.all(subjects.map(({ pids }) => cpuOf(pids)));
  await sleep(idle * 1000);
  const seen = subjects.map(async ({ name, pids, leader }, i) => {
    const after = await cpuOf(pids);
    const members = Object.entries(pids).map(async ([id, pid]) => {
      const cpuPercent = round2((((after[id] ?? 0) - (before[i]?.[id] ?? 0)) / Math.max(1, idle)) * 100);
      return [id, { leads: id === leader, cpuPercent, rssMb: await memoryMb(pid, "VmRSS") }] as const;
    });
    return [name, Object.fromEntries(await Promise.all(members))] as const;
  });
  return Object.fromEntries(await Promise.all(seen));
}

async function peaks(subjects: readonly Subject[]): Promise<Record<string, object>> {
  const seen = subjects.map(async ({ name, pids }) => {
    const members = Object.entries(pids).map(
      async ([id, pid]) => [id, await memoryMb(pid, "VmHWM")] as const,
    );
    return [name, Object.fromEntries(await Promise.all(members))] as const;
  });
  return Object.fromEntries(await Promise.all(seen));
}

/** Ours divided by etcd's, for each number of clients. */
function ratios(results: Readonly<Record<string, Readonly<Record<string, Round>>>>): object {
  return Object.fromEntries(
    Object.entries(results).flatMap(([clients, { ours, etcd }]) =>
      ours === undefined || etcd === undefined
        ? []
        : [
            [
              clients,
              {
                throughput: round2(ours.opsPerSecond / etcd.opsPerSecond),
                p50: round2(ours.p50 / etcd.p50),
                p99: round2(ours.p99 / etcd.p99),
                cpu: round2(ours.cpuMicros / etcd.cpuMicros),
              },
            ],
          ],
    ),
  );
}

const closers: (() => Promise<void>)[] = [];
const profile = process.env["POINTSMAN_BENCH_PROFILE"];

async function startWitnesses(): Promise<Idler & { readonly cluster: Cluster }> {
  const flags = (process.env["POINTSMAN_BENCH_NODE"] ?? "").split(" ").filter((flag) => flag !== "");
  if (profile !== undefined) flags.push("--cpu-prof", `--cpu-prof-dir=${profile}`);
  const machine: Machine = {
    ...LOOPBACK,
    spawn: (command, args, options) => LOOPBACK.spawn(command, [...flags, ...args], options),
  };
  const cluster = await Cluster.start({
    machines: { "w-a": machine, "w-b": machine, "w-c": machine },
    serviceMachines: { a: LOOPBACK, b: LOOPBACK },
    embeddedDns: true,
    tls: values.tls,
    // As the systemd unit and the image have it.
    environment: UNIT_ENVIRONMENT,
    extra: { timings: { profile: "wan" }, probes: { interval: "1s" } },
  });
  closers.push(() => cluster.destroy());
  const leader = await cluster.leader().catch(async (error: unknown) => {
    process.stderr.write(`${await cluster.tails()}\n`);
    throw error;
  });
  await cluster.calm(leader);
  return {
    name: "ours",
    identityFile: cluster.identityFile,
    pids: Object.fromEntries(WITNESSES.map((id) => [id, cluster.pid(id)])),
    leader,
    find: async () => {
      const name = await cluster.leader();
      return { name, address: cluster.place(name).admin };
    },
    cluster,
  };
}

async function startEtcd(): Promise<Idler> {
  const etcd = await Etcd.start();
  closers.push(() => etcd.destroy());
  const { name: leader } = await etcd.leader();
  return {
    name: "etcd",
    pids: etcd.pids,
    leader,
    find: () => etcd.leader(),
  };
}

async function main(): Promise<void> {
  const ours = await startWitnesses();
  const idlers: Idler[] = [ours];
  if (withEtcd) idlers.push(await startEtcd());
  say(`at rest for ${settle} s, and watched for ${idle} s`);
  await sleep(settle * 1000);
  const atRest = await rest(idlers);
  say(JSON.stringify(atRest));

  const subjects: Subject[] = [];
  for (const idler of idlers) {
    const { name, address } = await idler.find();
    const subject: Subject = {
      ...idler,
      leader: name,
      clients: await Clients.start(PROCESSES, address, idler.name, idler.identityFile),
    };
    closers.push(() => subject.clients.end());
    subjects.push(subject);
  }
  const results: Record<string, Record<string, Round>> = {};
  for (const clients of clientCounts) {
    say(`${clients} client(s), ${rounds} rounds of ${seconds} s after ${warm} to warm up`);
    const seen = new Map<string, Round[]>(subjects.map(({ name }) => [name, []]));
    for (let number = 0; number < warm + rounds; number++) {
      for (const subject of subjects) {
        const measured = await measure(subject, clients);
        if (number >= warm) seen.get(subject.name)?.push(measured);
      }
    }
    results[clients] = Object.fromEntries([...seen].map(([name, all]) => [name, medians(all)]));
  }
  const line = {
    bytes,
    rounds,
    seconds,
    etcd: withEtcd ? etcdVersion() : null,
    clients: results,
    ratios: ratios(results),
    peakMb: await peaks(subjects),
    idleSeconds: idle,
    atRest,
  };
  if (profile !== undefined) for (const id of WITNESSES) await ours.cluster.stop(id);
  console.log(JSON.stringify(line));
}

try {
  await main();
} finally {
  for (const close of closers.reverse()) await close();
}
