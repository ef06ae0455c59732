/**
 * .ci/long [OPTION...] [NAME...]: the tests that take too long for every change, on the last commit.
 *
 * By default it plays the core, and then other jobs, in an order drawn from the commit, until its budget is used.
 * It remembers each verdict, and plays only what has none, so the same command continues an interrupted run.
 * A NAME is a group, a stage, part of a job's name, or an outermost case that has failed (CASE or JOB::CASE).
 * What is named is played without a budget.
 *
 *   --status        show the verdicts and times so far, and play nothing
 *   --repeat        play the names again; without names, what has failed. The result is marked as a repeat
 *   --after COMMIT  after a fix: continue that commit's run, with its order and verdicts, and play its failures again
 *   --minutes N     another budget than 100 minutes
 *   --all           every distinct case once, at full size and without a budget. This is a run of its own
 *   --search        only what depends on a seed, with new seeds drawn from the commit. This is a run of its own
 *
 * Exit code 0: nothing failed, and the core, or all that was asked for, has passed. 1: otherwise. 2: wrong usage.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { readArguments } from "../../sim/command-line.js";
import { THIS } from "../upgrade/packages.js";
import { failures, merge, outstanding, select } from "./choose.js";
import { isInCore } from "./core.js";
import type { Job, Order } from "./job.js";
import { play } from "./play.js";
import { hasFailed, RunRecord, standingOf } from "./record.js";
import { rotation } from "./rotation.js";
import { schedule } from "./schedule.js";
import { allJobs, GROUPS, ROTATING_GROUPS, seedOf } from "./stages.js";
import { byHand, elapsedMs, short, summary, times } from "./summary.js";

/** Counted from the start of .ci/long. What still runs then is stopped, which takes under two minutes. */
const BUDGET_MINUTES = 100;
/** No rotating job starts after this share of the budget, so that few are cut short. */
const LAST_START = 0.92;
/** The seed of every verdict. Another one is a new search, so take only one with which `--search` has passed. */
const FIXED_SEED = 156_026_051;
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
  minutes: { type: "string" },
  all: { type: "boolean", default: false },
  search: { type: "boolean", default: false },
});
if (values.all && values.search) refuse("--all and --search are different runs: give one of them");
const mode = values.all ? "all" : values.search ? "search" : null;
const hasBudget = names.length === 0 && !values.all;
if (values.minutes !== undefined && !hasBudget)
  refuse("--minutes is of no use here: names and --all have no budget");
const budgetMs = Number(values.minutes ?? BUDGET_MINUTES) * 60_000;
if (!(budgetMs > 0 && budgetMs < 2 ** 31))
  refuse(`--minutes is "${values.minutes}", but must be a positive number, and less than three weeks`);
const beganMs = Number(process.env["LONG_BEGAN_MS"] ?? Date.now());
const runs = join(process.env["LONG_DIR"] ?? refuse("start this program with .ci/long"), "runs");
const git = (...words: string[]): string =>
  spawnSync("git", words, { cwd: process.env["LONG_FROM"] ?? THIS, encoding: "utf8" }).stdout.trim();
const commit = execFileSync("git", ["rev-parse", "HEAD"], { cwd: THIS, encoding: "utf8" }).trim();
/** This commit and its ancestors, the newest first. */
const history = git("rev-list", commit).split("\n");
const runOf = (hash: string): string => (mode === null ? hash : `${hash}-${mode}`);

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
const seed = values.search ? seedOf(record.firstCommit) : FIXED_SEED;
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

const whole = (job: Job): Order => ({ job, cases: [] });
const jobsOf = (words: readonly string[]): Job[] =>
  merge(words.flatMap(selected), jobs).map(({ job }) => job);

/** What must pass, and what takes turns after that. */
function planned(): { required: Order[]; rotating: Job[] } {
  if (names.length > 0) {
    const named = merge(names.flatMap(selected), jobs).filter(({ job }) => !values.search || job.isSeeded);
    if (named.length === 0) refuse(`--search: nothing in ${names.join(", ")} depends on a seed`);
    return { required: named, rotating: [] };
  }
  const others = jobsOf(ROTATING_GROUPS);
  if (values.all) return { required: others.filter((job) => !job.isRepeat).map(whole), rotating: [] };
  const turns = others.filter((job) => (values.search ? job.isSeeded : !isInCore(job)));
  return {
    required: values.search ? [] : jobsOf(["core"]).map(whole),
    rotating: rotation(turns, seedOf(record.firstCommit)),
  };
}

