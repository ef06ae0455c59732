/** Notices that a job has brought back a server which the agent had not stopped, so that the history can say why. */
import type { DataFacts, Restart } from "../../model/database/data.js";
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
  #last: (Restart & { readonly atMonoMs: number }) | null = null;
  #count = 0;

  constructor(incarnation: number) {
    this.#incarnation = incarnation;
  }

  /** `isByOthers`: the server is stopped, and neither a job nor the host's deadline did that. */
  onRead(
    { role, whyStopped }: DataFacts,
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
    if (stopped === null || role === "empty" || job === undefined || !STARTING.includes(job.kind)) return;
    const why = cutFaultText(stopped.why ?? "no error is known");
    if (this.#last?.why === why && monoMs - this.#last.atMonoMs < REPEAT_MS) return;
    this.#last = { id: `${this.#incarnation}.${++this.#count}`, why, atMonoMs: monoMs };
  }

  claim(monoMs: number): Restart | undefined {
    const last = this.#last;
    return last === null || monoMs - last.atMonoMs > REPORTED_MS ? undefined : { id: last.id, why: last.why };
  }
}
