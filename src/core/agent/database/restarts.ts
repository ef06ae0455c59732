/** Notices that a server has come back which the agent had not stopped, so that the history can say why. */
import type { DataClaim, DataFacts, Restart } from "../../model/database/data.js";
import { cutFaultText } from "../../model/status/readiness.js";
import type { DataJob } from "./job.js";

/** How long a restart is reported, in case there is no leader. Later, its record would have a misleading time. */
const REPORTED_MS = 600_000;
/** A server that keeps stopping for one reason gets one record in this time, so that the history keeps its past. */
const REPEAT_MS = 60_000;
const STARTING: readonly DataJob["kind"][] = ["inspect", "promote", "start", "rejoin"];

export class Restarts {
  readonly #incarnation: number;
  /** Null: the server runs, or the agent has stopped it. */
  #stopped: { readonly why: string | undefined } | null = null;
  #last: (Restart & { readonly atMonoMs: number; readonly isByAgent: boolean }) | null = null;
  #recoveryId: string | undefined;
  #count = 0;

  constructor(incarnation: number) {
    this.#incarnation = incarnation;
  }

  /** `isByOthers`: the server is stopped, and neither a job nor the host's deadline did that. */
  onRead(
    { role, whyStopped, recovery }: DataFacts,
    monoMs: number,
    isByOthers: boolean,
    job: DataJob | undefined,
  ): void {
    const stopped = this.#stopped;
    if (role === "unknown") return;
    if (role === "stopped") {
      // The first reason stays, because a later one may only be that of a failed start.
      if (isByOthers || stopped !== null) this.#stopped = { why: stopped?.why ?? whyStopped };
      return;
    }
    this.#stopped = null;
    if (recovery !== undefined && recovery.id !== this.#recoveryId) {
      this.#recoveryId = recovery.id;
      return this.#keep(recovery.why, false, monoMs);
    }
    if (stopped === null || role === "empty") return;
    const isByAgent = job !== undefined && STARTING.includes(job.kind);
    // A server that a person stops and starts has not crashed.
    if (isByAgent || stopped.why !== undefined)
      this.#keep(stopped.why ?? "no error is known", isByAgent, monoMs);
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
