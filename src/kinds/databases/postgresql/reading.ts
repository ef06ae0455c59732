/** Reads the server's role and positions, on a connection of its own. */

import type { SiteId } from "../../../core/base/ids.js";
import type { DataFacts } from "../../../core/model/database/data.js";
import { abortAfter } from "../../../io/deadline.js";
import { oneLine } from "../../../io/log/printable.js";
import { silent } from "../driver.js";
import { CrashWatch } from "./crash.js";
import { FLUSHED_WHOLE, HistoryMeter, IS_IDLE, TIMELINE } from "./history.js";
import { isRunning, readPidFile } from "./processes.js";
import { RecoveryWatch } from "./recoveries.js";
import { BLOCKER } from "./replay.js";
import { type Server, SIGNAL } from "./server.js";
import type { Session } from "./session.js";
import { HOLD, IS_DURABLE, NO_STANDBY, slotOf, standbyNames } from "./settings.js";
import { SilenceWatch } from "./silence.js";
import { StopWatch } from "./stops.js";
import { RECEIVED, STREAMS, type Stream, type Streams } from "./streams.js";
import { Log } from "./wal.js";
import { Writes } from "./writes.js";

export { RECEIVED, TIMELINE };

/** SQL, on a primary. Test writes take a transaction id, but change no row. */
const ACTIVITY = `CASE WHEN current_setting('track_counts')::bool
  THEN (SELECT sum(tup_inserted + tup_updated + tup_deleted) FROM pg_stat_database)::text
  ELSE pg_current_snapshot()::text END`;

function newest(pattern: string): string {
  return `(SELECT ('x' || left(max(f), 8))::bit(32)::int FROM pg_ls_dir('pg_wal', false, false) f WHERE f ~ '^[0-9A-F]{8}${pattern}$')`;
}

/**
 * SQL: the standby streams the newest timeline that it has heard of, and the log fits. A record that does not fit
 * ends the receiver at once, so a young receiver counts only when all is replayed. The subquery reads the source's
 * position after our own.
 */
export const followsSql = (
  server: Server,
): string => `EXISTS (SELECT FROM pg_stat_wal_receiver r JOIN pg_stat_activity a USING (pid)
  WHERE status = 'streaming' AND ${server.isUpstream}
  AND received_tli >= coalesce(${newest(".history")}, 1)
  AND pg_last_wal_replay_lsn() <= (SELECT greatest(latest_end_lsn, receive_start_lsn) FROM pg_stat_wal_receiver)
  AND (greatest(latest_end_lsn, flushed_lsn) <= pg_last_wal_replay_lsn() OR abs(extract(epoch FROM now() - backend_start)) > 0.3))`;

interface Primary {
  readonly backend: number;
  readonly timeline: number;
  readonly position: number;
  readonly whole: number | null;
  readonly activity: string;
  readonly streams: readonly Stream[];
  readonly names: string;
  readonly durable: boolean;
  readonly served: boolean;
  readonly retained: number;
}

interface Standby {
  readonly backend: number;
  readonly timeline: number;
  readonly position: number;
  readonly replayed: number;
  readonly idle: boolean;
  readonly paused: boolean;
  readonly blocker: string | null;
  readonly upstream: string | null;
}

const query = (server: Server): string => `SELECT pg_is_in_recovery() AS standby \\gset
\\if :standby
SELECT json_build_object('backend', pg_backend_pid(), 'timeline', ${newest("[0-9A-F]{16}")},
  'replayed', pg_last_wal_replay_lsn() - '0/0', 'position', ${RECEIVED},
  'idle', ${IS_IDLE}, 'blocker', ${BLOCKER},
  'paused', pg_is_in_recovery() AND pg_is_wal_replay_paused(),
  'upstream', CASE WHEN ${followsSql(server)} THEN current_setting('primary_conninfo') END);
\\else
SELECT json_build_object('backend', pg_backend_pid(), 'timeline', ${TIMELINE},
  'streams', ${STREAMS},
  'position', pg_current_wal_flush_lsn() - '0/0', 'whole', ${FLUSHED_WHOLE}, 'activity', ${ACTIVITY},
  'names', current_setting('synchronous_standby_names'), 'durable', ${IS_DURABLE},
  'served', EXISTS (SELECT FROM pg_stat_replication WHERE sync_priority > 0),
  'retained', (SELECT greatest(0, max(pg_current_wal_lsn() - restart_lsn)) FROM pg_replication_slots WHERE slot_name ~ '^pointsman_'));
\\endif
`;

