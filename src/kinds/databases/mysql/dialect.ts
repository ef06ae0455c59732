/** What differs between MySQL and MariaDB. */
import type { SiteId } from "../../../core/base/ids.js";
import type { Product } from "../service.js";
import type { Range } from "./gtids.js";
import type { Server } from "./server.js";
import type { Row, Session } from "./session.js";

/** Transactions that only this server has. */
export interface Surplus {
  readonly ranges: readonly Range[];
  /** The paths of the binary logs, from the one with the first of them. */
  readonly files: readonly string[];
}

/**
 * Runs `work` for as long as it makes progress. `received` counts its bytes. `activity`: a query at the source, for a
 * number that grows while the work goes on without any.
 */
export type Watch = (
  work: (signal: AbortSignal) => Promise<unknown>,
  received: () => Promise<number>,
  activity?: string,
) => Promise<void>;

export interface Dialect extends Product {
  readonly program: string;
  /** The oldest supported version. */
  readonly since: string;
  readonly whyAsynchronous: string;
  /** The strictest variable that refuses writes. */
  readonly readOnly: string;
  /** Required variables, besides the common ones. */
  readonly settings: Row;
  /** The privileges that the other sites' agents and replicas need here. */
  readonly grants: readonly string[];
  /** Queries that list what is amiss, each with the message that the list completes. */
  readonly hazards: readonly (readonly [query: string, message: string])[];
  /**
   * Four expressions and three statements. `replicated`: applied GTIDs that `executed` may lack. `unlogged`: GTIDs that
   * it has, but not in a binary log.
   */
  readonly sql: Readonly<
    Record<"origin" | "executed" | "replicated" | "unlogged" | "upstreams" | "logEnd" | "replicas", string>
  >;
  /** The table of the global status variables. */
  readonly statusTable: string;
  /** The statements that set the source. The `options` lack their prefix. */
  changeSource(options: readonly string[], executed: string): string;
  /** The statements that start a stopped applier without losing the relay log. */
  resume(status: Row): string;
  /** The statements that empty the binary log and leave it with `gtids`. They hide no write after `logged`. */
  resetLog(logged: string, gtids: string): string;
  /**
   * Gives a restored, read-only server a new name in GTIDs, so that it uses none twice and refuses a replica that is
   * ahead. Resolves with the `server_id` that it must be given before it writes, if any.
   */
  renewOrigin(server: Server, signal: AbortSignal): Promise<{ serverId?: string }>;
  /** The command with which a person lists these transactions, given binary logs. */
  lister(ranges: readonly Range[]): string;
  /** The command that creates a database and runs the SQL in `file`. */
  initialize(server: Server, file: string): Promise<string[]>;
  /** The plugin that `copy` needs at both ends. */
  readonly plugin?: string;
  /** The storage engines whose rows `copy` takes along. */
  readonly engines: readonly string[];
  /** Whether `copy` also replaces existing data. If so, `copy` marks the directory itself. */
  readonly copiesInPlace: boolean;
  /** Rejects unless the programs of `copy` can log in, and work with that server. */
  proveTools(server: Server, from: SiteId, source: Session, signal: AbortSignal): Promise<void>;
  /** Reads all that `copy` would, and stores nothing. */
  readAll?(server: Server, from: SiteId, watch: Watch): Promise<void>;
  /** Fills the running server from that site. */
  copy(server: Server, from: SiteId, watch: Watch, signal: AbortSignal): Promise<void>;
  /** Takes the transactions back, or rejects. Marks the directory before it changes anything. */
  undo?(server: Server, surplus: Surplus, signal: AbortSignal): Promise<void>;
}
