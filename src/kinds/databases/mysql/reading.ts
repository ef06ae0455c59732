/** Turns the server's state into the core's facts. The timeline is the site in whose binary log the position is. */
import type { SiteId } from "../../../core/base/ids.js";
import type { DataFacts, Follower } from "../../../core/model/database/data.js";
import { withFingerprint } from "../../../core/model/database/history.js";
import { withDeadline } from "../../../io/deadline.js";
import { silent } from "../driver.js";
import { addressOf } from "../hosts.js";
import { fingerprintOf } from "./binary-log.js";
import { needsExamining } from "./errant.js";
import { countByOrigin, isWithin } from "./gtids.js";
import { activityOf, historyOf, lacksOwn } from "./history.js";
import { hasOld } from "./old-data.js";
import { followedSite } from "./replica.js";
import { type Mark, OLD, type Server } from "./server.js";
import { codeOf, type Session } from "./session.js";
import { FILE_BYTES, isStreaming, positionOf, readState, type State } from "./state.js";
import { Writes } from "./writes.js";

/** A later answer of a replica is used by the next reading. */
const ASK_MS = 100;
const BACKLOG_MAX = 3000;
/** What a new stream brings within this time has already waited at the source, as it does during a copy. */
const FIRST_BURST_MS = 5000;

/** A source gets no acknowledgements, so the agent asks each replica how far it is. */
interface Peer {
  readonly site: SiteId;
  readonly session: Session;
  isAsked: boolean;
  /** The last answer of that site's server; null: unknown. */
  state: State | null;
}

export class Reader {
  readonly writes: Writes;
  /** The binary log that the server was writing when it last answered. */
  logFile = "";
  /** The connection on which the server was last seen writable. */
  #writableOn: number | null = null;
  readonly #server: Server;
  readonly #session: Session;
  readonly #peers: readonly Peer[];
  /** The earlier readings whose transactions are not all applied yet. */
  readonly #backlog: { readonly atMs: number; readonly received: string }[] = [];
  #receivingSinceMs: number | null = null;
  /** The last reading at which the replica was receiving. `link` changes with each rejoin. */
  #applied = { link: "", executed: "", position: 0 };
  /** The most transactions of its source that this replica has been seen with. */
  #mostApplied: { readonly origin: string; readonly count: number } | null = null;

