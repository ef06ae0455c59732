/**
 * What the agent concludes about a server that is stopped, restarting or silent: who stopped it, and can it be writing?
 */
import { type DataFacts, mayBeWritable } from "../../model/database/data.js";
import { TIMEOUT_MS } from "./upstream.js";

/** Short enough that the agent can still start the server before the witnesses stop waiting for it. Unit: ms. */
const RESTART_MS = 60_000;

export class Downtime {
  /** When the server was first found not running; null: it runs. `isByOthers`: no job stopped it. */
  #stopped: { readonly atMonoMs: number; readonly isByOthers: boolean } | null = null;
  /** When the server was last read as stopped or read-only; null once it is promoted, or has long been silent. */
  #restartingAtMonoMs: number | null = null;
  /** A `stop` job has succeeded, and the database has been neither promoted nor seen writable since. */
  #staysReadOnly = false;

  /** The server is not running, and whoever has stopped it may be restarting or restoring it. */
  get isStoppedByOthers(): boolean {
    return this.#stopped?.isByOthers === true;
  }

  hasJustStopped(monoMs: number): boolean {
    return this.#stopped !== null && monoMs - this.#stopped.atMonoMs < TIMEOUT_MS;
  }

  /** The agent's own start would cancel systemd's, or run a mix of a package's old and new programs. */
  mayBeRestarted({ isRestarting, whyStopped }: DataFacts, monoMs: number): boolean {
    const stoppedMs = monoMs - (this.#stopped?.atMonoMs ?? Number.NEGATIVE_INFINITY);
    return isRestarting === true && whyStopped === undefined && stoppedMs < RESTART_MS;
  }

  /** A server starts read-only, so one that does not answer yet is not taken for the primary. */
  mayBeWriting(facts: DataFacts): boolean {
    return !this.#staysReadOnly && mayBeWritable(facts) && this.#restartingAtMonoMs === null;
  }

  /** `isByOthers`: if this reading is the first to find the server stopped, the agent did not stop it. */
  onRead(
    role: DataFacts["role"],
    monoMs: number,
    { isPromoting, isByOthers }: Record<"isPromoting" | "isByOthers", boolean>,
  ): void {
    if (role === "primary" || isPromoting) {
      this.#restartingAtMonoMs = null;
      this.#staysReadOnly = false;
    } else if (role !== "unknown") this.#restartingAtMonoMs = monoMs;
    else if (this.#restartingAtMonoMs !== null && monoMs - this.#restartingAtMonoMs >= TIMEOUT_MS)
      this.#restartingAtMonoMs = null;
    if (role === "primary" || role === "standby") this.#stopped = null;
    else if (role !== "unknown") this.#stopped ??= { atMonoMs: monoMs, isByOthers };
  }

  onStopDone(): void {
    this.#staysReadOnly = true;
  }

  /** A start that was typed just before the `resume` may still be under way, so the wait for it begins again. */
  onHoldEnded(monoMs: number): void {
    if (this.isStoppedByOthers) this.#stopped = { atMonoMs: monoMs, isByOthers: true };
  }

  /** Says who is responsible for a stopped server from now on. */
  handTo(owner: "agent" | "operator"): void {
    this.#stopped &&= { ...this.#stopped, isByOthers: owner === "operator" };
  }
}
