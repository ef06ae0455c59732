/** Turns the names on the command line, and what the run remembers, into the jobs to play. */
import type { Job, Order } from "./job.js";
import { type Attempt, standingOf } from "./record.js";
import { GROUPS } from "./stages.js";

/** Names a case of one file; several servers play cases of the same name. */
export const caseName = (job: Job, name: string): string => `${job.name}::${name}`;

/** What a name selects: a group, a stage, a case that has failed, or else the jobs whose name contains it. */
export function select(name: string, jobs: readonly Job[], attempts: readonly Attempt[]): Order[] {
  const whole = (matches: (job: Job) => boolean): Order[] =>
    jobs.filter(matches).map((job) => ({ job, cases: [] }));
  const stages = Object.hasOwn(GROUPS, name) ? (GROUPS[name] ?? []) : [name];
  const byStage = whole(({ stage }) => stages.includes(stage));
  if (byStage.length > 0 || name === "") return byStage;
  const byCase = jobs.flatMap((job) => {
    const failed = attempts.flatMap((attempt) => (attempt.job === job.name && attempt.failed) || []);
    const found = failed.find((one) => one === name || caseName(job, one) === name);
    return found === undefined ? [] : [{ job, cases: [found] }];
  });
  if (byCase.length > 0) return byCase;
  const exact = whole((job) => job.name === name && job.load !== "benchmark");
  if (exact.length > 0) return exact;
  // The core only has copies of what the other stages play.
  const part = name.replace(/^\.\/(?=.)/, "");
  return whole((job) => job.load !== "benchmark" && job.stage !== "core" && job.name.includes(part));
}

/** One order for each job, in the order of `jobs`. */
export function merge(orders: readonly Order[], jobs: readonly Job[]): Order[] {
  return jobs.flatMap((job) => {
    const own = orders.filter((order) => order.job === job);
    if (own.length === 0) return [];
    const isWhole = own.some(({ cases }) => cases.length === 0);
    return [{ job, cases: isWhole ? [] : [...new Set(own.flatMap(({ cases }) => cases))] }];
  });
}

/** What still fails. */
export function failures(jobs: readonly Job[], attempts: readonly Attempt[]): Order[] {
  return jobs.flatMap((job) => {
    const { verdict, failed } = standingOf(job.name, attempts);
    return verdict === "failed" ? [{ job, cases: failed ?? [] }] : [];
  });
}

/** What has no verdict on this code: jobs not yet played, and failures of an earlier commit. Nothing is retried. */
export function outstanding(jobs: readonly Job[], attempts: readonly Attempt[], commit: string): Order[] {
  return jobs.flatMap((job) => {
    const { verdict, failed, attempts: own } = standingOf(job.name, attempts);
    if (verdict === "waiting") return [{ job, cases: [] }];
    return verdict === "failed" && own.at(-1)?.commit !== commit ? [{ job, cases: failed ?? [] }] : [];
  });
}