  constructor(server: Server) {
    this.#server = server;
    this.#session = server.session();
    this.writes = new Writes(server, this.#session);
    this.#peers = server.others.map((site) => {
      const session = server.session(addressOf(server.config, site));
      return { site, session, isAsked: false, state: null };
    });
  }

  close(): void {
    this.#session.end();
    for (const { session } of this.#peers) session.end();
  }

  async read(): Promise<DataFacts> {
    const server = this.#server;
    const mark = await server.mark();
    if (mark.role === "rebuilding") {
      this.#receivingSinceMs = null;
      this.#mostApplied = null;
      const isKept = !mark.hasOldFiles && (await hasOld(server));
      const where = isKept ? `; the old database is in ${server.path(OLD)}` : "";
      return silent("stopped", `a flashback or copy has not finished${where}`);
    }
    const ask = (): Promise<State> => server.state(undefined, this.#session);
    const state = await ask()
      .catch(ask)
      .catch((error: Error) => error);
    if (state instanceof Error) return this.#withoutAnswer(state, mark);
    // Jobs get their connection before they need it: by then the server may be full.
    if (!server.sql.isOpen) void server.sql.run("DO 0").catch(() => {});
    const { isWritable, upstream, position } = state;
    const applyMs = this.#applyMs(state);
    const history = historyOf(state, mark);
    this.logFile = state.logFile;
    const hasOldTables = await server.oldTables.areSeen(this.#session, state);
    if (isWritable) this.#writableOn = this.#session.connections;
    // Neither the agent nor a restart has made the server read-only. As a standby, it would be promoted again.
    const isClosedByHand =
      server.isOpened && mark.role === "primary" && this.#writableOn === this.#session.connections;
    if (isWritable || ((mark.role === "held" || isClosedByHand) && upstream === null)) {
      this.#mostApplied = null;
      const followers = (await Promise.all(this.#peers.map((peer) => this.#follower(peer, state)))).flat();
      // A test write may have begun since the mark was read.
      const activity = activityOf(state, await server.mark());
      return {
        role: "primary",
        timeline: server.place.site,
        position,
        history: withFingerprint(
          history,
          await fingerprintOf(server, this.#session, state, mark.restore?.serverId ?? state.origin),
        ),
        activity,
        followers,
        holdsCommits: !isWritable && !isClosedByHand,
      };
    }
    const gap = hasOldTables
      ? "its tables are older than its binary log"
      : (await this.#hasGap(state, mark)) && "it lacks transactions from its own time as the primary";
    // A rejoin that has yet to remove the old database must be repeated.
    const following = gap || (await hasOld(server)) ? undefined : followedSite(state, mark);
    const problem = gap || problemOf(state, mark);
    return {
      role: "standby",
      timeline: (upstream ?? mark.source)?.site ?? "none",
      position: this.#position(state, mark),
      // Without a history, the core compares its position with what it has confirmed (confirmations.ts).
      ...(!this.#hasGoneBack(state, mark) && { history }),
      applyMs,
      ...(following && { following }),
      ...(problem && { problem }),
      ...(needsExamining(state, mark) && { needsUpkeep: true }),
    };
  }

  async #follower(peer: Peer, own: State): Promise<Follower[]> {
    if (!peer.isAsked && own.replicas.length > 0) await withDeadline(this.#ask(peer), ASK_MS, null);
    if (peer.state === null || !isStreaming(peer.state, own)) {
      peer.state = null;
      return [];
    }
    const [{ site }, { upstream }] = [peer, peer.state];
    const position =
      upstream?.site === this.#server.place.site ? Math.min(upstream.position, own.position) : 0;
    const [from = 0, to = 0] = [position, own.position].map((one) => one - (one % FILE_BYTES));
    if (from === to || position === 0) return [{ site, position }];
    // The replica is in an earlier file, and only the source knows how much shorter than FILE_BYTES those are.
    const [files = []] = await this.#session.run("SHOW BINARY LOGS").catch(() => []);
    const unused = files
      .filter(({ Log_name }) => positionOf(Log_name) >= from && positionOf(Log_name) < to)
      .reduce((sum, { File_size }) => sum + FILE_BYTES - Number(File_size), 0);
    return [{ site, position: Math.max(0, position + unused) }];
  }

  /** The source is asked once after each start of this server, which may have been restored meanwhile. */
  async #hasGap(own: State, mark: Mark): Promise<boolean> {
    const source = this.#peers.find(({ site }) => site === mark.source?.site);
    for (const peer of this.#peers) if (peer !== source || peer.state?.upstream) peer.state = null;
    if (source === undefined) return false;
    if (source.state === null && !source.isAsked && own.upstream?.isReceiving)
      await withDeadline(this.#ask(source), ASK_MS, null);
    return source.state !== null && lacksOwn(own, mark, source.state);
  }

  async #ask(peer: Peer): Promise<void> {
    peer.isAsked = true;
    peer.state = await readState(this.#server, peer.session).catch(() => null);
    peer.isAsked = false;
  }

  /** Whether this replica lacks transactions that it had applied. A crash takes none of those, but a restore does. */
  #hasGoneBack(state: State, mark: Mark): boolean {
    const [most, counts, origin] = [this.#mostApplied, countByOrigin(state.executed), mark.source?.origin];
    const isShort = most !== null && (counts.get(most.origin) ?? 0) < most.count;
    if (isShort && origin === most.origin) return true;
    if (origin === undefined || followedSite(state, mark) === undefined) return isShort;
    this.#mostApplied = { origin, count: counts.get(origin) ?? 0 };
    return false;
  }

  /** After a crash, MariaDB knows its GTIDs, but not where they were in the source's log. */
  #position({ upstream, executed }: State, mark: Mark): number {
    if (upstream === null) return mark.position ?? 0;
    const link = JSON.stringify([upstream.site, mark.source]);
    if (upstream.isReceiving) this.#applied = { link, executed, position: upstream.applied };
    const isStillTrue = this.#applied.link === link && isWithin(this.#applied.executed, executed);
    return Math.max(upstream.position, isStillTrue ? this.#applied.position : 0);
  }

  /** For how long the oldest unapplied transaction has waited. Seconds_Behind_Source is unknown without a source. */
  #applyMs({ upstream, executed }: State): number {
    const [backlog, atMs] = [this.#backlog, performance.now()];
    this.#receivingSinceMs = upstream?.isReceiving ? (this.#receivingSinceMs ?? atMs) : null;
    if (upstream === null || isWithin(upstream.received, executed)) {
      backlog.length = 0;
      return 0;
    }
    if (backlog.length < BACKLOG_MAX) backlog.push({ atMs, received: upstream.received });
    while (backlog[0] !== undefined && isWithin(backlog[0].received, executed)) backlog.shift();
    const oldestMs = backlog[0]?.atMs ?? 0;
    const { SQL_Delay, Seconds_Behind_Source } = upstream.status;
    const isFromBefore = oldestMs < (this.#receivingSinceMs ?? 0) + FIRST_BURST_MS;
    const seconds = Math.max(Number(SQL_Delay), (isFromBefore && Number(Seconds_Behind_Source)) || 0);
    return Math.round(Math.max(atMs - oldestMs, 1000 * seconds));
  }

  async #withoutAnswer(error: Error, { role }: Mark): Promise<DataFacts> {
    const server = this.#server;
    for (const peer of this.#peers) peer.state = null;
    if ((await server.contents()) === "empty") return silent("empty", `${server.path()} is empty`);
    const startsWritable = !(await server.startsReadOnly());
    if (!(await server.isRunning()))
      return { ...silent("stopped", `${server.dialect.name} is not running`), startsWritable };
    const isReadOnly = !startsWritable && (role === "replica" || (await this.#isClosed(error)));
    return silent(isReadOnly ? "stopped" : "unknown", error.message);
  }

  /** Nobody listens during crash recovery or a shutdown. A missing socket alone may just have been deleted. */
  async #isClosed(error: Error): Promise<boolean> {
    if (codeOf(error) !== "ENOENT") return codeOf(error) === "ECONNREFUSED";
    const server = this.#server;
    const answer = await server.remote(server.place.site, (own) => own.run("DO 0")).catch(codeOf);
    return answer === "ECONNREFUSED";
  }
}

function problemOf({ upstream, executed }: State, { source, reset }: Mark): string | null {
  if (reset !== undefined) return "its errant transactions are being examined";
  if (source === undefined) return "its transactions have not been compared with the primary's";
  if (!isWithin(executed, source.executed, source.origin))
    return "it has errant transactions, which did not come from the primary";
  if (upstream === null || upstream.isApplying) return null;
  // The error's text can quote rows.
  const { Last_SQL_Errno: errno } = upstream.status;
  return errno === "0"
    ? "replication is paused: run START REPLICA"
    : `replication has stopped with error ${errno}: see SHOW REPLICA STATUS`;
}
