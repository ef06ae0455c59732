/** PostgreSQL with streaming replication, driven through its own programs. */
import { readdirSync, realpathSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { DataJob } from "../../../core/agent/data-job.js";
import type { DataFacts } from "../../../core/model/data.js";
import type { HostFault } from "../../../core/model/readiness.js";
import type { StepOutcome } from "../../../core/model/state.js";
import { withDeadline } from "../../../io/deadline.js";
import { oneLine } from "../../../io/log/printable.js";
import { done, failed, outcomeOf, unknown } from "../../../io/outcome.js";
import type { Database, DatabasePlace } from "../contract.js";
import { DatabaseError } from "../error.js";
import { check } from "./check.js";
import type { PostgresqlConfig } from "./installation.js";
import { Kept } from "./kept.js";
import { drain, promote, release, sync, verify } from "./primary.js";
import { stopCommand } from "./processes.js";
import { Reader, silent } from "./reading.js";
import { rejoin } from "./rejoin.js";
import { Server } from "./server.js";

const READ_MS = 850;

export class Postgresql implements Database {
  readonly stopCommand: readonly string[];
  readonly #server: Server;
  readonly #reader: Reader;
  readonly #kept: Kept;
  /** Readings do not pile up behind a slow one. */
  #reading: Promise<DataFacts> | null = null;
  #isJobRunning = false;
  #progress: string | null = null;

  constructor(config: PostgresqlConfig, place: DatabasePlace) {
    this.stopCommand = stopCommand(config.data);
    this.#server = new Server(config, place);
    this.#reader = new Reader(this.#server);
    this.#kept = new Kept(this.#server);
  }

  get writablePaths(): readonly string[] {
    const { data } = this.#server.config;
    const paths: string[] = [];
    try {
      // The parent, so that a replaced directory can be kept beside the new one without a copy.
      const top = realpathSync(statSync(dirname(data)).uid === 0 ? data : dirname(data));
      paths.push(top);
      const links = [
        "",
        "pg_wal",
        ...readdirSync(join(data, "pg_tblspc")).map((name) => `pg_tblspc/${name}`),
      ];
      paths.push(
        ...links
          .map((name) => realpathSync(join(data, name)))
          .filter((path) => !`${path}/`.startsWith(`${top}/`)),
      );
    } catch {
      // There is no database yet.
    }
    return paths.length === 0 ? [data] : paths;
  }

  async read(): Promise<DataFacts> {
    const reading =
      this.#reading ??
      this.#reader
        .read(this.#isJobRunning)
        .catch((error: Error) => silent("unknown", oneLine(error.message, 300)));
    this.#reading = reading;
    void reading.then(() => {
      if (this.#reading === reading) this.#reading = null;
    });
    const [answer, diverged] = await Promise.all([
      withDeadline(reading, READ_MS, null),
      withDeadline(this.#kept.last(), READ_MS, null),
    ]);
    const isReadOnly =
      answer === null &&
      (await withDeadline(
        this.#server.staysReadOnly().catch(() => false),
        100,
        false,
      ));
    return {
      ...(answer ?? silent(isReadOnly ? "stopped" : "unknown", "PostgreSQL does not answer in time")),
      ...(diverged === null ? {} : { diverged }),
      ...(this.#progress === null ? {} : { progress: this.#progress }),
    };
  }

  async run(job: DataJob, signal: AbortSignal): Promise<StepOutcome> {
    this.#isJobRunning = true;
    try {
      signal.throwIfAborted();
      return done(await this.#carryOut(job, signal));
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

  async #carryOut(job: DataJob, signal: AbortSignal): Promise<string> {
    const server = this.#server;
    switch (job.kind) {
      case "promote": {
        const message = await promote(server, job.holdCommits, signal);
        await this.#kept.record(null).catch(() => {});
        return message;
      }
      case "sync":
        return sync(server, job.sites, signal);
      case "verify":
        return verify(server, signal);
      case "drain":
        return drain(server, job.to, signal);
      case "stop":
        return server.stop(job.graceMs, signal);
      case "start":
        return server.startReadOnly(signal).then(() => "PostgreSQL is running");
      case "rejoin":
        return rejoin(server, job, signal, (progress) => {
          this.#progress = progress;
        });
      case "release":
        return release(server, signal);
    }
  }

  check(isSynchronous: boolean | null): Promise<readonly HostFault[]> {
    return check(this.#server, this.#reader.session, isSynchronous);
  }

  async close(): Promise<void> {
    this.#reader.session.end();
    this.#server.sql.end();
  }
}
