/** What all kinds share: readings that answer in time, and jobs that end with an outcome. */
import type { DataJob } from "../../core/agent/database/job.js";
import type { DataFacts, Diverged } from "../../core/model/database/data.js";
import type { Branch, DataHistory } from "../../core/model/database/history.js";
import { withDeadline } from "../../io/deadline.js";
import { oneLine } from "../../io/log/printable.js";
import { done, failed, outcomeOf, unknown } from "../../io/outcome.js";
import type { Change, Database, DatabasePlace, JobOutcome } from "./contract.js";
import { DatabaseError } from "./error.js";
import { Kept } from "./kept.js";

const READ_MS = 850;

/** Tells people what a long job is doing. */
export type Report = (progress: string) => void;

/** The reading of a server that does not answer. */
export function silent(role: DataFacts["role"], problem: string): DataFacts {
  return { role, timeline: "", position: 0, problem };
}

export abstract class Driver implements Pick<Database, "read" | "run"> {
  protected readonly kept: Kept;
  readonly #product: string;
  /** The reading in progress, which callers share so that readings do not pile up. */
  #reading: Promise<DataFacts> | null = null;
  #isJobRunning = false;
  #progress: string | null = null;
  /** The `member` of the last reading that was answered. */
  #member: DataFacts["member"];
  /** The last record of `kept` that could be read: a slow or failing disk must not withdraw it. */
  #diverged: Diverged | null = null;

  constructor(product: string, place: DatabasePlace) {
    this.#product = product;
    this.kept = new Kept(place);
  }

  /** May be slow, or reject. */
  protected abstract readServer(isJobRunning: boolean): Promise<DataFacts>;

  /** Resolves with a line for people. */
  protected abstract carryOut(job: Change, signal: AbortSignal, report: Report): Promise<string>;

  /** The `inspect` job. */
  protected abstract inspect(signal: AbortSignal, expected: readonly Branch[]): Promise<DataHistory>;

  /** The `unblock` and `upkeep` jobs, for a kind whose readings ask for them. Each resolves with a line for people. */
  protected unblock?(signal: AbortSignal): Promise<string>;
  protected upkeep?(signal: AbortSignal): Promise<string>;

  /** Whether a server that is slow to answer is certainly read-only. */
  protected abstract staysReadOnly(): Promise<boolean>;

  async read(): Promise<DataFacts> {
    const reading =
      this.#reading ??
      this.readServer(this.#isJobRunning).catch((error: Error) =>
        silent("unknown", oneLine(error.message, 300)),
      );
    this.#reading = reading;
    void reading.then(() => {
      if (this.#reading === reading) this.#reading = null;
    });
    const [answer, diverged] = await Promise.all([
      withDeadline(reading, READ_MS, null),
      withDeadline(
        this.kept.last().catch(() => this.#diverged),
        READ_MS,
        this.#diverged,
      ),
    ]);
    this.#diverged = diverged;
    const isReadOnly =
      answer === null &&
      (await withDeadline(
        this.staysReadOnly().catch(() => false),
        100,
        false,
      ));
    this.#member = answer?.member ?? this.#member;
    return {
      ...(this.#member && { member: this.#member }),
      ...(answer ?? silent(isReadOnly ? "stopped" : "unknown", `${this.#product} does not answer in time`)),
      ...(diverged === null ? {} : { diverged }),
      ...(this.#progress === null ? {} : { progress: this.#progress }),
    };
  }

  async run(job: DataJob, signal: AbortSignal): Promise<JobOutcome> {
    this.#isJobRunning = true;
    try {
      signal.throwIfAborted();
      if (job.kind === "inspect")
        return { ...done("its history is known"), history: await this.inspect(signal, job.expected ?? []) };
      if (job.kind === "upkeep" || job.kind === "unblock")
        return done((await this[job.kind]?.(signal)) ?? "nothing was due");
      const message = await this.carryOut(job, signal, (progress) => {
        this.#progress = progress;
      });
      if (job.kind === "promote") await this.kept.record(null).catch(() => {});
      return done(message);
    } catch (error) {
      if (signal.aborted) return unknown("database_failed", `${job.kind} was cancelled`);
      return error instanceof DatabaseError
        ? outcomeOf(error)
        : failed("database_failed", oneLine((error as Error).message, 300), true);
    } finally {
      this.#isJobRunning = false;
      this.#progress = null;
      // The next reading must begin after the job.
      this.#reading = null;
    }
  }
}
