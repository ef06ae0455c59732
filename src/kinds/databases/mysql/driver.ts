/** MySQL and MariaDB with GTID replication. */
import { dirname, resolve } from "node:path";
import type { DataFacts } from "../../../core/model/database/data.js";
import type { Branch, DataHistory } from "../../../core/model/database/history.js";
import { type HostFault, isCaution } from "../../../core/model/status/readiness.js";
import { withDeadline } from "../../../io/deadline.js";
import type { Change, Database, DatabasePlace, LeaveNotes } from "../contract.js";
import { examineDisks } from "../disks.js";
import { Driver, type Report } from "../driver.js";
import { DatabaseError } from "../error.js";
import { type Exposure, findExposures } from "../exposure.js";
import { killScript, ownersCommand } from "../programs.js";
import { check } from "./check.js";
import { FORGOTTEN, forgetErrant } from "./errant.js";
import { configuredList } from "./exposure.js";
import { describeLeave, leave } from "./leave.js";
import { MARIADB } from "./mariadb.js";
import { MYSQL } from "./mysql.js";
import { drain, inspect, open, promote, release, verify } from "./primary.js";
import { DIRECTORIES } from "./proof.js";
import { Reader } from "./reading.js";
import { Rejoining } from "./rejoin.js";
import { MARK, type MysqlConfig, Server } from "./server.js";
import type { Row } from "./session.js";
import { Upkeep } from "./upkeep.js";
import { readFromLog } from "./writes.js";

/** A check that takes longer is repeated less often, so that it does not keep a large schema busy. */
const SLOW_CHECK_MS = 8000;
/** On a failed disk, a reading that takes longer is assumed to wait for the binary log. */
const STUCK_MS = 200;

