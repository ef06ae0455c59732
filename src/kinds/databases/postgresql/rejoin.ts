/** Makes this server a standby of the source: compare, keep what only it has, rebuild if need be, and follow. */

import type { SiteId } from "../../../core/base/ids.js";
import { DISCARD_MAX } from "../../../core/model/database/data.js";
import { type ChangedRows, tablesOf } from "../changed-rows.js";
import type { Rejoin } from "../contract.js";
import { list } from "../directory.js";
import { DatabaseError } from "../error.js";
import { Kept } from "../kept.js";
import { poll } from "../poll.js";
import { changedRelations, withNames } from "./changed-rows.js";
import { compare, type Source, type Surplus, type Verdict, verdictOn } from "./compare.js";
import { keepData } from "./old-data.js";
import { followsSql, RECEIVED, TIMELINE } from "./reading.js";
import { Rebuild } from "./rebuild.js";
import { guardArchive, HAS_TARGET, RECOVERY_SIGNAL, readConfiguration, removeTargets } from "./recovery.js";
import { LIMITS } from "./requirements.js";
import { type Server, SIGNAL } from "./server.js";
import type { Session } from "./session.js";
import { DETACHED, HOLD, type Settings, slotOf, storeSettings } from "./settings.js";
import { createSlots, dropIdleSlots } from "./slots.js";
import { createNewDirectories } from "./tablespaces.js";
import { formatLsn, historyFile, parseHistory } from "./wal.js";

/** For how long a standby may neither stream nor replay before the attempt fails. */
const STALL_MS = 8000;
/** A longer start goes on, but the next attempt checks that the source still has the log for it. */
const REPLAY_MS = 60_000;

const RECOVERED = /^Minimum recovery ending location: +(?!0\/0+$)(\w+)\/(\w+)\n.*timeline: +(\d+)/m;
const CHECKPOINT = /^Latest checkpoint location: +(\w+)\/(\w+).*?'s TimeLineID: +(\d+)/ms;

export function rejoin(
  server: Server,
  job: Rejoin,
  signal: AbortSignal,
  report: (progress: string) => void,
): Promise<{ readonly how: string }> {
  const { from } = job;
  return server.remote(server.address(from), async (session) => {
    const hasDatabase = (await server.contents()) === "database";
    const kept = new Kept(server.place);
    let relations: ChangedRows = [];
    // Only the running server knows the tables' names.
    const nameTables = async (): Promise<void> => {
      const last = relations.length === 0 ? null : await kept.last();
      if (last !== null)
        await kept.record({ ...last, ...tablesOf(await withNames(server, relations, signal)) });
    };
    const startAndFail = async (error: Error): Promise<never> => {
      if (hasDatabase)
        await server
          .startReadOnly(signal)
          .then(nameTables)
          .catch(() => {});
      throw error;
    };
    const source = await readSource(server, from, session, signal).catch(startAndFail);
    // A working stream is only replaced by one that can log in.
    const streams = "EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')";
    if (await server.sql.holds(streams, signal).catch(() => false))
      await server.proveReplicationLogin(from, signal);
    const { way, reason, surplus } = hasDatabase
      ? await evaluate(server, source, signal)
      : verdictOn({ facts: { log: "none" } });

    const last = await kept.last();
    let keep: Parameters<Rebuild["copy"]>[1] = null;
    if (surplus !== undefined) {
      const { id } = surplus;
      // The server may have recycled the log since it was counted and kept.
      const transactions = surplus.transactions ?? (last?.id === id ? last.transactions : null);
      const keptIn = transactions === null ? server.config.data : await keepLog(server, surplus, signal);
      const limit = job.isCovered ? await mostWaiting(server, session, signal) : DISCARD_MAX;
      const tables = last?.id === id ? last.tables : undefined;
      if (tables === undefined && transactions !== null)
        relations = await changedRelations(server, surplus, signal);
      await kept
        .requireConsent({ id, transactions, keptIn, ...(tables && { tables }) }, job, limit)
        .catch(startAndFail);
      if (transactions === null) keep = () => keepDatabase(server, kept, id, signal);
    } else if (last?.isWaiting) await kept.record(null);

    await createSlots(session, [server.place.site], signal);
    if (hasDatabase) await createNewDirectories(server, session);
    let failure: string | null = null;
    if (way !== "follow") {
      report(`preparing a ${way}, because ${reason}`);
      const rebuild = new Rebuild(server, from, source, signal, report);
      const plan = await rebuild.prepare().catch(startAndFail);
      if (way === "rewind") failure = await rebuild.rewind();
      if (way === "copy" || failure !== null) failure = (await rebuild.copy(plan, keep)) ?? failure;
      report("replaying the log");
    }
    await follow(server, from, source, signal);
    await nameTables().catch(() => {});
    await server.removeOldData();
    const how = way === "follow" ? "" : `, after a ${failure === null ? way : `copy (${failure})`}`;
    return { how };
  });
}

