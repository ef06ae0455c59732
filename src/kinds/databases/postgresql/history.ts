/**
 * Measures what a server contains. A branch is a timeline, and its length counts only whole records: crash recovery
 * drops the part of one that was flushed or sent.
 */
import {
  BRANCHES_MAX,
  type Branch,
  type DataHistory,
  withFingerprint,
} from "../../../core/model/database/history.js";
import { abortAfter, withDeadline } from "../../../io/deadline.js";
import { DatabaseError } from "../error.js";
import { poll } from "../poll.js";
import type { Server } from "./server.js";
import { formatLsn, historyFile, Log, PAGE_BYTES } from "./wal.js";

/** SQL, on a primary. */
export const TIMELINE = "('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int";
/** SQL, on a primary. A flush can only end within a record at the end of a page; this is null if it may have. */
export const FLUSHED_WHOLE: string = `(SELECT f - '0/0' FROM pg_current_wal_flush_lsn() f WHERE (f - '0/0') % ${PAGE_BYTES} > 0
  OR pg_current_wal_insert_lsn() - f = CASE (f - '0/0') % pg_size_bytes(current_setting('wal_segment_size')) WHEN 0 THEN 40 ELSE 24 END)`;
/** SQL: a standby has replayed all the log that it has. */
export const IS_IDLE =
  "EXISTS (SELECT FROM pg_stat_activity WHERE wait_event IN ('RecoveryWalStream', 'RecoveryRetrieveRetryInterval'))";
/** SQL: replay may end before the log does. */
const HAS_TARGET =
  "EXISTS (SELECT FROM pg_settings WHERE name ~ '^recovery_target(_lsn|_name|_time|_xid)?$' AND setting <> '')";
/** After this long, reading the log is likely to be quicker than waiting for its replay. */
const REPLAY_MS = 1000;
/** After a switch of segments a measurement takes longer, and a later reading has its result. */
const MEASURE_MS = 300;
const ABANDONED = "# This timeline was abandoned for a restore.\n";

/** `end`: where the last whole record ends. `written`: the same, without what only restarts have added. */
async function branchesOf(server: Server, log: Log, end: number, written: number): Promise<Branch[]> {
  const { system } = await server.control();
  const branches = log.history
    .filter(({ begin }) => begin <= end)
    .map((span) => ({
      id: `${system}:${span.timeline}:${formatLsn(span.begin)}`,
      length: Math.max(0, (span.end <= end ? span.end : written) - span.begin),
    }));
  return branches.slice(-BRANCHES_MAX);
}

/** Whether the log reaches the place of the branch's fingerprint, and has other bytes there. */
async function isRewritten(log: Log, own: readonly Branch[], { id, fingerprint }: Branch): Promise<boolean> {
  const branch = own.find((one) => one.id === id);
  const span = log.history.find(({ timeline }) => timeline === timelineOf(id));
  if (fingerprint === undefined || branch === undefined || span === undefined) return false;
  const position = Number.parseInt(fingerprint, 10);
  if (position > span.begin + branch.length) return false;
  // An intact server recycles its log too, so only the lengths can be compared then.
  return ((await log.fingerprint(position)) ?? fingerprint) !== fingerprint;
}

function timelineOf(id: Branch["id"]): number {
  return Number(id.split(":")[1]);
}

/** Measures the history during one run of a server. It may lag behind the log, but never overstates or goes back. */
export class HistoryMeter {
  /** The timeline that a primary writes; undefined for a standby. */
  readonly timeline: number | undefined;
  readonly #server: Server;
  #end = 0;
  #found: { readonly history?: DataHistory } = {};
  #pending: Promise<void> | null = null;
  #partial: { readonly replayed: number; readonly end: Promise<number> } | null = null;

  constructor(server: Server, timeline: number | undefined) {
    this.#server = server;
    this.timeline = timeline;
  }

