/**
 * Carries out an agent's jobs on a simulated database, with no more care than src/core/agent/database/job.ts demands.
 */
import type { DataJob } from "../../src/core/agent/database/job.js";
import type { SiteId } from "../../src/core/base/ids.js";
import { type DataFacts, DISCARD_MAX } from "../../src/core/model/database/data.js";
import type { StepOutcome } from "../../src/core/model/state.js";
import { outcome } from "../world/outside.js";
import { type Database, WRITERS_MAX } from "./database.js";

/** `unseen`: it takes effect, but reports a failure. */
export type JobFault = "fails" | "slow" | "unseen";
/** Yields the time until its next part, and returns why it failed, or null. */
export type Work = Generator<number, string | null>;

interface Run {
  readonly run: number;
  readonly work: Work;
  readonly done: (result: StepOutcome) => void;
  isCancelled: boolean;
}

const POLL_MS = 20;
const WAIT_MS = 2000;
const NO_DATA = "it is empty or half rebuilt";

export class DatabaseJobs {
  readonly database: Database;
  readonly faults = new Map<DataJob["kind"], JobFault>();
  /** A running job is rewinding or copying. */
  isRebuilding = false;
  /** The last job that took effect was a `release`. */
  isReleased = false;
  /** The running job, and any `stop` that waits for it. */
  #runs: Run[] = [];

  constructor(database: Database) {
    this.database = database;
  }

  /** Its database is the one that counts for the site. */
  get isLeader(): boolean {
    return true;
  }

  get isBusy(): boolean {
    return this.#runs.length > 0;
  }

  read(): DataFacts {
    return { ...this.database.read(), ...(this.isRebuilding && { progress: "rebuilding" }) };
  }

  /** The reading that goes with a job's outcome. */
  readAfter(job: DataJob): DataFacts {
    const facts = this.read();
    if (job.kind !== "inspect" || facts.history === undefined) return facts;
    const isRewritten = (job.expected ?? []).some((branch) => this.database.hasRewritten(branch));
    return { ...facts, history: { ...facts.history, isRewritten } };
  }