/** Each session has at most one waiting commit, and the source, as a former standby, allows no fewer sessions. */
async function mostWaiting(server: Server, source: Session, signal: AbortSignal): Promise<number> {
  const { main, auto } = await readConfiguration(server);
  const names = auto.get("synchronous_standby_names")?.value ?? "";
  const level = (auto.get("synchronous_commit") ?? main.get("synchronous_commit"))?.value ?? "on";
  const waits = ["on", "true", "yes", "1", "remote_apply"].includes(level.toLowerCase());
  // Somebody has let this server commit alone since the switch.
  if (!waits || !names.includes("pointsman_")) return DISCARD_MAX;
  // The rest allows for autovacuum and other workers.
  return Number(await source.run("SHOW max_connections", signal)) + DISCARD_MAX;
}

function keepLog(
  server: Server,
  { id, files, fork, transactions }: Surplus,
  signal: AbortSignal,
): Promise<string> {
  const timeline = Number.parseInt(files[0]?.slice(-24, -16) ?? "1", 16);
  const note = `Transactions that only this site had: ${transactions}. To list them, for timeline ${timeline} and any later one here:\npg_waldump -p . -t ${timeline} -s ${formatLsn(fork)}`;
  return new Kept(server.place).copy(
    id,
    files.map((name) => server.path(name)),
    note,
    signal,
  );
}

async function keepDatabase(server: Server, kept: Kept, id: string, signal: AbortSignal): Promise<void> {
  const keptIn = await keepData(server, kept, id, signal);
  await kept.record({ id, transactions: null, isWaiting: false, keptIn });
}

export async function readSource(
  server: Server,
  from: SiteId,
  session: Session,
  signal: AbortSignal,
): Promise<Source> {
  if (await session.holds("pg_is_in_recovery()", signal))
    throw new DatabaseError(`PostgreSQL at site ${from} is not a primary`);
  const { started, ...facts } = await session.row<
    Pick<Source, "system" | "version" | "timeline"> & { started: string }
  >(
    `system_identifier::text AS system, left(current_setting('server_version_num'), 2) AS version, ${TIMELINE} AS timeline,
    extract(epoch FROM pg_postmaster_start_time())::text AS started FROM pg_control_system()`,
    signal,
  );
  if (
    (await server.role(signal)) === "primary" &&
    started === (await server.sql.run("SELECT extract(epoch FROM pg_postmaster_start_time())", signal))
  )
    throw new DatabaseError(
      `\`hosts.${from}\` leads to this host's own server: correct it in the agent's file`,
      "database_setup",
    );
  const { history } = await session.row<Pick<Source, "history">>(
    `encode(pg_read_binary_file('${historyFile(facts.timeline)}', 0, 1000000, true), 'escape') AS history`,
    signal,
  );
  return { ...facts, history, session, conninfo: server.conninfo(server.address(from)) };
}

/** Compares the logs. Unless the server can simply follow, it is detached and compared again, so its log is final. */
async function evaluate(server: Server, source: Source, signal: AbortSignal): Promise<Verdict> {
  // No clean shutdown: its checkpoint would recycle the log that is to be counted.
  await server.stop(0, signal);
  // Another site is the source, so a restore here can only end as its standby.
  await server.write(RECOVERY_SIGNAL, null);
  // The programs cannot read what is left from before a major upgrade, which counts as another database.
  if ((await server.control()).system === source.system) await removeForeignLog(server, signal);
  const verdict = await compare(server, source, signal);
  if (verdict.way === "follow") return verdict;
  if ((await server.role(signal)) === null) {
    await server.halt(0, signal);
    await storeSettings(server, DETACHED);
  } else {
    await server.apply(DETACHED, signal);
    const isDetached = (): Promise<boolean> =>
      server.sql.holds("NOT EXISTS (SELECT FROM pg_stat_wal_receiver)", signal);
    // A receiver that is between two timelines ignores the setting.
    if (!(await poll(isDetached, signal, 1000))) await server.halt(0, signal);
  }
  return compare(server, source, signal);
}

/** The history of an abandoned promotion would lead the server onto a timeline that the source does not have. */
export async function staleHistory(server: Server, source: Source): Promise<string[]> {
  const newest = historyFile(source.timeline);
  const isOther = source.history !== (await server.text(newest));
  return (await list(server.path("pg_wal")))
    .map((name) => `pg_wal/${name}`)
    .filter((name) => name.endsWith(".history") && (name > newest || (name === newest && isOther)));
}

