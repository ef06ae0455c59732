/** The jobs of a server that is, or becomes, the primary. Each resolves with a line for people. */
import { isDeepStrictEqual } from "node:util";
import type { SiteId } from "../../../core/base/ids.js";
import type { Branch, DataHistory } from "../../../core/model/database/history.js";
import type { Promote } from "../contract.js";
import { DatabaseError } from "../error.js";
import { addressOf } from "../hosts.js";
import { poll } from "../poll.js";
import { run } from "../programs.js";
import { currentId, isRewritten } from "./binary-log.js";
import { overdueEvents, suspendEvent } from "./events.js";
import { isOwnAt } from "./greeting.js";
import { isWithin } from "./gtids.js";
import { beforeTestWrite, historyOf } from "./history.js";
import { decidePromotion } from "./promotion-decision.js";
import { applyAll, stopReplica } from "./replica.js";
import { isOn, type Mark, type Server } from "./server.js";
import { isRefusal } from "./session.js";
import { isStreaming, readState, type State } from "./state.js";
import { tlsRemedy } from "./tls.js";

const CATCH_UP_MS = 4000;
/** The test write. This statement gets a GTID and is replicated, although there is no such view. */
const WRITE = "DROP VIEW IF EXISTS mysql.pointsman_test_write";

async function startSource(server: Server, signal: AbortSignal): Promise<State> {
  const { role } = await server.mark();
  return server.start(signal).catch(async (error: Error) => {
    // The directory may have been replaced, by one that is writable and lacks the agent's account.
    if (role === undefined || role === "replica") await server.stop(0, signal);
    throw error;
  });
}

export async function inspect(
  server: Server,
  expected: readonly Branch[],
  signal: AbortSignal,
): Promise<DataHistory> {
  const state = await startSource(server, signal);
  // A backup from its time as a replica must not go on replicating: it would skip its own later transactions.
  const isReplica = state.upstream !== null && !state.isWritable;
  const applied = isReplica ? await applyAll(server, signal) : state;
  const mark = await server.mark();
  const history = historyOf({ ...applied, upstream: null }, mark);
  // An accepted restore leaves no fingerprint to compare with.
  for (const branch of expected.filter(({ fingerprint }) => fingerprint !== undefined))
    if (mark.isRewritten || (await isRewritten(server, applied, branch, signal))) {
      await server.setMark({ ...mark, isRewritten: true });
      return { ...history, isRewritten: true };
    }
  return history;
}

export async function promote(
  server: Server,
  { holdCommits, abandons }: Promote,
  signal: AbortSignal,
): Promise<string> {
  const mark = await server.mark();
  const isNewRestore = abandons !== undefined && !isDeepStrictEqual(abandons, mark.restore?.abandons);
  if (isNewRestore) await server.stop(0, signal);
  const state = await (holdCommits ? server.start(signal) : startSource(server, signal));
  const { isWritable, upstream, hasNamedChannel } = state;
  const decision = decidePromotion({
    isWritable,
    hasUpstream: upstream !== null,
    hasNamedChannel,
    isNewRestore,
    holdsCommits: holdCommits,
  });

  await (isWritable ? markPrimary(server, state.logFile) : server.requireReadOnlyStart());
  if (decision.action === "refuse") throw new DatabaseError(decision.reason, "database_setup");
  if (decision.detaches) {
    const position = (await applyAll(server, signal)).upstream?.position ?? 0;
    if (decision.action !== "stay") await server.setMark({ ...mark, role: "replica", position });
    await stopReplica(server, true, signal);
  }
  if (decision.action !== "stay") {
    const renewed = decision.renewsOrigin && (await server.dialect.renewOrigin(server, signal));
    await hold(server, state, renewed && abandons ? { abandons, ...renewed } : mark.restore, signal);
  }
  return decision.action === "open" ? open(server, signal) : `${server.dialect.name} ${decision.reason}`;
}

/** Makes a detached, read-only server ready for `open`. */
async function hold(
  server: Server,
  state: State,
  restore: Mark["restore"],
  signal: AbortSignal,
): Promise<void> {
  if (restore?.serverId !== undefined && restore.serverId !== state.id) {
    const id = Number(restore.serverId);
    await server.sql.run(`SET GLOBAL server_id = ${id}, SESSION server_id = ${id}`, signal);
    // Replicas learn the id when they connect.
    await server.killThreads("command RLIKE 'Binlog Dump'", signal);
  }
  await server.closeClients(signal);
  await server.setMark({ ...(await server.mark()), role: "held", ...(restore && { restore }) });
}

