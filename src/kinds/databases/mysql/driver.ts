/** MySQL and MariaDB with GTID replication. */
import type { DataFacts } from "../../../core/model/data.js";
import type { Branch, DataHistory } from "../../../core/model/data-history.js";
import type { HostFault } from "../../../core/model/readiness.js";
import type { Change, Database, DatabasePlace } from "../contract.js";
import { Driver, type Report } from "../driver.js";
import { killScript, ownersCommand } from "../programs.js";
import { check } from "./check.js";
import { MARIADB } from "./mariadb.js";
import { MYSQL } from "./mysql.js";
import { drain, inspect, open, promote, release, verify } from "./primary.js";
import { Reader } from "./reading.js";
import { Rejoining } from "./rejoin.js";
import { MARK, type MysqlConfig, Server } from "./server.js";

/** A check that takes longer is repeated less often, so that it does not keep a large schema busy. */
const SLOW_CHECK_MS = 8000;

export class Mysql<Kind extends "mysql" | "mariadb"> extends Driver implements Database {
  readonly whyAsynchronous: string;
  readonly stopCommand: readonly string[];
  readonly writablePaths: readonly string[];
  readonly #server: Server;
  readonly #reader: Reader;
  #passedUntilMs = 0;

  constructor(config: MysqlConfig<Kind>, place: DatabasePlace) {
    const dialect = config.kind === "mysql" ? MYSQL : MARIADB;
    super(dialect.name, place);
    this.#server = new Server(dialect, config, place);
    this.whyAsynchronous = dialect.whyAsynchronous;
    this.stopCommand = ownersCommand(
      config.data,
      `if grep -qs '"role":"replica"' ${MARK}; then exit 0; fi; ${killScript(dialect.processes, "KILL", this.#server.product.orElse)}`,
    );
    this.writablePaths = [config.data];
    this.#reader = new Reader(this.#server);
  }

  protected readServer(): Promise<DataFacts> {
    return this.#reader.read();
  }

  protected inspect(signal: AbortSignal, expected: readonly Branch[]): Promise<DataHistory> {
    return inspect(this.#server, expected, signal);
  }

  protected async staysReadOnly(): Promise<boolean> {
    return (await this.#server.mark()).role === "replica";
  }

  protected carryOut(job: Change, signal: AbortSignal, report: Report): Promise<string> {
    const server = this.#server;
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

  async check(isSynchronous: boolean | null): Promise<readonly HostFault[]> {
    const startMs = performance.now();
    if (startMs < this.#passedUntilMs) return [];
    // The witnesses know from the readings which servers are down, but `agent check` has no readings.
    const faults = await check(this.#server, isSynchronous === null);
    const tookMs = performance.now() - startMs;
    if (faults.length === 0 && tookMs > SLOW_CHECK_MS) this.#passedUntilMs = startMs + 10 * tookMs;
    return faults;
  }

  async close(): Promise<void> {
    this.#reader.close();
    this.#server.sql.end();
  }
}
