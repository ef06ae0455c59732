/**
 * npm run prove -- fuzz [--minutes M] [--runs N] [--seed S] [--only WORD]: tries every reader of outside input with
 * damaged input, each in a process of its own.
 *
 *   --minutes M  the time for all of them, shared (default 1)
 *   --runs N     each reader gets at least so many inputs; one that needs a socket, a disk or a process, fewer
 *   --seed S     of the first inputs; default: the time
 *   --only WORD  readers whose name has the word
 *   --shard i/n  the i-th of n parts of the readers
 *   --workers N  readers at once (default 2)
 *
 * A line for each reader, and at the end one line of JSON. Exit code 1: something was found.
 */
import { readOptions } from "../../sim/command-line.js";
import { allReaders } from "./catalogue.js";
import { type Subject, tryReader } from "./trial.js";

const options = readOptions(import.meta.url, {
  minutes: { type: "string", default: "1" },
  runs: { type: "string", default: "1000" },
  seed: { type: "string", default: String(Math.floor(Date.now() / 1000)) },
  only: { type: "string", default: "" },
  shard: { type: "string", default: "1/1" },
  workers: { type: "string", default: "2" },
});
const [minutes, runs, seed] = [options.minutes, options.runs, options.seed].map(Number) as [
  number,
  number,
  number,
];
if (!(minutes >= 0) || !Number.isSafeInteger(runs) || !Number.isSafeInteger(seed)) {
  console.error("--minutes, --runs and --seed take numbers; --help tells more");
  process.exit(2);
}
const [part = 0, parts = 0] = options.shard.split("/").map(Number);
const workers = Number(options.workers);
if (!(part >= 1 && part <= parts && workers >= 1)) {
  console.error("--shard must look like 2/5, and --workers must be at least 1");
  process.exit(2);
}
const subjects = (await allReaders())
  .filter(({ reader }) => reader.name.includes(options.only))
  .filter((_, at) => at % parts === part - 1);
if (subjects.length === 0) {
  console.error(`no reader has "${options.only}" in its name`);
  process.exit(2);
}

const endAt = performance.now() + minutes * 60_000;
const waiting = [...subjects];
const counts: number[] = [];
let failed = 0;

async function work(): Promise<void> {
  for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) await tryOne(next);
}

async function tryOne(subject: Subject): Promise<void> {
  const { name, weight } = subject.reader;
  // What one reader leaves is for those after it.
  const ms = Math.max(0, ((endAt - performance.now()) * workers) / (waiting.length + workers));
  const order = { seed, runs: Math.ceil(runs / weight), ms };
  const { inputs, findings, seconds } = await tryReader(subject, order);
  counts.push(inputs);
  if (findings.length > 0) failed++;
  console.log(
    `${findings.length === 0 ? "ok  " : "FAIL"} ${seconds.toFixed(1).padStart(6)} s ${String(inputs).padStart(9)}  ${name}`,
  );
  for (const { what, input, seed: from, path } of findings)
    console.log(`     ${what}\n     input: ${input}\n     seed ${from}, path ${path}`);
}

await Promise.all(Array.from({ length: workers }, work));
const inputs = counts.reduce((sum, count) => sum + count, 0);
console.log(JSON.stringify({ readers: counts.length, inputs, failed, least: Math.min(...counts), seed }));
process.exit(failed === 0 ? 0 : 1);
