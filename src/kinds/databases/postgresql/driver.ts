/** PostgreSQL with streaming replication, driven through its own programs. */

import { readdirSync, realpathSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { DataFacts } from "../../../core/model/database/data.js";
import type { Branch, DataHistory } from "../../../core/model/database/history.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import type { Change, Database, DatabasePlace, LeaveNotes } from "../contract.js";
import { Driver, type Report } from "../driver.js";
import { type Exposure, findExposures } from "../exposure.js";
import { check } from "./check.js";
import { configFaults } from "./config-errors.js";
import { drain } from "./drain.js";
import { configuredList } from "./exposure.js";
import { GuardUpkeep } from "./guard-upkeep.js";
import { inspect } from "./history.js";
import type { PostgresqlConfig } from "./installation.js";
import { abandonedSlots, describeSlots } from "./leave.js";
import { release, StandbySync, verify } from "./primary.js";
import { stopCommand } from "./processes.js";
import { ProfileUpkeep } from "./profile.js";
import { promote } from "./promotion.js";
import { pathsForCopy } from "./proof.js";
import { Reader } from "./reading.js";
import { rejoin } from "./rejoin.js";
import { unblock } from "./replay.js";
import { Server } from "./server.js";
import { SlotUpkeep } from "./slot-upkeep.js";
import { dropIdleSlots } from "./slots.js";
import { Stopper } from "./stopper.js";
import { Streams } from "./streams.js";
import { directories } from "./writes.js";

export class Postgresql extends Driver implements Database {
  readonly whyAsynchronous = null;
  readonly stopCommand: readonly string[];
  readonly #server: Server;
  readonly #streams: Streams;
  readonly #sync: StandbySync;
  readonly #stopper: Stopper;
  readonly #reader: Reader;
  readonly #guard: GuardUpkeep;
  readonly #profile: ProfileUpkeep;
  readonly #slots: SlotUpkeep;

  constructor(config: PostgresqlConfig, place: DatabasePlace) {
    super("PostgreSQL", place);
    this.stopCommand = stopCommand(config.data);
    this.#server = new Server(config, place);
    this.#streams = new Streams(this.#server);
    this.#sync = new StandbySync(this.#server, this.#streams);
    this.#stopper = new Stopper(this.#server);
    this.#reader = new Reader(this.#server, this.#streams);
    this.#guard = new GuardUpkeep(this.#server, this.#reader.session);
    this.#profile = new ProfileUpkeep(this.#server);
    this.#slots = new SlotUpkeep(this.#server, this.#reader.session);
  }

  get writablePaths(): readonly string[] {
    return writablePaths(this.#server.config.data);
  }

  override async read(): Promise<DataFacts> {
    return this.#reader.silence.addTo(await super.read());
  }

  protected readServer(isJobRunning: boolean): Promise<DataFacts> {
    return this.#reader
      .read(isJobRunning)
      .then((facts) => {
        if (facts.role === "primary" || facts.role === "standby") this.#server.keepShells();
        return this.#slots.onRead(facts);
      })
      .then((facts) => this.#profile.onRead(facts))
      .then((facts) => this.#guard.onRead(facts, isJobRunning));
  }

  protected override async upkeep(signal: AbortSignal): Promise<string> {
    const lines = [...(await this.#slots.run(signal)), ...(await this.#guard.run(signal))];
    await this.#profile.run();
    return lines.join("; ") || "nothing was due";
  }

  whyNoWrites(hasDiskFailed: boolean): Promise<string | null> {
    return this.#reader.writes.writeFailure(hasDiskFailed);
  }

  pathsForCopy(): Promise<readonly string[]> {
    return pathsForCopy(this.#server);
  }

  directories(): Promise<readonly string[]> {
    return directories(this.#server);
  }

  protected inspect(signal: AbortSignal, expected: readonly Branch[]): Promise<DataHistory> {
    return inspect(this.#server, expected, signal);
  }

  protected override unblock(signal: AbortSignal): Promise<string> {
    return unblock(this.#server.sql, signal);
  }

  protected staysReadOnly(): Promise<boolean> {
    return this.#server.staysReadOnly();
  }

  protected async carryOut(job: Change, signal: AbortSignal, report: Report): Promise<string> {
    const server = this.#server;
    if (job.kind !== "stop") this.#stopper.forget();
    switch (job.kind) {
      case "promote": {
        const message = await promote(server, job, signal);
        this.#guard.isPromoted = true;
        return message;
      }
      case "sync":
        return this.#sync.run(job, signal);
      case "verify":
        return verify(server, signal);
      case "drain":
        return drain(server, this.#streams, job.to, signal, this.#stopper).finally(() =>
          this.#reader.onDrained(),
        );
      case "stop":
        return this.#stopper.stop(job.graceMs, signal);
      case "start":
        return server.startReadOnly(signal).then(() => "PostgreSQL is running");
      case "rejoin":
        return rejoin(server, job, signal, report).then(
          ({ how }) => `PostgreSQL follows site ${job.from}${how}`,
        );
      case "release":
        this.#guard.isPromoted = false;
        return this.#slots.release(signal).then(() => release(server, signal));
    }
  }

  async check(isSynchronous: boolean | null, isFirst = false): Promise<readonly HostFault[]> {
    const faults = await check(this.#server, this.#reader.session, isSynchronous, isFirst);
    return [...(await configFaults(this.#server, this.#reader.session)), ...faults, ...this.#profile.faults];
  }

  exposures(): Promise<Exposure[]> {
    return findExposures(configuredList(this.#server), this.#server);
  }

  async prepareTlsReload(): Promise<() => Promise<unknown>> {
    return () => this.#server.sql.run("SELECT pg_reload_conf()");
  }

  describeLeave(_isPrimary: boolean, signal: AbortSignal): Promise<LeaveNotes> {
    return describeSlots(this.#server, signal);
  }

  async leave(_isPrimary: boolean, signal: AbortSignal): Promise<void> {
    if ((await abandonedSlots(this.#server, signal)).length > 0) await dropIdleSlots(this.#server, signal);
  }

  async close(): Promise<void> {
    this.#reader.session.end();
    this.#reader.silence.close();
    this.#server.sql.end();
    this.#server.close();
  }
}

export function writablePaths(data: string): string[] {
  const paths: string[] = [];
  try {
    // The parent, so that a replaced directory can be kept beside the new one without a copy.
    const top = realpathSync(statSync(dirname(data)).uid === 0 ? data : dirname(data));
    paths.push(top);
    const links = ["", "pg_wal", ...readdirSync(join(data, "pg_tblspc")).map((name) => `pg_tblspc/${name}`)];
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