  /** `end`: where a whole record ends; null: unknown. */
  async read(end: number | null): Promise<{ readonly history?: DataHistory }> {
    if (end !== null && end > this.#end) this.#pending ??= this.#measure(end);
    await withDeadline(this.#pending, MEASURE_MS, null);
    return this.#found;
  }

  /** The end of a standby's log. It confirms parts of a record too, but no longer counts them after a restart. */
  stored(replayed: number): Promise<number> {
    if (this.#partial?.replayed !== replayed) {
      const log = Log.open(this.#server, abortAfter(60_000));
      this.#partial = {
        replayed,
        end: log.then((one) => one.endOfPartialRecord(replayed)).catch(() => replayed),
      };
    }
    return withDeadline(this.#partial.end, MEASURE_MS, replayed);
  }

  async #measure(end: number): Promise<void> {
    try {
      const log = await Log.open(this.#server, abortAfter(60_000), this.timeline);
      const { position, isExact } = await log.beforeShutdowns(end);
      if (isExact) {
        const branches = await branchesOf(this.#server, log, end, position);
        const fingerprint = this.timeline === undefined ? null : await log.fingerprint(position);
        this.#found = { history: withFingerprint({ branches }, fingerprint) };
      }
      this.#end = end;
    } catch {
      this.#found = {};
    }
    this.#pending = null;
  }
}

export async function inspect(
  server: Server,
  expected: readonly Branch[],
  signal: AbortSignal,
): Promise<DataHistory> {
  await server.requireDatabase();
  await freeTimelines(server, signal);
  // A backup's log may still be in the archive, and only its recovery shows where it ends.
  const isBackup =
    (await server.text("backup_label")) !== null || (await server.text("recovery.signal")) !== null;
  if (isBackup) await server.startReadOnly(signal);
  const role = await server.role(signal);
  if (isBackup && role === null) throw new DatabaseError("PostgreSQL is still recovering a backup");
  const { timeline, stored } =
    role === "primary"
      ? await server.sql.row<{ timeline: number; stored: number | null }>(
          `${TIMELINE} AS timeline, ${FLUSHED_WHOLE} AS stored`,
          signal,
        )
      : { timeline: undefined, stored: role === null ? null : await endOfReplay(server, signal) };
  const log = await Log.open(server, signal, timeline);
  const end = stored ?? (await log.endOfRecovery());
  const branches = await branchesOf(server, log, end, (await log.beforeShutdowns(end)).position);
  const differences = await Promise.all(expected.map((branch) => isRewritten(log, branches, branch)));
  return { branches, isRewritten: differences.includes(true) };
}

/** Where a standby's replay has ended. Null: a promotion would first replay the rest of the log. */
async function endOfReplay({ sql }: Server, signal: AbortSignal): Promise<number | null> {
  const hasTarget = await sql.holds(HAS_TARGET, signal);
  const hasEnded = `${IS_IDLE} OR (${hasTarget} AND pg_get_wal_replay_pause_state() = 'paused')`;
  if (await poll(() => sql.holds(hasEnded, signal), signal, REPLAY_MS))
    return Number(await sql.run("SELECT pg_last_wal_replay_lsn() - '0/0'", signal));
  if (hasTarget) throw new DatabaseError("PostgreSQL has not reached its recovery target yet");
  return null;
}

/** The highest timeline of this database among the branches; 0: none. */
export async function lastTimeline(server: Server, branches: readonly Branch[] = []): Promise<number> {
  if (branches.length === 0) return 0;
  const { system } = await server.control();
  return Math.max(...branches.map(({ id }) => (id.startsWith(`${system}:`) ? timelineOf(id) : 0)));
}

/** Stops a primary that a standby on an abandoned timeline could follow, so that a promotion begins a new one. */
export async function leaveTimelines(server: Server, last: number, signal: AbortSignal): Promise<void> {
  if (last === 0 || (await server.role(signal)) !== "primary") return;
  if (await server.sql.holds(`${TIMELINE} <= ${last}`, signal)) await server.stop(0, signal);
}

/** Makes the running server's promotion skip the numbers up to `last`: it takes the first without a history file. */
export async function reserveTimelines(server: Server, last: number, signal: AbortSignal): Promise<void> {
  if (last === 0) return;
  for (let next = (await Log.open(server, signal)).timeline + 1; next <= last; next++)
    if ((await server.text(historyFile(next))) === null)
      await server.shell(
        "reserving a timeline",
        'dd of=pg_wal/xlogtemp.0 conv=fsync status=none; mv pg_wal/xlogtemp.0 "$1"; sync -d pg_wal',
        [historyFile(next)],
        { stdinText: ABANDONED },
      );
}

/** Removes the reservations of an interrupted promotion. The server would try to follow them, and fail to start. */
export async function freeTimelines(server: Server, signal: AbortSignal): Promise<void> {
  const names: string[] = [];
  let next = (await Log.open(server, signal)).timeline + 1;
  for (; (await server.text(historyFile(next))) === ABANDONED; next++) names.push(historyFile(next));
  if (names.length === 0 || (await server.text(historyFile(next))) !== null) return;
  if ((await server.postmaster()) === null) await server.shell("removing a history file", 'rm "$@"', names);
}
