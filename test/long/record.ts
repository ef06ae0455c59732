/**
 * What a long run remembers: a folder named after its commit, with one line for each attempt at a job.
 *
 * Lines are only appended, so a later pass never hides an earlier failure. A commit that continues an earlier commit's
 * run has a link to that folder, and so shares its rotation and its attempts.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync, realpathSync, symlinkSync } from "node:fs";
import { basename, join } from "node:path";

export interface Attempt {
  readonly job: string;
  readonly commit: string;
  /** The cases that were played. Empty: all. */
  readonly cases: readonly string[];
  /** The cases that failed. Null: the job failed as a whole. */
  readonly failed: readonly string[] | null;
  /** Wall-clock times. */
  readonly startMs: number;
  readonly endMs: number;
  /** User and system time of all its processes. */
  readonly cpuMs: number;
  readonly log: string;
}

/** `repeated`: it failed and passed on the same commit. `fixed`: it failed, and passed on a later commit. */
export type Verdict = "waiting" | "ok" | "repeated" | "fixed" | "failed";

export interface Standing {
  readonly verdict: Verdict;
  /** The cases that still fail. Null: the whole job. */
  readonly failed: readonly string[] | null;
  readonly attempts: readonly Attempt[];
}

export const hasFailed = ({ failed }: Pick<Attempt, "failed">): boolean =>
  failed === null || failed.length > 0;

export function standingOf(job: string, all: readonly Attempt[]): Standing {
  const attempts = all.filter((attempt) => attempt.job === job);
  let failed: readonly string[] | null = [];
  let isFlaky = false;
  for (const [at, attempt] of attempts.entries()) {
    const before: readonly string[] | null = failed;
    const unplayed: readonly string[] | null =
      attempt.cases.length === 0 ? [] : (before?.filter((name) => !attempt.cases.includes(name)) ?? null);
    failed = attempt.failed === null || unplayed === null ? null : [...unplayed, ...attempt.failed];
    isFlaky ||= attempts.slice(0, at).some((earlier) => contradicts(attempt, earlier));
  }
  if (attempts.length === 0) return { verdict: "waiting", failed, attempts };
  if (hasFailed({ failed })) return { verdict: "failed", failed, attempts };
  return { verdict: isFlaky ? "repeated" : attempts.some(hasFailed) ? "fixed" : "ok", failed, attempts };
}

/** Whether `attempt` passed something that had failed on the same commit. */
function contradicts({ commit, cases, failed }: Attempt, earlier: Attempt): boolean {
  if (commit !== earlier.commit || failed === null) return false;
  const passed = (name: string): boolean =>
    (cases.length === 0 || cases.includes(name)) && !failed.includes(name);
  return earlier.failed === null || earlier.failed.some(passed);
}

export class RunRecord {
  readonly folder: string;
  /** The commit at which the run began, and from which it takes its rotation. */
  readonly firstCommit: string;
  readonly attempts: Attempt[] = [];

  /**
   * `name` starts with a commit's hash. Attempts on commits for which `counts` is false are left out, because a pass
   * says nothing of code that lacks its fix. Reading creates nothing.
   */
  constructor(runs: string, name: string, counts: (commit: string) => boolean = () => true) {
    const path = join(runs, name);
    this.folder = existsSync(path) ? realpathSync(path) : path;
    this.firstCommit = basename(this.folder).replace(/-.*/, "");
    if (!existsSync(this.#file)) return;
    for (const line of readFileSync(this.#file, "utf8").split("\n")) {
      try {
        const attempt = JSON.parse(line) as Attempt;
        if (counts(attempt.commit)) this.attempts.push(attempt);
      } catch {
        // A full disk or a power cut may leave half a line. Its job counts as not played.
      }
    }
  }

  /** Lets the run `name` continue the existing run `earlier`. Returns why it cannot, or null. */
  static link(runs: string, name: string, earlier: string): string | null {
    const [path, target] = [join(runs, name), join(runs, earlier)];
    if (!existsSync(path)) symlinkSync(basename(realpathSync(target)), path);
    if (realpathSync(path) === realpathSync(target)) return null;
    return `this commit already has a run of its own; to discard it, remove ${path}`;
  }

  get #file(): string {
    return join(this.folder, "attempts.jsonl");
  }

  /** Where an attempt at the job writes its output. */
  logOf(job: string, startMs: number): string {
    mkdirSync(this.folder, { recursive: true });
    return join(this.folder, `${job.replaceAll(/[^\w.]+/g, "-")}.${startMs}.log`);
  }

  add(attempt: Attempt): void {
    // The leading line break ends any half line before it.
    appendFileSync(this.#file, `\n${JSON.stringify(attempt)}`);
    this.attempts.push(attempt);
  }
}
