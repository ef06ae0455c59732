/** Notices that a server has come back which the agent had not stopped, so that the history can say why. */
import type { DataClaim, DataFacts, Restart } from "../../model/database/data.js";
import { cutFaultText } from "../../model/status/readiness.js";
import type { DataJob } from "./job.js";

/** How long a restart is reported, in case there is no leader. Later, its record would have a misleading time. */
const REPORTED_MS = 600_000;
/** A server that keeps stopping for one reason gets one record in this time, so that the history keeps its past. */
const REPEAT_MS = 60_000;
/** So many crashes, each within `REPEAT_MS` of the last, are a crash loop. */
const CRASHES_MAX = 3;
const STARTING: readonly DataJob["kind"][] = ["inspect", "promote", "start", "rejoin"];

export class Restarts {
  readonly #incarnation: number;
  /** Null: the server runs, or the agent has stopped it. */
  #stopped: { readonly why: string | undefined; readonly wasStarted: boolean } | null = null;
  #last: (Restart & { readonly atMonoMs: number; readonly isByAgent: boolean }) | null = null;
  #recoveryId: string | undefined;
  #count = 0;
  #crashes = { inARow: 0, atMonoMs: Number.NEGATIVE_INFINITY };

  constructor(incarnation: number) {
    this.#incarnation = incarnation;
  }

  /** `isByOthers`: the server is stopped, and neither a job nor the host's deadline did that. */
  onRead(
    { role, whyStopped, recovery, isStartRefused }: DataFacts,
    monoMs: number,
    isByOthers: boolean,
    job: DataJob | undefined,
  ): void {
    const stopped = this.#stopped;
    if (role === "unknown") return;
    if (role === "stopped") {
      // The first reason stays, because a later one may only be that of a failed start.
      if (isByOthers || stopped !== null)
        this.#stopped = { why: stopped?.why ?? whyStopped, wasStarted: isStartRefused === true };
      return;
    }
    this.#stopped = null;
    if (recovery !== undefined && recovery.id !== this.#recoveryId) {
      this.#recoveryId = recovery.id;
      this.#countCrash(monoMs);
      return this.#keep(recovery.why, false, monoMs);
    }
    if (stopped === null || role === "empty") return;
    const isByAgent = job !== undefined && STARTING.includes(job.kind);
    // Only PostgreSQL says why it has stopped.
    if (stopped.why !== undefined || (isByAgent && !stopped.wasStarted)) this.#countCrash(monoMs);
    // A server that a person stops and starts has not crashed.
    if (isByAgent || stopped.why !== undefined)
      this.#keep(stopped.why ?? "no error is known", isByAgent, monoMs);
  }

  /** Another restart in place is unlikely to help. */
  isLooping(monoMs: number): boolean {
    return this.#crashes.inARow >= CRASHES_MAX && monoMs - this.#crashes.atMonoMs < REPEAT_MS;
  }

  #countCrash(monoMs: number): void {
    const before = monoMs - this.#crashes.atMonoMs < REPEAT_MS ? this.#crashes.inARow : 0;
    this.#crashes = { inARow: before + 1, atMonoMs: monoMs };
  }

  claim(monoMs: number): Pick<DataClaim, "restart" | "recovery"> {
    if (this.#last === null || monoMs - this.#last.atMonoMs > REPORTED_MS) return {};
    const { id, why, isByAgent } = this.#last;
    return isByAgent ? { restart: { id, why } } : { recovery: { id, why } };
  }

  #keep(reason: string, isByAgent: boolean, monoMs: number): void {
    const why = cutFaultText(reason);
    if (this.#last?.why === why && monoMs - this.#last.atMonoMs < REPEAT_MS) return;
    this.#last = { id: `${this.#incarnation}.${++this.#count}`, why, atMonoMs: monoMs, isByAgent };
  }
}