/** A standby that has paused by itself shuts down when it is resumed. */
const PAUSED =
  "replay is paused: if its log asks for a higher setting, such as max_connections, raise that and restart; otherwise run SELECT pg_wal_replay_resume()";
const OVERWRITTEN =
  "a restored server has overwritten the end of its log, so a restart or a promotion would lose its last writes: dump what you need while it runs";
const RECOVERING = /the database system is (in recovery mode|not yet accepting connections)/;
/** The speed of replay until it has been measured. Unit: bytes per ms. */
const ASSUMED_SPEED = 32_000;

export class Reader {
  readonly session: Session;
  readonly writes: Writes;
  readonly silence: SilenceWatch;
  readonly #server: Server;
  readonly #crashes: CrashWatch;
  readonly #recoveries = new RecoveryWatch();
  readonly #streams: Streams;
  readonly #stops: StopWatch;
  /** The reading since which replay has been behind. */
  #behind: (Standby & { readonly atMs: number }) | null = null;
  #meter: HistoryMeter | null = null;
  #scan: { readonly position: number; readonly isOverwritten: Promise<boolean> } | null = null;

  constructor(server: Server, streams: Streams) {
    this.#streams = streams;
    this.#server = server;
    this.#stops = new StopWatch(server);
    this.#crashes = new CrashWatch(server);
    this.silence = new SilenceWatch(server);
    this.session = server.local({ onlyReads: true });
    this.writes = new Writes(this.session);
  }