  run(run: number, job: DataJob, done: Run["done"]): void {
    if (this.#runs.length > 0 && job.kind !== "stop") throw new Error(`${job.kind} beside another job`);
    if (this.database.leftMs === Number.POSITIVE_INFINITY) this.database.leftMs = Number.NEGATIVE_INFINITY;
    for (const other of this.#runs) other.isCancelled = true;
    this.#runs.push({ run, work: this.#withFaults(job), done, isCancelled: false });
    if (this.#runs.length === 1) this.#continueIn(1);
  }

  cancel(run: number): void {
    for (const one of this.#runs) if (one.run === run) one.isCancelled = true;
  }

  /** The agent's process has ended, in the middle of whatever it did. */
  abandon(): void {
    this.#runs = [];
    this.isRebuilding = false;
  }

  #continueIn(ms: number): void {
    const [run] = this.#runs;
    if (run === undefined) return;
    const { agenda, isAsleep } = this.database.machine;
    agenda.in(Math.min(ms, POLL_MS), () => {
      if (run !== this.#runs[0]) return;
      if (isAsleep()) return this.#continueIn(Math.max(ms, POLL_MS));
      if (run.isCancelled && !this.isRebuilding) return this.#end(run, "cancelled");
      if (ms > POLL_MS) return this.#continueIn(ms - POLL_MS);
      const next = run.work.next();
      if (next.done) this.#end(run, next.value);
      else this.#continueIn(next.value);
    });
  }

  #end({ done }: Run, failure: string | null): void {
    this.#runs.shift();
    this.#continueIn(1);
    if (failure === null) done(outcome("done", "ok", "done", false));
    else done(outcome("failed", "data_job_failed", failure, failure !== NO_DATA));
  }

  *#withFaults(job: DataJob): Work {
    const { dice } = this.database.machine;
    const fault = this.faults.get(job.kind);
    const pauseMs = (): number => dice.spread(1, 40) + (fault === "slow" ? dice.between(0, 3000) : 0);
    yield pauseMs();
    if (fault === "fails") return "its tool failed";
    const failure = yield* this.work(job);
    this.isReleased = job.kind === "release" && failure === null;
    yield pauseMs();
    if (fault === "unseen") return "its tool timed out";
    if (job.kind === "stop") this.database.leftMs = Number.NEGATIVE_INFINITY;
    return failure;
  }

  protected *work(job: DataJob): Work {
    const { database } = this;
    const isPrimary = (): boolean => database.state === "primary" && database.isAnswering;
    switch (job.kind) {
      case "inspect":
        return this.#start() ?? (yield* until(() => database.isAnswering, "it does not answer"));
      case "promote":
        return this.#promote(job) ?? (yield* until(isPrimary, "it is not writable"));
      case "sync":
        if (!isPrimary()) return "it is not writable";
        database.waitsFor = job.sites;
        database.awaitsStandby = job.awaitsStandby === true;
        database.holdsCommits = false;
        return null;
      case "verify":
        return yield* until(() => database.mayAcknowledge, "no commit", 5 * WAIT_MS);
      case "drain":
        return yield* this.#drain(job.to);
      case "stop":
        database.startsWritable = false;
        if (database.state === "standby" && database.promotesAtMs === null) return null;
        if (job.graceMs > 100) database.shutDown();
        else database.kill();
        return null;
      case "start":
        return this.#start();
      case "rejoin":
        return yield* this.#rejoin(job);
      case "unblock":
        database.endReaders();
        return null;
      case "upkeep":
        database.ailments.delete("untidy");
        return null;
      case "release":
        database.awaitsStandby = false;
        database.waitsFor = [];
        database.holdsCommits = false;
        database.startsWritable = database.state === "primary";
        return null;
    }
  }

  #start(): string | null {
    this.database.startsWritable = false;
    this.database.start("agent");
    return this.database.state === "stopped" ? NO_DATA : null;
  }

  #promote({ holdCommits, synced = [] }: Extract<DataJob, { kind: "promote" }>): string | null {
    const { database } = this;
    const { agenda, dice } = database.machine;
    if (database.leftMs <= 0) return "this host has no lease";
    if (this.#start() !== null) return NO_DATA;
    if (database.state === "primary" || !database.isAnswering) return null;
    if (holdCommits || !synced.every((site) => database.waitsFor.includes(site))) {
      database.holdsCommits = true;
      database.awaitsStandby = false;
      database.waitsFor = [];
    }
    database.endReaders();
    database.promotesAtMs ??= agenda.nowMs + dice.spread(1, this.faults.has("promote") ? 2 * WAIT_MS : 200);
    return null;
  }

  *#drain(site: SiteId): Work {
    const { database } = this;
    const to = database.peer(site);
    if (to === undefined || (database.state === "primary" && to.following !== database.site))
      return `${site} is not keeping up`;
    const lag = yield* until(() => !to.isBlocked, `${site} does not apply the log`);
    if (lag !== null) return lag;
    if (database.log.length === 0) return NO_DATA;
    database.startsWritable = false;
    database.shutDown();
    const last = database.log.at(-1);
    yield POLL_MS;
    return database.reaches(to) && to.has(last) ? null : `${site} has not confirmed the end of the log`;
  }

  *#rejoin({ from: site, discard, isCovered }: Extract<DataJob, { kind: "rejoin" }>): Work {
    const { database } = this;
    const from = database.peer(site);
    if (from?.state !== "primary" || !database.reaches(from)) return this.#start() ?? `${site} is no primary`;
    database.kill();
    const own = database.log.filter((write) => !from.has(write));
    if (own.length > 0) {
      const id = `${own[0]?.atMs}+${own.length}`;
      const isWaiting = own.length > DISCARD_MAX + (isCovered ? WRITERS_MAX : 0) && discard !== id;
      database.diverged = { id, transactions: own.length, keptIn: "/lost", isWaiting };
      if (isWaiting) return "it waits for consent";
      database.onDiscarded(own);
    } else if (database.diverged?.isWaiting === true) database.diverged = undefined;
    if (own.length > 0 || database.isHalfBuilt || database.log.length === 0) {
      const failure = yield* this.#rebuild(from);
      if (failure !== null) return failure;
    }
    database.upstream = site;
    yield database.machine.dice.spread(1, 200);
    return this.#start() ?? (yield* until(() => database.following === site, "it does not stream"));
  }

  *#rebuild(from: Database): Work {
    const { database } = this;
    const [log, stops] = [[...from.log], from.stops + database.stops];
    database.log = log.slice(0, 1);
    database.isHalfBuilt = true;
    this.isRebuilding = true;
    yield database.machine.dice.spread(100, 2000) + (this.faults.has("rejoin") ? 2 * WAIT_MS : 0);
    this.isRebuilding = false;
    if (stops !== from.stops + database.stops || !database.reaches(from)) return "the copy was interrupted";
    database.log = log;
    database.isHalfBuilt = false;
    return null;
  }
}

export function* until(holds: () => boolean, failure: string, withinMs = WAIT_MS): Work {
  for (let ms = 0; ms < withinMs && !holds(); ms += POLL_MS) yield POLL_MS;
  return holds() ? null : failure;
}