const { required, rotating } = planned();
const isWaiting = (job: Job): boolean => standingOf(job.name, record.attempts).verdict === "waiting";
/** The jobs whose verdicts decide the run's. */
const counted = (): Job[] => [
  ...required.map(({ job }) => job),
  ...rotating.filter((job) => !isWaiting(job)),
];

// .ci/long asks this before it installs and builds, so that wrong usage is refused at once.
if (process.env["LONG_ONLY_CHECK"] === "1") process.exit(0);
const problem =
  values.status || continued === commit ? null : RunRecord.link(runs, runOf(commit), runOf(continued));
if (problem !== null) refuse(`--after ${values.after}: ${problem}`);

/** What is played however late it is. */
function chosen(): Order[] {
  if (values.status) return [];
  if (!values.repeat) return outstanding(counted(), record.attempts, commit);
  return names.length > 0 ? required : failures(counted(), record.attempts);
}

const interruption = new AbortController();
// The harness, which is loaded to list its cases, would end this process at once.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
  process.removeAllListeners(signal).on(signal, () => interruption.abort());
// Whoever read the output has gone.
process.stdout.on("error", () => interruption.abort());
// Settings of the caller's would change what the record claims to have played.
for (const name of ["TEST_ALL", "RAFT_SEED", "POINTSMAN_DEB", "POINTSMAN_OLD_DEB"]) delete process.env[name];

const orders = chosen();
const turns = values.status || values.repeat ? [] : rotating.filter(isWaiting).map(whole);
// A continued run has used part of its budget already.
const lastStartMs = beganMs + LAST_START * budgetMs - elapsedMs(record.attempts);
const stop = new AbortController();
interruption.signal.addEventListener("abort", () => stop.abort());
if (hasBudget) setTimeout(() => stop.abort(), beganMs + budgetMs - Date.now()).unref();
const mayStart = (order: Order): boolean =>
  !stop.signal.aborted && (orders.includes(order) || Date.now() < lastStartMs);
const cutShort: string[] = [];

async function playAndRecord(order: Order): Promise<void> {
  const { job, cases } = order;
  const startMs = Date.now();
  const log = record.logOf(job.name, startMs);
  const result = await play(order, log, { root: THIS, variables, signal: stop.signal });
  if (result === null) return void cutShort.push(`cut short, and so without a verdict: ${job.name} (${log})`);
  const attempt = { job: job.name, commit, cases, ...result, startMs, endMs: Date.now(), log };
  record.add(attempt);
  const minute = `${Math.floor((attempt.endMs - beganMs) / 60_000)}`.padStart(3);
  const what = job.isTestFile ? job.name : `${job.name}: ${byHand(order, variables)}`;
  console.log(`minute ${minute}  ${hasFailed(result) ? "FAIL" : "ok  "} ${times(attempt)}  ${what}`);
  if (hasFailed(result) || job.load === "benchmark") {
    const tail = readFileSync(log, "utf8").trimEnd().split("\n").slice(-TAIL_LINES);
    console.log([...tail, `(from ${log})`].map((line) => `    ${line}`).join("\n"));
  }
}

console.log(`run of ${short(record.firstCommit)}, seed ${seed}, kept in ${record.folder}`);
if (!values.status) console.log(`${orders.length} of ${counted().length} jobs to play on ${short(commit)}`);
if (turns.length > 0)
  console.log(`then ${turns.length} more take turns, within ${budgetMs / 60_000} minutes in all`);
await schedule([...orders, ...turns], playAndRecord, mayStart);

const command = mode === null ? ".ci/long" : `.ci/long --${mode}`;
console.log(["", summary(counted(), record.attempts, { variables, command }), "", ...cutShort].join("\n"));
const left = rotating.filter(isWaiting).length;
if (hasBudget)
  console.log(`${rotating.length - left} rotating jobs were played, and ${left} are left for other commits.`);
if (interruption.signal.aborted)
  console.log("Interrupted. The same command continues, unless it has --repeat.");
const verdicts = counted().map(({ name }) => standingOf(name, record.attempts).verdict);
const isOpen = interruption.signal.aborted || verdicts.length === 0 || verdicts.includes("waiting");
const verdict = verdicts.includes("failed") ? "FAILED" : isOpen ? "NOT FINISHED" : "PASSED";
console.log(
  values.status ? verdict : `${verdict}, after ${Math.round((Date.now() - beganMs) / 60_000)} minutes`,
);
process.exitCode = verdict === "PASSED" ? 0 : 1;
