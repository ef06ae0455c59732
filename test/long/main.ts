/**
 * .ci/long [OPTION...] [NAME...]: the tests that take too long for every change, on the last commit.
 *
 * It remembers each verdict, and plays only what has none, so the same command continues an interrupted run.
 * A NAME is a group, a stage, part of a test file's path, or an outermost case that has failed (CASE or FILE::CASE).
 * The default is every group but `benchmarks`.
 *
 *   --status        show the verdicts and times so far, and play nothing
 *   --repeat        play the names again; without names, what has failed. The result is marked as a repeat
 *   --after COMMIT  after a fix: continue that commit's run, with its seeds and verdicts, and play its failures again
 *   --all           also play the cases that take turns. This is a run of its own
 *
 * Exit code 0: everything named has passed. 1: something failed or has not been played. 2: wrong usage.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { readArguments } from "../../sim/command-line.js";
import { THIS } from "../upgrade/packages.js";
import { failures, merge, outstanding, select } from "./choose.js";
import type { Order } from "./job.js";
import { play } from "./play.js";
import { hasFailed, RunRecord, standingOf } from "./record.js";
import { schedule } from "./schedule.js";
import { allJobs, DEFAULT_GROUPS, GROUPS, seedOf } from "./stages.js";
import { byHand, duration, short, summary } from "./summary.js";

/** How much of the end of a failed job's log is printed at once. */
const TAIL_LINES = 30;

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

const { values, positionals: names } = readArguments(import.meta.url, {
  status: { type: "boolean", default: false },
  repeat: { type: "boolean", default: false },
  after: { type: "string" },
  all: { type: "boolean", default: false },
});
const runs = join(process.env["LONG_DIR"] ?? refuse("start this program with .ci/long"), "runs");
const git = (...words: string[]): string =>
  spawnSync("git", words, { cwd: process.env["LONG_FROM"] ?? THIS, encoding: "utf8" }).stdout.trim();
const commit = execFileSync("git", ["rev-parse", "HEAD"], { cwd: THIS, encoding: "utf8" }).trim();
/** This commit and its ancestors, the newest first. */
const history = git("rev-list", commit).split("\n");
const runOf = (hash: string): string => (values.all ? `${hash}-all` : hash);

function resolve(name: string): string {
  const hash = git("rev-parse", "--verify", "--quiet", "--end-of-options", `${name}^{commit}`);
  if (!history.includes(hash)) refuse(`--after is "${name}", but must name this commit or an ancestor`);
  if (!existsSync(join(runs, runOf(hash))))
    refuse(`--after is "${name}", but ${runs} has no run of that commit`);
  return hash;
}

const continued = values.after === undefined ? commit : resolve(values.after);
const record = new RunRecord(runs, runOf(continued), (hash) => history.includes(hash));
const lastRun = history.find((hash) => existsSync(join(runs, runOf(hash))));
if (record.attempts.length === 0 && lastRun !== undefined && lastRun !== continued) {
  const hint = `this commit has no run yet; to continue the last one, add --after ${short(lastRun)}`;
  if (values.repeat) refuse(`nothing to repeat: ${hint}`);
  console.log(hint);
}
const seed = seedOf(record.firstCommit);
const variables = { CI: "true", TEST_SCALE: "1", TEST_SEED: `${seed}`, ...(values.all && { TEST_ALL: "1" }) };
const jobs = allJobs(seed);

function selected(name: string): Order[] {
  const orders = select(name, jobs, record.attempts);
  if (orders.length > 0) return orders;
  const groups = Object.entries(GROUPS).map(([group, stages]) => `  ${group}: ${stages.join(" ")}`);
  refuse(
    [`"${name}" is no group, stage, test file or failed case. The groups and their stages:`, ...groups].join(
      "\n",
    ),
  );
}

const named = merge((names.length > 0 ? names : DEFAULT_GROUPS).flatMap(selected), jobs);
const scope = named.map(({ job }) => job);

// .ci/long asks this before it installs and builds, so that wrong usage is refused at once.
if (process.env["LONG_ONLY_CHECK"] === "1") process.exit(0);
const problem =
  values.status || continued === commit ? null : RunRecord.link(runs, runOf(commit), runOf(continued));
if (problem !== null) refuse(`--after ${values.after}: ${problem}`);

function chosen(): Order[] {
  if (values.status) return [];
  if (!values.repeat) return outstanding(scope, record.attempts, commit);
  return names.length > 0 ? named : failures(scope, record.attempts);
}

const interruption = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => interruption.abort());
// Whoever read the output has gone.
process.stdout.on("error", () => interruption.abort());
// Settings of the caller's would change what the record claims to have played.
for (const name of ["TEST_ALL", "RAFT_SEED", "POINTSMAN_DEB", "POINTSMAN_OLD_DEB"]) delete process.env[name];

const orders = chosen();
let done = 0;

async function playAndRecord(order: Order): Promise<void> {
  const { job, cases } = order;
  const startMs = Date.now();
  const log = record.logOf(job.name, startMs);
  const result = await play(order, log, { root: THIS, variables, signal: interruption.signal });
  if (result === null) return;
  const endMs = Date.now();
  record.add({ job: job.name, commit, cases, ...result, startMs, endMs, log });
  const verdict = hasFailed(result) ? "FAIL" : "ok  ";
  const what = job.isTestFile ? job.name : `${job.name}: ${byHand(order, variables)}`;
  console.log(`${++done}/${orders.length} ${verdict} ${duration(endMs - startMs).padStart(7)}  ${what}`);
  if (hasFailed(result) || job.load === "benchmark") {
    const tail = readFileSync(log, "utf8").trimEnd().split("\n").slice(-TAIL_LINES);
    console.log([...tail, `(from ${log})`].map((line) => `    ${line}`).join("\n"));
  }
}

console.log(`run of ${short(record.firstCommit)}, seed ${seed}, kept in ${record.folder}`);
if (!values.status) console.log(`${orders.length} of ${scope.length} jobs to play on ${short(commit)}`);
await schedule(orders, playAndRecord, interruption.signal);
console.log(`\n${summary(scope, record.attempts, variables)}`);
if (interruption.signal.aborted)
  console.log("\nInterrupted. The same command continues, unless it has --repeat.");
const verdicts = scope.map(({ name }) => standingOf(name, record.attempts).verdict);
const isOpen = interruption.signal.aborted || verdicts.includes("failed") || verdicts.includes("waiting");
process.exitCode = isOpen ? 1 : 0;