export class Mysql<Kind extends "mysql" | "mariadb"> extends Driver implements Database {
  readonly whyAsynchronous: string;
  readonly stopCommand: readonly string[];
  readonly writablePaths: readonly string[];
  readonly #server: Server;
  readonly #reader: Reader;
  readonly #upkeep: Upkeep;
  #passed: { readonly untilMs: number; readonly cautions: readonly HostFault[] } = {
    untilMs: 0,
    cautions: [],
  };
  #isReadingLog = false;
  /** What the agent last said of the disk: only the agent's trial writes show a full quota. */
  #hasDiskFailed = false;
  /** The last reading that showed its role. */
  #known: DataFacts | null = null;

  constructor(config: MysqlConfig<Kind>, place: DatabasePlace) {
    const dialect = config.kind === "mysql" ? MYSQL : MARIADB;
    super(dialect.name, place);
    this.#server = new Server(dialect, config, place);
    this.whyAsynchronous = dialect.whyAsynchronous;
    const kill = ownersCommand(
      config.data,
      `if grep -qs '"role":"replica"' ${MARK}; then exit 0; fi; ${killScript(dialect.processes, "KILL", this.#server.product.orElse)}`,
    );
    const { readOnlyFile } = config;
    // systemd may restart the killed server before the first job has written that file.
    const sealFirst = ['"$1" "$2" "$3" "$4" "$5"; shift 5; exec "$@"', "sh", ...this.#server.sealCommand];
    this.stopCommand = readOnlyFile === undefined ? kill : ["/bin/sh", "-c", ...sealFirst, ...kill];
    this.writablePaths = [config.data, ...(readOnlyFile === undefined ? [] : [dirname(readOnlyFile)])];
    this.#reader = new Reader(this.#server);
    this.#upkeep = new Upkeep(this.#server);
  }

  get isDurable(): boolean {
    return this.#server.hasSafeSettings;
  }

  override async read(): Promise<DataFacts> {
    const reading = super.read();
    const prompt = await withDeadline(reading, STUCK_MS, null);
    if (prompt !== null && prompt.role !== "unknown") return prompt;
    // On a disk that hangs, each further attempt would block another of the process's few I/O threads.
    if (this.#isReadingLog) return reading;
    this.#isReadingLog = true;
    const fromLog = this.#readFromLog()
      .catch(() => null)
      .finally(() => {
        this.#isReadingLog = false;
      });
    return (await withDeadline(fromLog, STUCK_MS, null)) ?? reading;
  }

  async #readFromLog(): Promise<DataFacts | null> {
    const { logFile } = this.#reader;
    const known = this.#known;
    if (!this.#server.isOpened || known?.role !== "primary") return null;
    const hasFailed =
      this.#hasDiskFailed ||
      (await examineDisks(await this.directories())).some(({ state }) => state === "failed");
    return hasFailed ? readFromLog(known, logFile) : null;
  }

  protected async readServer(isJobRunning: boolean): Promise<DataFacts> {
    const facts = await this.#reader.read();
    if (facts.role !== "unknown") this.#known = facts;
    return this.#upkeep.onRead(facts, isJobRunning);
  }

  protected override async upkeep(signal: AbortSignal): Promise<string> {
    if (await forgetErrant(this.#server, signal)) return `it goes on after ${FORGOTTEN}`;
    return this.#upkeep.run(signal);
  }

  async whyNoWrites(hasDiskFailed: boolean): Promise<string | null> {
    this.#hasDiskFailed = hasDiskFailed;
    if (hasDiskFailed) throw new DatabaseError("only a transaction could show that it still takes writes");
    return this.#reader.writes.writeFailure();
  }

  async directories(): Promise<readonly string[]> {
    const data = this.#server.path();
    const options = await this.#server.options(Number.POSITIVE_INFINITY).catch((): Row => ({}));
    const logs = [options["log_bin"], options["relay_log"]].map((file = "") => dirname(file));
    const all = ["", ...logs, ...DIRECTORIES.map((name) => options[name] ?? "")];
    return [...new Set(all.map((directory) => resolve(data, directory)))];
  }

  protected inspect(signal: AbortSignal, expected: readonly Branch[]): Promise<DataHistory> {
    return inspect(this.#server, expected, signal);
  }

  protected async staysReadOnly(): Promise<boolean> {
    return (await this.#server.mark()).role === "replica";
  }

  protected async carryOut(job: Change, signal: AbortSignal, report: Report): Promise<string> {
    const server = this.#server;
    // A failure must stop neither a fence nor a running primary. The upkeep reports it, and a start insists on it.
    if (job.kind !== "release") await server.seal().catch(() => {});
    switch (job.kind) {
      case "promote":
        return promote(server, job, signal);
      case "sync":
        return open(server, signal);
      case "verify":
        return verify(server, signal);
      case "drain":
        return drain(server, job.to, signal);
      case "stop":
        return server.stop(job.graceMs, signal);
      case "start":
        return server.start(signal).then(() => `${server.dialect.name} is running`);
      case "rejoin":
        return server.remote(job.from, (source) => new Rejoining(server, source, job, signal, report).run());
      case "release":
        return release(server, signal);
    }
  }

  async check(isSynchronous: boolean | null, isFirst = false): Promise<readonly HostFault[]> {
    const startMs = performance.now();
    if (startMs < this.#passed.untilMs) return this.#passed.cautions;
    // The witnesses know from the readings which servers are down, but `agent check` has no readings.
    const faults = await check(this.#server, isSynchronous === null, isFirst);
    const tookMs = performance.now() - startMs;
    if (faults.every(isCaution) && tookMs > SLOW_CHECK_MS)
      this.#passed = { untilMs: startMs + 10 * tookMs, cautions: faults };
    return faults;
  }

  exposures(): Promise<Exposure[]> {
    return findExposures(configuredList(this.#server), this.#server);
  }

  async prepareTlsReload(): Promise<() => Promise<unknown>> {
    const { sql, dialect } = this.#server;
    return () =>
      sql.run(dialect === MYSQL ? "SET sql_log_bin = 0; ALTER INSTANCE RELOAD TLS" : "FLUSH LOCAL SSL");
  }

  describeLeave(isPrimary: boolean): Promise<LeaveNotes> {
    return describeLeave(this.#server, isPrimary);
  }

  leave(isPrimary: boolean, signal: AbortSignal): Promise<void> {
    return leave(this.#server, isPrimary, signal);
  }

  async close(): Promise<void> {
    this.#reader.close();
    this.#upkeep.close();
    this.#server.sql.end();
  }
}
