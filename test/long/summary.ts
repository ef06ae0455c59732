/** What a long run has shown so far, as text. */
import { caseName } from "./choose.js";
import type { Job, Order } from "./job.js";
import { commandOf } from "./play.js";
import { type Attempt, hasFailed, type Standing, standingOf, type Verdict } from "./record.js";
import { GROUPS } from "./stages.js";

export interface Run {
  readonly variables: Readonly<Record<string, string>>;
  /** The command line that continues it. */
  readonly command: string;
}

/** The worst first: a stage has the verdict of its worst job. */
const WORDS: Readonly<Record<Verdict, string>> = {
  failed: "FAILED",
  waiting: "not finished",
  repeated: "ok after a repeat",
  fixed: "ok on a later commit",
  ok: "ok",
};

/** How many of the jobs that took the most CPU time are named. */
const COSTLIEST = 10;

export const short = (commit: string): string => commit.slice(0, 8);

export function duration(ms: number): string {
  return ms < 99_500 ? `${Math.round(ms / 1000)} s` : `${Math.round(ms / 60_000)} min`;
}

/** The time during which at least one of the attempts ran. */
export function elapsedMs(attempts: readonly Attempt[]): number {
  let [sum, untilMs] = [0, 0];
  for (const { startMs, endMs } of attempts.toSorted((one, other) => one.startMs - other.startMs)) {
    sum += Math.max(0, endMs - Math.max(startMs, untilMs));
    untilMs = Math.max(untilMs, endMs);
  }
  return sum;
}

const cpuMsOf = (attempts: readonly Attempt[]): number => attempts.reduce((sum, { cpuMs }) => sum + cpuMs, 0);

/** The wall time and the CPU time of one attempt, in columns. */
export function times({ startMs, endMs, cpuMs }: Attempt): string {
  return `${duration(endMs - startMs).padStart(7)}, CPU ${duration(cpuMs).padStart(6)}`;
}

const quoted = (word: string): string =>
  /^[\w./:=,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/** The shell line that plays the order in any built checkout. */
export function byHand(order: Order, variables: Readonly<Record<string, string>>): string {
  const settings = order.job.isTestFile ? Object.entries(variables).map((one) => one.join("=")) : [];
  return [...settings, ...commandOf(order)].map(quoted).join(" ");
}

function row(name: string, standings: readonly Standing[]): string {
  const worst = (Object.keys(WORDS) as Verdict[]).find((verdict) =>
    standings.some((one) => one.verdict === verdict),
  );
  const played = standings.filter(({ verdict }) => verdict !== "waiting").length;
  const attempts = standings.flatMap((one) => one.attempts);
  const commits = [...new Set(attempts.map(({ commit }) => short(commit)))];
  return [
    name.padEnd(14),
    WORDS[worst ?? "waiting"].padEnd(21),
    `${played} of ${standings.length}`.padStart(10),
    duration(elapsedMs(attempts)).padStart(8),
    duration(cpuMsOf(attempts)).padStart(8),
    ` ${commits.join(", ")}`,
  ]
    .join(" ")
    .trimEnd();
}

function costliest(attempts: readonly Attempt[]): string[] {
  const first = attempts.toSorted((one, other) => other.cpuMs - one.cpuMs).slice(0, COSTLIEST);
  return first.length === 0 ? [] : ["", "costliest:", ...first.map((one) => `${times(one)}  ${one.job}`)];
}

function details(job: Job, standing: Standing, { variables, command }: Run): string[] {
  const { verdict, failed, attempts } = standing;
  if (verdict === "ok" || verdict === "waiting") return [];
  const lines = ["", `${WORDS[verdict]}: ${job.name}`];
  for (const attempt of attempts.filter(hasFailed)) {
    lines.push(`  failed on ${short(attempt.commit)}: ${attempt.log}`);
    for (const name of attempt.failed ?? []) lines.push(`    ${name}`);
  }
  if (verdict !== "failed") return lines;
  return [
    ...lines,
    `  repeat:  ${command} --repeat ${(failed?.map((name) => caseName(job, name)) ?? [job.name]).map(quoted).join(" ")}`,
    `  by hand: ${byHand({ job, cases: failed ?? [] }, variables)}`,
  ];
}

/** A row for each group and stage among `jobs`, the costliest jobs, and every job that has ever failed. */
export function summary(jobs: readonly Job[], attempts: readonly Attempt[], run: Run): string {
  const of = (stages: readonly string[]): Standing[] =>
    jobs.filter(({ stage }) => stages.includes(stage)).map(({ name }) => standingOf(name, attempts));
  const lines = [
    `${"".padEnd(14)} ${"verdict".padEnd(21)} ${"jobs".padStart(10)} ${"time".padStart(8)} ${"CPU".padStart(8)}  commits`,
  ];
  for (const [group, stages] of Object.entries(GROUPS)) {
    if (of(stages).length > 0) lines.push(row(group, of(stages)));
    for (const stage of stages) if (of([stage]).length > 0) lines.push(row(`  ${stage}`, of([stage])));
  }
  lines.push(row("in all", of(Object.values(GROUPS).flat())));
  lines.push(...costliest(attempts.filter(({ job }) => jobs.some(({ name }) => name === job))));
  for (const job of jobs) lines.push(...details(job, standingOf(job.name, attempts), run));
  return lines.join("\n");
}
