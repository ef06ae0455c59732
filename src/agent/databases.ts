/** Connects the agent's core to each group's database, whatever its kind: readings, jobs and the deadline. */
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentConfig } from "../config/agent-file.js";
import type { GroupResources } from "../config/host-config.js";
import type { DataJob } from "../core/agent/database/job.js";
import type { DataFacts } from "../core/model/database/data.js";
import type { StepOutcome } from "../core/model/state.js";
import type { HostFault } from "../core/model/status/readiness.js";
import { abortAfter } from "../io/deadline.js";
import { replaceFile } from "../io/files.js";
import type { Log } from "../io/log/log.js";
import { failed } from "../io/outcome.js";
import type { Database, DatabasePlace, JobOutcome } from "../kinds/databases/contract.js";
import { diskWarnings } from "../kinds/databases/disks.js";
import type { DatabaseConfig } from "../kinds/databases/drivers.js";
import { passwordCautions } from "../kinds/databases/password.js";
import { messageOf } from "../runtime/failure.js";
import { DatabaseGuard, guardedGroups } from "./database-guard.js";
import { WriteWatch } from "./database-writes.js";
import { isUpgrading } from "./host/package-manager.js";
import { MANAGED, managedFile } from "./host/systemd/database-units.js";
import { hasTimeLeft } from "./host/systemd/service-deadline.js";
import { readUnit, systemctl } from "./host/systemd/systemctl.js";

const READ_EVERY_MS = 200;
/** A job that keeps ending in the same way is logged once in this time. Unit: ms. */
const REPEAT_MS = 60_000;
/** The limit for the job of a standby's departure. Unit: ms. */
const RELEASE_MS = 600_000;

export interface JobResult {
  readonly outcome: StepOutcome;
  readonly facts: DataFacts;
}

/** The package's script for a purge knows this path too. */
export function databaseStateDir({ dataDir }: AgentConfig, group: string): string {
  return join(dataDir, "databases", group);
}

export function placeOf(
  config: AgentConfig,
  { group, addresses, intended = [] }: GroupResources,
): DatabasePlace {
  return {
    group,
    site: config.site,
    stateDir: databaseStateDir(config, group),
    addresses: addresses.map(({ address }) => address),
    intended,
    hasLease: hasTimeLeft(new DatabaseGuard(config, group).deadline.file),
  };
}

/** By group, for those that have one. Changes nothing. */
export async function openDatabases(config: AgentConfig): Promise<ReadonlyMap<string, Database>> {
  const opened = new Map<string, Database>();
  for (const resources of config.groups) {
    if (resources.database === undefined) continue;
    // Other agents start sooner without the drivers.
    const { openDatabase } = await import("../kinds/databases/drivers.js");
    opened.set(resources.group, openDatabase(resources.database, placeOf(config, resources)));
  }
  return opened;
}

/** From now on, leaves alone the databases that the agent's file no longer names. */
export function forgetRemovedDatabases(config: AgentConfig): void {
  const { dataDir, groups } = config;
  const isRemoved = (name: string): boolean =>
    !groups.some(({ group, database }) => group === name && database);
  for (const group of guardedGroups(config).filter(isRemoved)) new DatabaseGuard(config, group).dismiss();
  for (const name of existsSync(dataDir) ? readdirSync(dataDir) : [])
    if (name.startsWith(MANAGED) && isRemoved(name.slice(MANAGED.length)))
      rmSync(join(dataDir, name), { force: true });
}

export class HostedDatabase {
  readonly database: Database;
  readonly #group: string;
  readonly #config: DatabaseConfig | undefined;
  readonly #log: Pick<Log, "info" | "warn">;
  readonly #guard: DatabaseGuard;
  readonly #writes: WriteWatch;
  readonly #markFile: string;
  #marking: Promise<void> | null = null;
  #untilMonoMs = 0;
  /** Why the last deadline would not hold without the agent; null: it would. */
  #unguarded: Promise<HostFault | null> = Promise.resolve(null);
  #lastJob: Promise<unknown> = Promise.resolve();
  #stopping = new AbortController();
  #jobsEnded = 0;
  #hasLeft = false;
  /** When each recent line was logged. */
  readonly #logged = new Map<string, number>();
  /** The name of the last job, if it succeeded. */
  #succeeded: string | null = null;