async function markPrimary(server: Server, logFile: string): Promise<void> {
  const { source, position: _, isRewritten: _accepted, trusted: _trusted, ...lasting } = await server.mark();
  server.isOpened = true;
  const openedIn = await currentId(server, server.sql, logFile);
  await server.setMark({ ...lasting, role: "primary", openedIn, ...(source && { predecessor: source }) });
}

/** Lets a promoted server accept writes. */
export async function open(server: Server, signal: AbortSignal): Promise<string> {
  const { name } = server.dialect;
  const { isWritable, upstream, logFile } = await server.state(signal);
  if (!isWritable) {
    const { role, source } = await server.mark();
    if (role !== "held" || upstream !== null) throw new DatabaseError(`${name} has not been promoted`);
    const [scheduler] = await server.sql.column("SELECT @@event_scheduler", signal);
    const runsEvents = isOn(scheduler) || isOn((await server.options())["event_scheduler"]);
    const overdue = runsEvents && source ? await overdueEvents(server, signal) : [];
    if (overdue.length > 0) await server.sql.run("SET GLOBAL event_scheduler = OFF", signal);
    // The stop command may have come and gone while this was still a replica.
    await run(
      "allowing writes",
      ["sh", "-c", `if ${server.place.hasLease}; then exit; fi; echo "the lease has ended"; exit 1`],
      { signal },
    );
    const events = "SET GLOBAL event_scheduler = ON";
    // This statement is awaited despite the signal, so that it cannot overtake the stop that cancels this job.
    await server.sql.run(
      `SET GLOBAL read_only = OFF${runsEvents && overdue.length === 0 ? `; ${events}` : ""}`,
    );
    for (const event of overdue) await suspendEvent(server, event, signal);
    if (overdue.length > 0) await server.sql.run(events, signal);
  }
  await markPrimary(server, logFile);
  return `${name} is writable`;
}

export async function verify(server: Server, signal: AbortSignal): Promise<string> {
  const { config, place, dialect } = server;
  const state = await server.state(signal);
  const { isWritable, origin } = state;
  if (!isWritable) throw new DatabaseError(`${dialect.name} is read-only`);
  await server.setMark(beforeTestWrite(state, await server.mark()));
  await server.sql.run(WRITE, signal);
  const host = place.addresses[0]?.split("/")[0];
  if (host === undefined) return "a test write was committed locally";
  const address = { ...addressOf(config, place.site), host };
  const isOwn = await server
    .remote(address, async (session) => (await readState(server, session, signal)).origin === origin)
    .catch(async (error: Error): Promise<boolean | "unknown"> => {
      // The check reports a bad certificate, which need not stop clients.
      if (tlsRemedy(error, place.site) !== null) return isOwnAt(server, address, signal);
      // The account need not be valid at that address.
      if (isRefusal(error)) return "unknown";
      throw error;
    });
  if (isOwn === false) throw new DatabaseError(`another server answers at ${host}`);
  return `a test write was committed locally, and ${isOwn === true ? "this" : "a"} server answers at ${host}`;
}

export function drain(server: Server, to: SiteId, signal: AbortSignal): Promise<string> {
  return server.remote(to, async (replica) => {
    const applies = (executed: string): Promise<boolean> =>
      poll(
        async () => isWithin(executed, (await readState(server, replica, signal)).executed),
        signal,
        CATCH_UP_MS,
      );
    const own = await server.start(signal);
    if (own.isWritable) {
      const behind = (why: string): DatabaseError =>
        new DatabaseError(`site ${to} ${why}, so the primary still accepts writes`, "database_behind");
      if (!isStreaming(await readState(server, replica, signal), own)) throw behind("is not replicating");
      if (!(await applies(own.executed)))
        throw behind(`needs more than ${CATCH_UP_MS / 1000} s to apply the log`);
    }
    await server.stop(CATCH_UP_MS, signal);
    // If it had to be killed, it must run again to send the rest.
    const end = await server.start(signal);
    const stopped = `${server.dialect.name} is read-only`;
    if (await applies(end.executed).catch(() => false))
      return `${stopped}, and site ${to} has applied all of its log`;
    throw new DatabaseError(
      `${stopped}, but site ${to} did not confirm every write`,
      "database_behind",
      false,
    );
  });
}

/** The agent removes only its own `readOnlyFile`: the other option files are the operator's. */
export async function release(server: Server, signal: AbortSignal): Promise<string> {
  const { name, readOnly } = server.dialect;
  if ((await server.mark()).role === "held") await open(server, signal);
  if (server.config.readOnlyFile !== undefined) {
    if (!(await server.state(signal)).isWritable) return `${name} stays read-only`;
    await server.allowWritableStart();
    if (!(await server.startsReadOnly())) return `${name} starts writable`;
  }
  return `${name} keeps its role, and starts read-only until you remove \`${readOnly}\` from its option file`;
}