  async read(isJobRunning: boolean): Promise<DataFacts> {
    const server = this.#server;
    // First, because a failover waits for this reading, and a psql that fails takes longer.
    if (await this.#crashes.hasCrashed()) {
      this.session.close();
      return { ...(await this.#withoutAnswer("its postmaster has died", isJobRunning)), hasCrashed: true };
    }
    const pidFile = await readPidFile(server);
    if (pidFile.status === "stopping") {
      this.#crashes.onStopping();
      // A smart shutdown waits for every connection.
      this.session.close();
      server.sql.close();
    }
    const wasOpen = this.session.isOpen;
    const row = await this.session.run(query(server)).then(
      (text): Primary | Standby => JSON.parse(text),
      (error: Error) => error,
    );
    if (row instanceof Error)
      return wasOpen ? this.read(isJobRunning) : this.#withoutAnswer(row.message, isJobRunning);
    this.#stops.onAnswered();
    this.silence.onAnswered();
    // Patroni restarts the server itself.
    if (!server.isUnderPatroni) await this.#crashes.onAnswered(pidFile);
    // Jobs get their connection before they need it: by then the server may be full.
    if (!wasOpen && !isJobRunning) void server.role(new AbortController().signal);
    const written = "names" in row ? row.timeline : undefined;
    if (!wasOpen || this.#meter === null || this.#meter.timeline !== written)
      this.#meter = new HistoryMeter(server, written);
    const meter = this.#meter;
    const recovery = await this.#recoveries.onAnswered(this.session, pidFile.pid, row.backend);
    if ("names" in row) {
      const [history, streams] = await Promise.all([
        meter.read(row.whole),
        this.#streams.evaluate(row.streams),
      ]);
      return { ...this.#primary(row), ...history, ...streams, ...recovery };
    }
    if (!isJobRunning && (await server.isPromoting()))
      return silent("unknown", "PostgreSQL is being promoted");
    const following = server.followed(row.upstream ?? "");
    return {
      role: "standby",
      timeline: `${row.timeline}`,
      position: Math.max(row.position, following === undefined ? await meter.stored(row.replayed) : 0),
      ...(await meter.read(row.replayed)),
      applyMs: Math.round(Math.min(this.#applyMs(row), 86_400_000)),
      ...(following === undefined ? {} : { following }),
      ...(following === undefined && (await this.#isOverwritten(row)) && { problem: OVERWRITTEN }),
      ...(row.blocker !== null && { blockingReader: oneLine(row.blocker) }),
      ...(row.paused ? { problem: PAUSED } : {}),
      ...recovery,
    };
  }

  onDrained(): void {
    this.#stops.postpone();
  }

  #primary({ timeline, position, activity, names, durable, served, retained }: Primary): DataFacts {
    const { others, isUnderPatroni } = this.#server;
    const named = others.filter((site: SiteId) => names.split(/\W+/).includes(slotOf(site)));
    const isOurs = names === standbyNames(named) || names === NO_STANDBY;
    return {
      role: "primary",
      timeline: `${timeline}`,
      position,
      activity,
      waitsFor: isOurs && durable ? named : [],
      // The user's own setting matches nobody once their standby has been adopted under our name.
      holdsCommits: names === HOLD || (!isUnderPatroni && names !== "" && !(isOurs && durable) && !served),
      ...(names === NO_STANDBY && { awaitsStandby: true }),
      retainedBytes: retained,
    };
  }

  /** Only log that has arrived and cannot be replayed is suspect. Usually it is the first part of a record. */
  async #isOverwritten({ idle, position, replayed }: Standby): Promise<boolean> {
    if (position === replayed) this.#scan = null;
    else if (idle && this.#scan?.position !== position) {
      // Doubt holds up a rejoin, but must not keep the standby from taking over.
      const scan = Log.open(this.#server, abortAfter(60_000)).then(
        async (log) => (await log.isOverwritten(replayed)) === true,
      );
      // A scan that fails is repeated.
      scan.catch(() => {
        this.#scan = null;
      });
      this.#scan = { position, isOverwritten: scan };
    }
    return this.#scan?.isOverwritten ?? false;
  }

  #applyMs(row: Standby): number {
    const atMs = performance.now();
    if (
      this.#behind === null ||
      row.idle ||
      row.blocker !== null ||
      row.replayed >= this.#behind.position ||
      row.replayed < this.#behind.replayed
    )
      this.#behind = { ...row, atMs };
    const left = row.idle ? 0 : row.position - row.replayed;
    const [tookMs, bytes] = [atMs - this.#behind.atMs, row.replayed - this.#behind.replayed];
    return tookMs < 1000 || bytes === 0 ? Math.max(tookMs, left / ASSUMED_SPEED) : (left * tookMs) / bytes;
  }

  async #withoutAnswer(problem: string, isJobRunning: boolean): Promise<DataFacts> {
    const server = this.#server;
    const contents = await server.contents();
    if (contents === "empty") return silent("empty", `${server.config.data} is empty`);
    if (contents === "half rebuilt") return silent("stopped", "a rewind or copy has not finished");
    const startsWritable = (await server.text(SIGNAL)) === null;
    if (!(await isRunning(server))) {
      const stop = this.#stops.onStopped(isJobRunning);
      return {
        ...silent("stopped", stop.whyStopped ?? "PostgreSQL is not running"),
        ...stop,
        startsWritable,
      };
    }
    const { pid } = await readPidFile(server);
    // A negative pid is that of single-user mode, which precedes a rewind.
    const isReadOnly = pid < 0 || (await server.isStartingReadOnly());
    if (isReadOnly) return silent("stopped", problem);
    // A full log disk ends in a crash. The server says so before pg_control does, but perhaps in another language.
    const isRecovering = RECOVERING.test(problem) || (await server.control()).isInCrashRecovery;
    return { ...silent("unknown", problem), ...(isRecovering && { isRecovering }) };
  }
}
