/** The groups and stages of `.ci/long`, and their jobs. CONTRIBUTING.md describes them. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { TEST_SOURCES, testFiles } from "../support/test-files.js";
import { LATEST } from "../upgrade/released.js";
import type { Job, Load } from "./job.js";

/** In the order in which they start. Short jobs come last, so that both cores stay busy to the end. */
export const GROUPS: Readonly<Record<string, readonly string[]>> = {
  databases: ["postgresql", "patroni", "mysql", "mariadb", "redis", "valkey", "drivers"],
  slow: [
    "first",
    "add",
    "reboots",
    "application",
    "manual",
    "compose",
    "kubernetes",
    "upgrade",
    "ordeals",
    "clusters",
    "components",
  ],
  proofs: ["sim", "mutants", "simulated", "explore", "storage", "fuzz", "properties"],
  benchmarks: ["start", "cost", "failover", "peers", "harm", "scale", "changes"],
};

export const DEFAULT_GROUPS: readonly string[] = ["databases", "slow", "proofs"];

/** The stage of a `.slow` file, by the start of its path. The first match counts. */
const STAGE_BY_PATH: readonly (readonly [start: string, stage: string])[] = [
  ["e2e/databases/postgresql", "postgresql"],
  ["e2e/databases/patroni", "patroni"],
  ["e2e/databases/mysql", "mysql"],
  ["e2e/databases/mariadb", "mariadb"],
  ["e2e/databases/redis", "redis"],
  ["e2e/databases/valkey", "valkey"],
  ["kinds/databases/", "drivers"],
  ["e2e/first-cluster", "first"],
  ["e2e/add-leave", "add"],
  ["e2e/guided-application", "add"],
  ["e2e/patch-night", "reboots"],
  ["e2e/application", "application"],
  ["e2e/manual-", "manual"],
  ["e2e/containers/compose", "compose"],
  ["e2e/containers/kubernetes", "kubernetes"],
  ["e2e/ordeals/", "ordeals"],
  ["e2e/", "clusters"],
  ["upgrade/", "upgrade"],
  ["sim/", "simulated"],
];

/** One such cluster keeps both cores busy, so it would lose its leases or its leader beside another. */
const LARGE_CLUSTERS: readonly string[] = [
  "e2e/databases/patroni-members.slow.ts",
  "e2e/dashboard/many-groups.slow.ts",
  "e2e/members.slow.ts",
  "e2e/ordeals/scale.slow.ts",
  "e2e/postgresql-guide.slow.ts",
  "e2e/services.slow.ts",
];

/** What must surround the tests of a stage. */
const WRAPPERS: Readonly<Record<string, string>> = {
  compose: ".ci/containers/with-podman",
  kubernetes: ".ci/containers/with-image",
};

/** Each mode of the simulator: its options, and its number of seeds. */
const SIM_MODES: readonly (readonly [mode: string, options: readonly string[], seeds: number])[] = [
  ["twice", ["--twice"], 20],
  ["plain", [], 300],
  ["year", ["--year"], 200],
  ["data", ["--data"], 100],
  ["hostile", ["--hostile"], 40],
];
/** An interrupted run loses at most this many seeds. A multiple of the simulator's batch. */
const SEEDS_PER_JOB = 100;
const FUZZ_SHARDS = 4;

/** Above the seeds that people type and tests store, and small enough for `TEST_SEED`. */
export function seedOf(commit: string): number {
  return 1_000_000 + (Number.parseInt(commit.slice(0, 12), 16) % 900_000_000);
}

function testJob(file: string, stage: string): Job {
  const tier = /\.(system|slow)\.ts$/.exec(file)?.[1];
  const wrapper = WRAPPERS[stage];
  const name = `test/${file}`;
  const isCluster = /^(e2e|upgrade|fuzz)\//.test(file) && tier !== undefined;
  const clusterLoad = LARGE_CLUSTERS.includes(file) ? "large cluster" : "cluster";
  return {
    name,
    stage,
    load: /^(sim|core)\//.test(file) ? "proof" : isCluster ? clusterLoad : "component",
    command: [
      ...(wrapper === undefined ? [] : [wrapper]),
      ...["node", "dist/test/run.js", ...(tier === undefined ? [] : [`--${tier}`]), name],
    ],
    isTestFile: true,
  };
}

