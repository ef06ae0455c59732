/** The database's part in a plan's `promote` or `drain` step: one job for each attempt, and that job's outcome. */
import type { OrderOutcome } from "../../model/agents/agent.js";
import type { StepKey, StepOutcome } from "../../model/state.js";
import type { DataJob } from "./job.js";

export class PlanStep {
  /** The latest attempt; its outcome is null until its job has ended. */
  #attempt: { readonly key: StepKey; outcome: StepOutcome | null } | null = null;

  hasBegun({ epoch, step, attempt }: StepKey): boolean {
    const key = this.#attempt?.key;
    return key?.epoch === epoch && key.step === step && key.attempt === attempt;
  }

  /** Whether the latest attempt drains what was served under that epoch. */
  isDrainOf(epoch: number): boolean {
    const key = this.#attempt?.key;
    return key?.step === "drain" && key.epoch > epoch;
  }

  begin(key: StepKey): void {
    this.#attempt = { key, outcome: null };
  }

  /** Ends the attempt without a job. */
  refuse(key: StepKey, outcome: StepOutcome): void {
    this.#attempt = { key, outcome };
  }

  onJobEnded({ kind }: DataJob, outcome: StepOutcome): void {
    const attempt = this.#attempt;
    if (attempt?.outcome !== null) return;
    // Any other job was the check before the promotion. Once that has passed, the attempt begins again.
    if (attempt.key.step === kind || outcome.kind !== "done") attempt.outcome = outcome;
    else this.#attempt = null;
  }

  /** A `stop` job replaces the attempt's, which must run again. */
  onStop(): void {
    if (this.#attempt?.outcome === null) this.#attempt = null;
  }

  /** The database is no longer a primary, so a plan that is still waiting for its promotion needs another one. */
  onReadOnly(): void {
    if (this.#attempt?.key.step === "promote" && this.#attempt.outcome?.kind === "done") this.#attempt = null;
  }

  /** The outcome of the whole step, given that of the hook and the services; none until all parts have ended. */
  outcomesOf(key: StepKey, others: readonly OrderOutcome[]): readonly OrderOutcome[] {
    const [other] = others;
    if (other && other.outcome.kind !== "done") return others;
    const outcome = this.hasBegun(key) ? this.#attempt?.outcome : null;
    if (outcome == null) return [];
    if (outcome.kind !== "done") return [{ key, outcome }];
    if (other === undefined) return [];
    return [
      { ...other, outcome: { ...other.outcome, message: `${outcome.message}; ${other.outcome.message}` } },
    ];
  }
}
