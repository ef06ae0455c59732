/** The interface between the agent and a kind of database on its host. */
import type { DataJob } from "../../core/agent/database/job.js";
import type { SiteId } from "../../core/base/ids.js";
import type { DataFacts } from "../../core/model/database/data.js";
import type { DataHistory } from "../../core/model/database/history.js";
import type { StepOutcome } from "../../core/model/state.js";
import type { HostFault } from "../../core/model/status/readiness.js";
import type { Exposure } from "./exposure.js";

/** The settings that every kind has. */
export interface ServerConfig {
  readonly data: string;
  /** By site: `host:port`. */
  readonly hosts: Readonly<Record<string, string>>;
  readonly unit: string | null;
}

export type Rejoin = Extract<DataJob, { kind: "rejoin" }>;
export type Sync = Extract<DataJob, { kind: "sync" }>;
export type Promote = Extract<DataJob, { kind: "promote" }>;
/** The jobs that every kind carries out, and that answer with a line for people. */
export type Change = Exclude<DataJob, { kind: "inspect" | "upkeep" | "unblock" }>;

export interface JobOutcome extends StepOutcome {
  /** What an `inspect` job has found. */
  readonly history?: DataHistory;
}

/** The context that every kind of database gets besides its own settings. */
export interface DatabasePlace {
  readonly group: string;
  readonly site: SiteId;
  /** A directory for this database alone, inside the agent's data directory. It may not exist yet. */
  readonly stateDir: string;
  /** The group's virtual addresses on this host. */
  readonly addresses: readonly string[];
  /** The differences from the primary that the agent's file accepts. Absent: none. */
  readonly intended?: readonly string[];
  /**
   * A shell condition, for any user: the time at which `stopCommand` will be run is still ahead. MySQL and Patroni test
   * it in the command that allows writes. PostgreSQL and Redis instead first mark the server as being promoted, so that
   * `stopCommand` ends it, and rely on the job's cancellation before that mark.
   */
  readonly hasLease: string;
}

/** What `pointsman leave` tells the operator beforehand. An obstacle includes its remedy. */
export type LeaveNotes = Partial<Record<"steps" | "warnings" | "obstacles", readonly string[]>>;

/**
 * Opening a database changes nothing, and neither do `read` and `check`, except that `read` keeps PostgreSQL's profile
 * up to date. Only `whyNoWrites`, a reload and leaving can reject.
 */
export interface Database {
  /** Called several times a second, also during a job. Answers within a second. */
  read(): Promise<DataFacts>;
  /**
   * Why a primary takes no writes; null: it does, or only load or a lock delays them. The call adds nothing to the
   * log, which a rejoin would count as lost data. It hangs if the server does, and rejects if it cannot tell.
   */
  whyNoWrites(hasDiskFailed: boolean): Promise<string | null>;
  /** Where its data and its log are. */
  directories(): Promise<readonly string[]>;
  /** Ends soon after `signal`, unless that would damage the data. */
  run(job: DataJob, signal: AbortSignal): Promise<JobOutcome>;
  /**
   * What is missing, each with the line to add. `isSynchronous`: the group has `loss: none`; null if unknown.
   * `isFirst`: the other sites have yet to be set up, so it does not try to log in there.
   */
  check(isSynchronous: boolean | null, isFirst?: boolean): Promise<readonly HostFault[]>;
  /** Where it listens more widely than its operator chose. */
  exposures?(): Promise<readonly Exposure[]>;
  /** Call it before the server's TLS files change. What it resolves with has the server load them; both may reject. */
  prepareTlsReload?(signal: AbortSignal): Promise<() => Promise<unknown>>;
  /** Why it cannot keep `loss: none`, as a short clause; null: it can. With a reason, no `sync` job names a site. */
  readonly whyAsynchronous: string | null;
  /** See `DataFacts`. */
  readonly isDurable?: boolean;
  /** A command that ends all writes at once. It is run as root when the lease ends, even if the agent is dead. */
  readonly stopCommand: readonly string[];
  /** A command that keeps the next start read-only. A managed server's unit runs it as root, and fails if it fails. */
  readonly beforeStart?: readonly string[];
  /** The paths outside `stateDir` that jobs write to, for the sandbox of the agent's unit. */
  readonly writablePaths: readonly string[];
  /** More paths for the sandbox, which a copy from the sites that answer would need. Never rejects. */
  pathsForCopy?(): Promise<readonly string[]>;
  /** What `leave` would do. Changes nothing. */
  describeLeave(isPrimary: boolean, signal: AbortSignal): Promise<LeaveNotes>;
  /** Lets the server keep its role without an agent. Runs after the `release` job, outside the agent's sandbox. */
  leave(isPrimary: boolean, signal: AbortSignal): Promise<void>;
  /** Closes its connections, and leaves the server as it is. */
  close(): Promise<void>;
}
