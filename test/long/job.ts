/** The unit of a long run: one test file or one program, with one verdict. */

/**
 * How much of the machine a job takes.
 *
 * - `cluster`: half of it
 * - `large cluster`: all of it, apart from what proofs take
 * - `component`: a quarter, because it mostly waits for one server
 * - `proof`: what the others leave, at the lowest priority; its verdict does not depend on a real clock
 * - `benchmark`: all of it
 */
export type Load = "cluster" | "large cluster" | "component" | "proof" | "benchmark";

export interface Job {
  /** Unique in a run: a test file's path, or the stage and a word. */
  readonly name: string;
  readonly stage: string;
  readonly load: Load;
  /** Runs in the root of the checkout. */
  readonly command: readonly string[];
  /** The command ends with test/run.ts, and so takes its options. */
  readonly isTestFile: boolean;
}

/** A job, and the cases of it to play. Empty: all. */
export interface Order {
  readonly job: Job;
  readonly cases: readonly string[];
}
