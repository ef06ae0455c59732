/** The groups and stages of `.ci/long`, and their jobs. CONTRIBUTING.md describes them. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { batchesOf } from "../e2e/databases/batches.js";
import { SERVERS } from "../e2e/databases/servers.js";
import { LAB_DATABASES } from "../e2e/harness/lab/databases.js";
import { TEST_SOURCES, testFiles } from "../support/test-files.js";
import { LATEST } from "../upgrade/released.js";
import { coreJobs } from "./core.js";
import type { Job, Load } from "./job.js";

/** The stages of each group. */
export const GROUPS: Readonly<Record<string, readonly string[]>> = {
  always: ["core"],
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

export const ROTATING_GROUPS: readonly string[] = ["databases", "slow", "proofs"];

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
  ["e2e/restarts", "reboots"],
  ["e2e/application", "application"],
  ["e2e/manual-", "manual"],
  ["e2e/containers/compose", "compose"],
  ["e2e/containers/kubernetes", "kubernetes"],
  ["e2e/ordeals/", "ordeals"],
  ["e2e/", "clusters"],
  ["upgrade/", "upgrade"],
  ["sim/", "simulated"],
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
/** The simulator's batch. */
const SEEDS_PER_JOB = 20;
const FUZZ_SHARDS = 12;
/** The option of Node.js that gives fast-check the run's seed. The runner passes it on to the test file. */
const SEED_PROPERTIES = `--import=${new URL("./seed-properties.js", import.meta.url)}`;

/** Draws the rotation, and the seeds of a search: above those that people type, and small enough for `TEST_SEED`. */
export function seedOf(commit: string): number {
  return 1_000_000 + (Number.parseInt(commit.slice(0, 12), 16) % 900_000_000);
}

/** By a file below `test`: what it imports. Files below `test` are named in the same way, and packages by name. */
const imports = new Map<string, readonly string[]>();

function importsOf(file: string): readonly string[] {
  if (file.startsWith("..") || !file.endsWith(".ts")) return [];
  if (!imports.has(file)) {
    const lines = readFileSync(join(TEST_SOURCES, file), "utf8").matchAll(/^[i}].* from "(.*)";$/gm);
    const named = (path: string): string =>
      path.startsWith(".") ? join(dirname(file), path.replace(/js$/, "ts")) : path;
    imports.set(
      file,
      [...lines].map(([, path = ""]) => named(path)),
    );
  }
  return imports.get(file) ?? [];
}

/** Whether the file imports that module, directly or through other files of `test`. */
function reaches(file: string, module: string): boolean {
  const found = new Set([file]);
  for (const one of found) for (const imported of importsOf(one)) found.add(imported);
  return found.has(module);
}

function testJob(file: string, stage: string): Job {
  const tier = /\.(system|slow)\.ts$/.exec(file)?.[1];
  const wrapper = WRAPPERS[stage];
  const name = `test/${file}`;
  const hasProperties = reaches(file, "fast-check");
  return {
    name,
    stage,
    load: /^(sim|core)\//.test(file) ? "proof" : "timed",
    command: [
      ...(wrapper === undefined ? [] : [wrapper]),
      ...["node", ...(hasProperties ? [SEED_PROPERTIES] : [])],
      ...["dist/test/run.js", ...(tier === undefined ? [] : [`--${tier}`]), name],
    ],
    isTestFile: true,
    isSeeded: hasProperties || reaches(file, "support/rotation.ts"),
  };
}

/** A file that would take much of the budget is divided into several jobs. */
function partsOf(job: Job, seed: number): Job[] {
  if (job.name === "test/e2e/guided-databases.slow.ts")
    return Object.keys(LAB_DATABASES).map((name) => ({
      ...job,
      name: `${job.name}#${name}`,
      cases: [`the guided path leads ${name} to a failover`],
    }));
  if (job.name === "test/e2e/guided-exposure.slow.ts")
    return Object.keys(LAB_DATABASES).map((name) => ({
      ...job,
      name: `${job.name}#${name}`,
      cases: [`${name} is never opened to more clients, and replicates encrypted`],
    }));
  if (job.name === "test/e2e/restarts.slow.ts")
    return ["nginx", ...Object.keys(LAB_DATABASES)].map((name) => ({
      ...job,
      name: `${job.name}#${name}`,
      cases: [
        name === "nginx"
          ? "nginx and PHP-FPM are restarted, and the group moves only if they stay away"
          : `${name} is restarted in place`,
      ],
    }));
  const server = SERVERS.find(({ name }) => job.name === `test/e2e/databases/${name}.slow.ts`);
  if (server === undefined) return [job];
  return batchesOf(server, seed).map(({ cases, isRepeat, isRandom }) => ({
    ...job,
    name: `${job.name}#${cases[0]}`,
    cases,
    isRepeat,
    isSeeded: isRandom,
  }));
}

function testJobs(seed: number): Job[] {
  const stageOf = (file: string): string =>
    STAGE_BY_PATH.find(([start]) => file.startsWith(start))?.[1] ?? "components";
  return [
    ...testFiles(["slow"]).flatMap((file) => partsOf(testJob(file, stageOf(file)), seed)),
    // The gate has already played all that `TEST_SCALE` does not lengthen.
    ...testFiles(["test", "system"])
      .filter((file) => reaches(file, "support/scale.ts"))
      .map((file) => testJob(file, "properties")),
  ];
}

/** `name` starts with the stage. */
function program(name: string, load: Load, line: string): Job {
  const command = ["node", "dist/test/launch.js", ...line.split(" ")];
  const isSeeded = command.includes("--seed");
  return { name, stage: name.split("/")[0] ?? name, load, command, isTestFile: false, isSeeded };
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
      jobs.push({ name, stage: "sim", load: "proof", command, isTestFile: false, isSeeded: true });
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
    program("storage/crash", "timed", "prove storage:crash --rounds 60"),
    program("storage/exhaustive", "proof", "prove storage:exhaustive --bits one --jobs 1"),
    // Some readers wait for a socket or a process, which the lowest priority would make look like a hang.
    ...Array.from({ length: FUZZ_SHARDS }, (_, at) => program(`fuzz/${at + 1}`, "timed", fuzz(at + 1))),
  ];
}

function benchmarkJobs(): Job[] {
  return Object.entries({
    "start/times": "start",
    "cost/witness": `cost --against ${LATEST.version} --turns 2`,
    "failover/times": "failover",
    "failover/loss": "failover --only loss,estimate --minutes 10",
    "failover/guided": "guided",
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
  const jobs = [...testJobs(seed), ...proofJobs(seed), ...benchmarkJobs()];
  const stages = Object.values(GROUPS).flat();
  return [...coreJobs(jobs), ...jobs].sort(
    (one, other) => stages.indexOf(one.stage) - stages.indexOf(other.stage),
  );
}