async function follow(server: Server, from: SiteId, source: Source, signal: AbortSignal): Promise<void> {
  const { sql } = server;
  const stale = await staleHistory(server, source);
  if (stale.length > 0) {
    await server.halt(0, signal);
    await server.shell("removing a history file", 'rm "$@"', stale);
  }
  const hadTarget = await removeTargets(server);
  const limits = await source.session.row<Settings>(
    LIMITS.map((name) => `current_setting('${name}') AS ${name}`).join(),
    signal,
  );
  // Replay would pause where the source's log asks for more. Patroni sets these limits itself.
  const areLow = server.isUnderPatroni
    ? []
    : LIMITS.map((name) => `current_setting('${name}')::int < ${Number(limits[name])}`);
  const needsRestart = [HAS_TARGET, ...areLow].join(" OR ");
  if ((await server.role(signal)) === null ? hadTarget : await sql.holds(needsRestart, signal))
    await server.halt(0, signal);
  // Patroni writes the recovery settings itself.
  await guardArchive(server, server.isUnderPatroni ? "none" : "standby");
  // Commits are held from now on, so that a promotion need not wait for that.
  const settings = { ...server.upstream(from), synchronous_standby_names: HOLD };
  await server.write(SIGNAL, "");
  if ((await server.role(signal)) === null) {
    await storeSettings(server, settings);
    // A starting server may need the source's log before it can answer.
    const pid = await server.postmaster();
    if (pid !== null) process.kill(pid, "SIGHUP");
    if ((await server.settle(signal, REPLAY_MS)) === null) await server.launch(signal, REPLAY_MS, limits);
  }
  await server.apply(settings, signal);

  const follows = `${followsSql(server)} AND (SELECT received_tli = ${source.timeline} FROM pg_stat_wal_receiver)`;
  if (!(await sql.holds("EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')", signal))) {
    // After a cut, the old connection holds the slot until wal_sender_timeout.
    const isOld = "backend_start < now() - interval '2 s'";
    await source.session.run(
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = user AND application_name = '${slotOf(server.place.site)}' AND ${isOld}`,
      signal,
    );
  }
  let [position, movedAtMs] = ["", 0];
  while (!(await server.wake(signal).then(() => poll(() => sql.holds(follows, signal), signal, 300)))) {
    const now = await sql.run(`SELECT ${RECEIVED}, pg_last_wal_replay_lsn()`, signal);
    if (now !== position) [position, movedAtMs] = [now, performance.now()];
    if (performance.now() - movedAtMs < STALL_MS) continue;
    await server.proveReplicationLogin(from, signal);
    throw new DatabaseError(
      `PostgreSQL does not stream from site ${from}: see its log, or stop it and move the contents of ${server.config.data} aside to get a new copy`,
    );
  }
  await dropIdleSlots(server, signal);
}

function timelineOf(name: string): number {
  return Number.parseInt(name.slice(0, 8), 16);
}

/**
 * Removes the timelines that a start has fetched from a shared archive, although they fork before what this server has
 * applied. They would hide its own log from the count. Patroni drops the guard of recovery.ts when it starts a server.
 */
async function removeForeignLog(server: Server, signal: AbortSignal): Promise<void> {
  const newest = (await list(server.path("pg_wal"))).findLast((name) => name.endsWith(".history"));
  if (newest === undefined) return;
  const program = await server.program("pg_controldata");
  const control = await server.shell("pg_controldata", 'exec "$1" . 2>&1', [program], { signal });
  const [, high = "", low = "", own] = RECOVERED.exec(control) ?? CHECKPOINT.exec(control) ?? [];
  if (own === undefined || control.includes("CRC"))
    throw new DatabaseError(`pg_controldata cannot read ${server.path("global/pg_control")}`);
  const applied = Number.parseInt(high + low.padStart(8, "0"), 16);
  const history = parseHistory(await server.text(`pg_wal/${newest}`), timelineOf(newest));
  const at = history.findIndex(({ timeline, end }) => timeline === Number(own) && end < applied);
  if (at < 0) return;

  await server.halt(0, signal);
  const foreign = history.slice(at + 1).map(({ timeline }) => timeline);
  const names = (await list(server.path("pg_wal"))).filter(
    (name) => /^[0-9A-F]{8}/.test(name) && foreign.includes(timelineOf(name)),
  );
  const others = names.filter((name) => name !== newest);
  // Only a primary's crash recovery gets as far as fetching segments.
  if (others.some((name) => name.length === 24)) await server.seal(true);
  await server.shell("removing another site's log", 'cd pg_wal; rm -f "$@"; sync -d .', [...others, newest]);
}
