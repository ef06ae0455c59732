/** Runs the jobs of one group's database, one at a time, and backs off after failures. */

import type { DataFacts } from "../../model/database/data.js";
import type { StepOutcome } from "../../model/state.js";
import { cutFaultText } from "../../model/status/readiness.js";
import type { AgentContext } from "../agent-context.js";
import type { DataJob } from "./job.js";
import { isInEffect } from "./synced-sites.js";

type Kind = DataJob["kind"];

const BACKOFF_MS = 500;
/**
 * The longest backoff. Most jobs keep clients or a switch waiting. A rejoin can be costly, so it waits longer, unless
 * `pointsman rejoin` repeats it at once.
 */
const BACKOFF_MAX_MS = { usual: 3000, rejoin: 30_000 };

interface Failure {
  readonly message: string;
  readonly backoffMs: number;
  readonly atMonoMs: number;
}

export class DataJobs {
  readonly #group: string;
  readonly #context: AgentContext;
  #current: { readonly run: number; readonly job: DataJob; isCancelled: boolean } | null = null;
  readonly #failures = new Map<Kind, Failure>();

  constructor(group: string, context: AgentContext) {
    this.#group = group;
    this.#context = context;
  }

  get running(): DataJob | undefined {
    return this.#current?.job;
  }

  get isCancelled(): boolean {
    return this.#current?.isCancelled === true;
  }

  /** The running job, if it has that number. */
  jobOf(run: number): DataJob | undefined {
    return this.#current?.run === run ? this.#current.job : undefined;
  }

  /** Why the last job of that kind failed. */
  failureOf(kind: Kind): string | undefined {
    return this.#failures.get(kind)?.message;
  }

  forget(...kinds: readonly Kind[]): void {
    for (const kind of kinds) this.#failures.delete(kind);
  }

  /** Whether a job of that kind may start now, or is still backing off. */
  mayTry(kind: Kind, monoMs: number): boolean {
    const failure = this.#failures.get(kind);
    return failure === undefined || monoMs - failure.atMonoMs >= failure.backoffMs;
  }

  start(job: DataJob): void {
    const run = this.#context.nextRun();
    this.#current = { run, job, isCancelled: false };
    this.#context.emit({ kind: "data_job", run, group: this.#group, job });
  }

  /** Asks the running job to stop. It still counts as running until it has ended. */
  cancel(): void {
    if (this.#current?.isCancelled !== false) return;
    this.#current.isCancelled = true;
    this.#context.emit({ kind: "cancel", run: this.#current.run });
  }

  end({ kind }: DataJob, outcome: StepOutcome, atMonoMs: number): void {
    const { isCancelled } = this;
    this.#current = null;
    this.#context.isReportDue = true;
    if (outcome.kind === "done" || isCancelled) return this.forget(kind);
    const last = this.#failures.get(kind);
    const maxMs = BACKOFF_MAX_MS[kind === "rejoin" ? kind : "usual"];
    const backoffMs = last === undefined ? BACKOFF_MS : Math.min(maxMs, 2 * last.backoffMs);
    this.#failures.set(kind, { message: cutFaultText(outcome.message), backoffMs, atMonoMs });
  }
}

/** Turns a job's success into a failure if the reading after it contradicts that success. */
export function checkedOutcome(job: DataJob, outcome: StepOutcome, facts: DataFacts): StepOutcome {
  if (outcome.kind !== "done" || isBorneOut(job, facts)) return outcome;
  const message = `it had no effect: ${facts.problem ?? "run `pointsman agent check` on that host"}`;
  return { ...outcome, kind: "failed", code: "data_job_failed", message, retriable: true };
}

function isBorneOut(job: DataJob, facts: DataFacts): boolean {
  const { role, member } = facts;
  switch (job.kind) {
    case "promote":
      return role === "primary" || member === "spare";
    case "sync":
      return role === "primary" && isInEffect(job, facts);
    case "stop":
    case "drain":
      return role !== "primary";
    case "start":
      return role !== "stopped";
    case "upkeep":
      return !facts.needsUpkeep;
    default:
      return true;
  }
}
