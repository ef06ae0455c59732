/**
 * Silence of a whole host: when all its targets are silent, their probes count together.
 *
 * The results of all targets of one host, in order of arrival, form one more sequence. It is evaluated with the same
 * statistics (silence.ts) but has its own history, so it learns whether the targets usually fall silent together. On a
 * link that loses half of the probes, three targets give in ten rounds the evidence that one gives in thirty.
 *
 * This may shorten the wait on a path known to be lossy, but never below what a single target needs on an unknown path
 * (8 silences at one in a million): three probes in one second may all be lost to a single outage.
 */
import { PathLoss } from "./silence.js";

export class HostSilence {
  readonly #loss = new PathLoss();
  #run = 0;
  #declaredDeadAt: number | null = null;

  /** The number of consecutive silent probes of the host, across all its targets. */
  get length(): number {
    return this.#run;
  }

  /** Some target of the host stayed silent. */
  onSilence(): void {
    this.#run++;
  }

  /** Some target of the host answered, with success or failure. */
  onAnswer(isOk: boolean): void {
    if (this.#declaredDeadAt === null) this.#loss.learn(this.#run);
    else if (isOk) this.#loss.learnAlarm(this.#run, this.#declaredDeadAt);
    this.#run = 0;
    this.#declaredDeadAt = null;
  }

  /**
   * The probability that a live host is silent for this long, given that one of its targets has missed `own` probes in
   * a row; 1 if that is too few for the other targets to count.
   */
  chance(own: number, falseAlarm: number): number {
    if (this.#run <= own || own < UNKNOWN_PATH.requiredRun(falseAlarm)) return 1;
    return this.#loss.chance(this.#run);
  }

  /** The witness itself could not observe: discard the current run. */
  forget(): void {
    this.#run = 0;
    this.#declaredDeadAt = null;
  }

  /** A target of the host was declared dead. If the whole host is, its silence must not be learned as loss. */
  onDeclaredDead(): void {
    this.#declaredDeadAt ??= this.#run;
  }
}

/** A path without history, which reflects only the prior. */
const UNKNOWN_PATH = new PathLoss();
