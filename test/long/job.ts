/** The unit of a long run: a test file, some cases of one, or a program. It has one verdict. */

/**
 * How a job shares the machine.
 *
 * - `timed`: it depends on a real clock, so only proofs run beside it
 * - `proof`: its verdict depends on no clock, so it gets only the CPU time that nobody else wants
 * - `benchmark`: nothing runs beside it
 */
export type Load = "timed" | "proof" | "benchmark";

export interface Job {
  /** Unique in a run: a test file's path, with `#` and a word for a part of it; or the stage and a word. */
  readonly name: string;
  readonly stage: string;
  readonly load: Load;
  /** Runs in the root of the checkout. */
  readonly command: readonly string[];
  /** The command ends with test/run.ts, and so takes its options. */
  readonly isTestFile: boolean;
  /** The cases of its file that it plays. Default: all. */
  readonly cases?: readonly string[];
  /** True: other jobs play much the same, so `--all` leaves it out, and its turn comes less often. */
  readonly isRepeat?: boolean;
  /** True: another seed makes it play something else, so `--search` plays it. */
  readonly isSeeded?: boolean;
}

/** A job, and the cases of it to play. Empty: all. */
export interface Order {
  readonly job: Job;
  readonly cases: readonly string[];
}
