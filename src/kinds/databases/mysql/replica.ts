/** Starts and ends replication. */
import type { SiteId } from "../../../core/base/ids.js";
import { DATABASE_SLOW_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import { oneLine } from "../../../io/log/printable.js";
import { DatabaseError } from "../error.js";
import { addressOf } from "../hosts.js";
import { poll } from "../poll.js";
import { isWithin } from "./gtids.js";
import { NAMED_CHANNELS } from "./promotion-decision.js";
import type { Mark, Server } from "./server.js";
import { isRefusal, quote } from "./session.js";
import { FILE_BYTES, type State } from "./state.js";
import { streamOptions } from "./tls.js";

const CONNECT_MS = 8000;
const STOP_MS = 500;
/** The offset of a binary log's first event. */
const HEADER_BYTES = 4;

export function followedSite({ upstream, executed }: State, { source }: Mark): SiteId | undefined {
  if (source === undefined || upstream?.site !== source.site || !upstream.isReceiving) return undefined;
  // The receiver also runs for a moment before the source refuses it.
  const isAccepted = upstream.position % FILE_BYTES > HEADER_BYTES;
  return isAccepted && isWithin(executed, source.executed, source.origin) ? source.site : undefined;
}

export function requireOneChannel({ hasNamedChannel }: State): void {
  if (hasNamedChannel) throw new DatabaseError(NAMED_CHANNELS, "database_setup");
}

/** Stops receiving, and applies every whole transaction in the relay log. */
export async function applyAll(server: Server, signal: AbortSignal): Promise<State> {
  let state = await server.state(signal);
  const isDone = (): boolean => isWithin(state.upstream?.received ?? "", state.executed);
  const { isApplying, status = {} } = state.upstream ?? {};
  if (isApplying === false && (!isDone() || status["Replica_IO_Running"] !== "No"))
    await server.sql.run(server.dialect.resume(status), signal);
  await server.sql.run("STOP REPLICA IO_THREAD", signal, DATABASE_SLOW_QUERY_MS_MAX);
  await poll(async () => {
    state = await server.state(signal);
    return isDone() || !state.upstream?.isApplying;
  }, signal);
  if (isDone()) return state;
  throw new DatabaseError(
    "the relay log cannot be applied: see SHOW REPLICA STATUS, and repair that, or give up the rest with RESET REPLICA ALL",
  );
}

/** Stops both threads. With `forget`, it also drops the source and the relay log. */
export async function stopReplica(server: Server, forget: boolean, signal: AbortSignal): Promise<void> {
  const sql = `STOP REPLICA${forget ? "; RESET REPLICA ALL" : ""}`;
  await server.sql.run(sql, signal, STOP_MS).catch(async (error: Error) => {
    if (isRefusal(error)) throw error;
    // MySQL's applier would wait a minute for the rest of a transaction that has arrived in part.
    await server.killThreads(
      "user = 'system user' AND state = 'Waiting for an event from Coordinator'",
      signal,
    );
    await server.sql.run(sql, signal, DATABASE_SLOW_QUERY_MS_MAX);
  });
}

export interface Link {
  readonly site: SiteId;
  readonly isEncrypted: boolean;
  /** An operator has stopped the applier. */
  readonly isPaused: boolean;
}

/** `purged`: the source no longer has the log that this server needs. `diverged`: it never logged its last GTID. */
export type LinkOutcome = "following" | "purged" | "diverged";

/** Replication must be stopped. */
export async function follow(
  server: Server,
  link: Link,
  source: State,
  signal: AbortSignal,
): Promise<LinkOutcome> {
  const { site, isEncrypted, isPaused } = link;
  const { host, port } = addressOf(server.config, site);
  let state = await server.state(signal);
  const options = [
    `HOST = ${quote(host)}`,
    `PORT = ${port}`,
    `USER = ${quote(server.config.user)}`,
    `PASSWORD = ${quote(await server.password())}`,
    `DELAY = ${state.upstream?.status["SQL_Delay"] ?? 0}`,
    "CONNECT_RETRY = 1",
    "HEARTBEAT_PERIOD = 1",
    // Since 11.4, MariaDB requires TLS by default.
    `SSL = ${Number(isEncrypted)}`,
    ...streamOptions(server.config),
  ];
  const mark: Mark = { role: "replica", source: { site, origin: source.origin, executed: source.executed } };
  await server.setMark(mark);
  const change = server.dialect.changeSource(options, state.executed);
  await server.sql.run(
    `RESET REPLICA; ${change}; START REPLICA ${isPaused ? "IO_THREAD" : ""}`,
    signal,
    DATABASE_SLOW_QUERY_MS_MAX,
  );
  const failure = (): string => state.upstream?.status["Last_IO_Error"] ?? "";
  const hasOutcome = async (): Promise<boolean> => {
    state = await server.state(signal);
    return followedSite(state, mark) === site || failure() !== "";
  };
  if ((await poll(hasOutcome, signal, CONNECT_MS)) && failure() === "") return "following";
  if (/1236.*purged/s.test(failure())) return "purged";
  if (/1236.*missing the GTID/s.test(failure())) return "diverged";
  throw new DatabaseError(
    `replication from site ${site} does not start: ${oneLine(failure() || "no answer", 300)}`,
  );
}