/** Whether `TEST_SCALE` lengthens the file. The gate has already played all of the others. */
function isScaled(file: string, seen: Set<string> = new Set()): boolean {
  if (file === "support/scale.ts") return true;
  if (file.startsWith("..") || seen.has(file)) return false;
  seen.add(file);
  const imports = readFileSync(join(TEST_SOURCES, file), "utf8").matchAll(/^[i}].* from "(\..*)\.js";$/gm);
  return [...imports].some(([, path]) => isScaled(join(dirname(file), `${path}.ts`), seen));
}

function testJobs(): Job[] {
  const stageOf = (file: string): string =>
    STAGE_BY_PATH.find(([start]) => file.startsWith(start))?.[1] ?? "components";
  return [
    ...testFiles(["slow"]).map((file) => testJob(file, stageOf(file))),
    ...testFiles(["test", "system"])
      .filter((file) => isScaled(file))
      .map((file) => testJob(file, "properties")),
  ];
}

/** `name` starts with the stage. */
function program(name: string, load: Load, line: string): Job {
  const command = ["node", "dist/test/launch.js", ...line.split(" ")];
  return { name, stage: name.split("/")[0] ?? name, load, command, isTestFile: false };
}

/** No two jobs share a seed. */
function simJobs(seed: number): Job[] {
  const jobs: Job[] = [];
  let first = seed;
  for (const [mode, options, seeds] of SIM_MODES) {
    for (let done = 0; done < seeds; done += SEEDS_PER_JOB) {
      const count = Math.min(SEEDS_PER_JOB, seeds - done);
      const range = ["--seeds", `${count}`, "--first", `${first}`, "--workers", "1"];
      const command = ["node", "dist/sim/main.js", ...options, ...range];
      const name = `sim/${mode}-${done / SEEDS_PER_JOB + 1}`;
      jobs.push({ name, stage: "sim", load: "proof", command, isTestFile: false });
      first += count;
    }
  }
  return jobs;
}

function proofJobs(seed: number): Job[] {
  const fuzz = (shard: number): string =>
    `prove fuzz --runs 100000 --minutes 0 --seed ${seed} --workers 1 --shard ${shard}/${FUZZ_SHARDS}`;
  return [
    ...simJobs(seed),
    program("mutants/sample", "proof", "prove mutants --sample --workers 1"),
    program("explore/scenarios", "proof", "prove scenarios test/scenario"),
    program("explore/histories", "proof", `prove explore --seconds 60 --seed ${seed}`),
    program("storage/crash", "component", "prove storage:crash --rounds 60"),
    program("storage/exhaustive", "proof", "prove storage:exhaustive --bits one --jobs 1"),
    // Some readers wait for a socket or a process, which the lowest priority would make look like a hang.
    ...Array.from({ length: FUZZ_SHARDS }, (_, at) => program(`fuzz/${at + 1}`, "cluster", fuzz(at + 1))),
  ];
}

function benchmarkJobs(): Job[] {
  return Object.entries({
    "start/times": "start",
    "cost/witness": `cost --against ${LATEST.version} --turns 2`,
    "failover/times": "failover",
    "failover/loss": "failover --only loss,estimate --minutes 10",
    "peers/patroni": "postgresql",
    "harm/events": "harm",
    "scale/groups": "scale 300",
    "scale/viewers": "scale 300 --viewers 20 --phases rest,refused --leader alive",
    "scale/agents": "scale 100 --agents --minutes 10",
    "changes/documents": "changes",
  }).map(([name, line]) => program(name, "benchmark", `bench ${line}`));
}

/** Every job, in the order of `GROUPS`. */
export function allJobs(seed: number): Job[] {
  const jobs = [...testJobs(), ...proofJobs(seed), ...benchmarkJobs()];
  const stages = Object.values(GROUPS).flat();
  return jobs.sort((one, other) => stages.indexOf(one.stage) - stages.indexOf(other.stage));
}