  constructor(config: AgentConfig, group: string, database: Database, log: Pick<Log, "info" | "warn">) {
    this.database = database;
    this.#group = group;
    this.#config = config.groups.find((one) => one.group === group)?.database;
    this.#log = log;
    this.#guard = new DatabaseGuard(config, group);
    this.#writes = new WriteWatch(database);
    this.#markFile = managedFile(config.dataDir, group);
  }

  /** The deadline that a new process begins with. */
  adopt(): number {
    if (existsSync(this.#markFile)) this.#marking = Promise.resolve();
    const written = this.#guard.deadline.read() ?? 0;
    if (written > performance.now()) this.setDeadline(written);
    else this.#untilMonoMs = this.#marking === null ? Number.POSITIVE_INFINITY : 0;
    return this.#untilMonoMs;
  }

  setDeadline(untilMonoMs: number): void {
    this.#untilMonoMs = untilMonoMs;
    this.#unguarded = faultOf(
      untilMonoMs === Number.POSITIVE_INFINITY
        ? this.#leaveAlone()
        : Promise.all([this.#guard.set(untilMonoMs, this.database.stopCommand), this.#mark()]),
    );
  }

  /** Reads at once, and then until `signal`. */
  async watch(onRead: (facts: DataFacts) => void, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const before = this.#jobsEnded;
      const pause = sleep(READ_EVERY_MS);
      const facts = await this.#read();
      const restart = (await this.#isRestarting(facts)) && { isRestarting: true as const };
      if (before === this.#jobsEnded && !signal.aborted) onRead({ ...facts, ...restart });
      const isManaged = this.#untilMonoMs !== Number.POSITIVE_INFINITY && !this.#hasLeft;
      if (isManaged && facts.following !== undefined && !signal.aborted) this.#guard.prepare();
      await pause;
    }
  }

  /** systemd is asked only at the primary, because a standby may stay stopped for days. */
  async #isRestarting({ role, hasCrashed }: DataFacts): Promise<boolean> {
    if ((role !== "stopped" && role !== "unknown") || hasCrashed) return false;
    if (isUpgrading()) return true;
    const unit = this.#config?.unit;
    const isLeased = Number.isFinite(this.#untilMonoMs) && this.#untilMonoMs > performance.now();
    if (unit == null || !isLeased) return false;
    // systemd does not answer while it reloads.
    const { output, timedOut } = await systemctl(["show", "--property=Job", "--", unit], READ_EVERY_MS);
    return timedOut || readUnit(output).Job !== "";
  }

  /** The database's part of `pointsman leave` at a standby: it stays read-only for good. Rejects with the reason. */
  async leaveAsStandby(): Promise<void> {
    this.#cancelJobs();
    await Promise.all([this.#lastJob, this.#unguarded]);
    const { role, following } = await this.#read();
    // Keep a server that follows nobody fenced; otherwise Patroni would promote it.
    const isFollowing = role === "standby" && following !== undefined;
    const job: DataJob = isFollowing ? { kind: "release" } : { kind: "stop", graceMs: 1000 };
    const { outcome, facts } = await this.run(job, abortAfter(RELEASE_MS));
    if (outcome.kind !== "done") throw new Error(`database: ${outcome.message}`);
    if (facts.role === "primary" || facts.startsWritable)
      throw new Error("the database would start writable at this standby: see `pointsman agent check`");
  }

  /** The last step of a departure. From now on, nothing about the database is a fault. */
  async leave(): Promise<void> {
    this.#hasLeft = true;
    await this.#leaveAlone();
  }

  /** Ends the deadline, and forgets that the database was managed. */
  async #leaveAlone(): Promise<void> {
    this.#guard.dismiss();
    await this.#marking;
    this.#marking = null;
    rmSync(this.#markFile, { force: true });
  }

  #cancelJobs(): void {
    this.#stopping.abort();
    this.#stopping = new AbortController();
  }

  /** Jobs never overlap: a `stop` cancels the others, and waits for their end. Never rejects. */
  run(job: DataJob, signal: AbortSignal): Promise<JobResult> {
    if (job.kind === "stop") this.#cancelJobs();
    const either = AbortSignal.any([signal, this.#stopping.signal]);
    const result = this.#lastJob.then(async () => {
      const name = describeJob(job);
      // A job that has succeeded is news again once another has run, even one that fails.
      const succeeded = this.#succeeded;
      if (succeeded !== null && succeeded !== name) this.#forgetLines((line) => line.startsWith(succeeded));
      this.#tell("info", `${name} begins`);
      const { history, ...outcome } = await this.#carryOut(job, either);
      if (outcome.kind === "done") this.#tell("info", `${name} is done: ${outcome.message}`);
      else if (either.aborted) this.#tell("info", `${name} was cancelled`);
      else
        this.#tell("warn", `${name} failed: ${outcome.message}`, {
          code: outcome.code,
          detail: outcome.detail,
        });
      // After a success, whatever another job does is news again.
      if (outcome.kind === "done") this.#forgetLines((line) => !line.startsWith(name));
      this.#succeeded = outcome.kind === "done" ? name : null;
      const facts = await this.#read();
      this.#jobsEnded += 1;
      return { outcome, facts: { ...facts, ...(history && { history }) } };
    });
    this.#lastJob = result;
    return result;
  }

  async faults(isSynchronous: boolean | null): Promise<readonly HostFault[]> {
    if (this.#hasLeft) return [];
    const unguarded = await this.#unguarded;
    return [
      ...(unguarded === null ? [] : [unguarded]),
      ...((await this.database.exposures?.()) ?? []).map(({ fault }) => fault),
      ...(await diskWarnings(await this.database.directories(), this.#writes.disks.findings)),
      ...(await this.database.check(isSynchronous)),
      ...(await passwordCautions(this.#config)),
    ];
  }

  /** Waits for the running job. The server and its deadline stay as they are. */
  async close(): Promise<void> {
    await Promise.all([this.#lastJob, this.#unguarded]);
    await this.database.close();
  }

  async #read(): Promise<DataFacts> {
    const { whyAsynchronous, isDurable } = this.database;
    const reading = await this.database.read();
    const facts = this.#writes.addTo(reading, this.#untilMonoMs !== Number.POSITIVE_INFINITY);
    return {
      ...facts,
      ...(whyAsynchronous !== null && { whyAsynchronous }),
      ...(isDurable && { isDurable }),
    };
  }

  async #carryOut(job: DataJob, signal: AbortSignal): Promise<JobOutcome> {
    if (job.kind === "release") return this.database.run(job, signal);
    const unmarked = faultOf(this.#mark());
    if (job.kind === "stop") {
      const outcome = await this.database.run(job, signal);
      if (outcome.kind !== "done") return outcome;
      this.#untilMonoMs = 0;
      this.#unguarded = faultOf(Promise.resolve().then(() => this.#guard.dismiss()));
      return outcome;
    }
    const fault = (await unmarked) ?? (job.kind === "promote" ? await this.#unguarded : null);
    if (fault !== null) return failed(fault.code, fault.message, true);
    if (job.kind === "promote" && this.#untilMonoMs <= performance.now())
      return failed("hands_unguarded", "this host's lease has ended", true);
    return this.database.run(job, signal);
  }

  #mark(): Promise<void> {
    this.#marking ??= replaceFile(this.#markFile, "").catch((thrown: unknown) => {
      this.#marking = null;
      throw thrown;
    });
    return this.#marking;
  }

  #forgetLines(isNewsAgain: (line: string) => boolean): void {
    for (const line of this.#logged.keys()) if (isNewsAgain(line)) this.#logged.delete(line);
  }

  #tell(level: "info" | "warn", line: string, fields: object = {}): void {
    const now = performance.now();
    for (const [known, atMs] of this.#logged) if (now > atMs + REPEAT_MS) this.#logged.delete(known);
    if (this.#logged.has(line)) return;
    this.#logged.set(line, now);
    this.#log[level](
      { event: "database", group: this.#group, ...fields },
      `${this.#group}: database: ${line}`,
    );
  }
}

function faultOf(work: Promise<unknown>): Promise<HostFault | null> {
  return work.then(
    () => null,
    (thrown: unknown) => ({
      code: "hands_unguarded",
      message: `cannot tie the database to the lease (${messageOf(thrown)}): run the agent as root, with room in /run and its data directory`,
      blocks: false,
    }),
  );
}

function describeJob(job: DataJob): string {
  if (job.kind === "sync" && job.awaitsStandby) return "wait for a standby";
  if (job.kind === "sync") return `sync with ${job.sites.join(", ") || "no site"}`;
  if (job.kind === "drain") return `drain to ${job.to}`;
  return job.kind === "rejoin" ? `rejoin from ${job.from}` : job.kind;
}
