/** Compares this server's log with the source's, to gather the facts for `decideRejoin`. It changes nothing. */
import { createHash } from "node:crypto";
import { assert } from "../../../core/base/assert.js";
import { Kept } from "../kept.js";
import { RECEIVED } from "./reading.js";
import { type Count, decideRejoin, type RejoinFacts } from "./rejoin-decision.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import { historyFile, Log, parseHistory, type Span } from "./wal.js";

export interface Source {
  readonly session: Session;
  readonly conninfo: string;
  readonly system: string;
  readonly version: string;
  readonly timeline: number;
  /** The text of that timeline's history file. */
  readonly history: string | null;
}

/** The part of the log that only this site has. */
interface OwnLog {
  /** What an operator's consent names. */
  readonly id: string;
  /** Where it begins; 0: that is unknown. */
  readonly fork: number;
  /** Relative to the data directory. */
  readonly files: readonly string[];
}

export interface Surplus extends OwnLog {
  /** Null: they cannot be counted. */
  readonly transactions: number | null;
}

/** A decision, with the log that carrying it out would discard. */
export interface Verdict {
  readonly way: "follow" | "rewind" | "copy";
  readonly reason: string;
  readonly surplus?: Surplus;
}

/** `ownLog` is left out only if there is no transaction to discard. */
interface Comparison {
  readonly facts: RejoinFacts;
  readonly ownLog?: OwnLog;
}

export async function compare(server: Server, source: Source, signal: AbortSignal): Promise<Verdict> {
  return verdictOn(await gather(server, source, signal));
}

export function verdictOn({ facts, ownLog }: Comparison): Verdict {
  const decision = decideRejoin(facts);
  const { reason } = decision;
  const way = decision.kind === "keep and copy" ? "copy" : decision.kind;
  if (decision.kind === "follow" || decision.discards === 0) return { way, reason };
  assert(ownLog !== undefined, "discarded transactions have a log");
  const transactions = decision.discards === "unknown" ? null : decision.discards;
  return { way, reason, surplus: { ...ownLog, transactions } };
}

async function gather(server: Server, source: Source, signal: AbortSignal): Promise<Comparison> {
  const { session } = source;
  const { system, checkpoint } = await server.control();
  const received =
    (await server.role(signal)) === "standby"
      ? Number(await server.sql.run(`SELECT ${RECEIVED}`, signal))
      : null;
  const replayed =
    received === null ? 0 : Number(await server.sql.run("SELECT pg_last_wal_replay_lsn() - '0/0'", signal));
  const log = await Log.open(server, signal);
  const theirs = parseHistory(source.history, source.timeline);
  const common = commonTimelines(log.history, theirs);
  const hasOwnTimeline = common.length < log.history.length;
  const shared = system === source.system ? common : [];
  const isSameTimelineNumber = log.timeline === source.timeline;
  const isOnSameTimeline = isSameTimelineNumber && !hasOwnTimeline;
  const matches = (end: number): Promise<boolean | null> => log.matches(session, theirs, end);
  // The source's position is read after our own, so that a standby that streams is never ahead of it.
  const findFork = async (): Promise<number> =>
    Math.min(
      shared.at(-1)?.end ?? 0,
      theirs[shared.length - 1]?.end ?? 0,
      Number(await session.run("SELECT pg_current_wal_flush_lsn() - '0/0'", signal)),
    );

  // The common case needs no scan of the log: a standby has lost its stream.
  if (received !== null && isOnSameTimeline && received <= (await findFork()) && (await matches(received)))
    return { facts: { log: "behind", sourceHasRest: true } };

  const end = await log.end();
  const logSince = (fork: number): OwnLog => ({
    id: createHash("sha256")
      .update(`${system} ${log.timeline} ${end ?? checkpoint} ${source.system} ${fork}`)
      .digest("hex")
      .slice(0, 12),
    fork,
    files: [
      ...log.segmentsBetween(fork, end ?? 0).map((name) => `pg_wal/${name}`),
      ...(log.history.length > 1 ? [historyFile(log.timeline)] : []),
    ],
  });
  const wholeLog = logSince(0);
  if (shared.length === 0) return { facts: { log: "unrelated" }, ownLog: wholeLog };
  if (end === null) return { facts: { log: "unknown" }, ownLog: wholeLog };
  // Only a running server shows that its log was overwritten, so an earlier attempt's finding must outlast a stop.
  if ((await new Kept(server.place).last())?.id === wholeLog.id)
    return { facts: { log: "unknown" }, ownLog: wholeLog };

  const fork = await findFork();
  const isOverwritten =
    received !== null && ((replayed > fork && end <= fork) || (await log.isOverwritten(replayed)));
  if (isOverwritten === "unknown") return { facts: { log: "unknown" }, ownLog: wholeLog };
  if (isOverwritten) return { facts: { log: "overwritten" }, ownLog: wholeLog };

  const countSince = async (from: number): Promise<Count> =>
    end <= from ? 0 : ((await log.commitsBetween(from, end)) ?? "unknown");
  // A primary with less of its own timeline than the source has was restored, and may have been written to since.
  const mayBeRestored = async (): Promise<boolean> =>
    (await server.wasPrimary()) && (isOnSameTimeline || (await log.endOfRecovery()) < fork);
  const isSame = await matches(Math.min(end, fork));
  if (isSame === false || (isSame === null && (await mayBeRestored()))) {
    // An older copy may differ only by what its restarts have added.
    const { position } = await log.beforeShutdowns(await log.endOfRecovery());
    if (position <= fork && (await matches(position)))
      return { facts: { log: "rewritten", ownTransactions: 0 } };
    // A restored source begins its new timeline only after the records of its own crash recovery.
    const isSourceRestored = !isSameTimelineNumber && !hasOwnTimeline && !(await server.wasPrimary());
    const difference = isSourceRestored
      ? await log.firstDifference(session, theirs, Math.min(end, fork))
      : null;
    const actualFork = difference ?? (await lastMatchingBegin(shared, matches));
    const ownTransactions = actualFork === null ? "unknown" : await countSince(actualFork);
    return { facts: { log: "rewritten", ownTransactions }, ownLog: logSince(actualFork ?? 0) };
  }

  if (end > fork || hasOwnTimeline) {
    const [ownTransactions, isSameBeforeFork] = [await countSince(fork), isSame ?? "unknown"] as const;
    return {
      facts: { log: "forked", ownTransactions, isSameBeforeFork, isSameTimelineNumber },
      ownLog: logSince(fork),
    };
  }

  // After a switch of segments, the standby needs only the next one.
  const hasNext = `(pg_stat_file('pg_wal/${log.segment(theirs, received ?? end)}', true)).size > 0`;
  return { facts: { log: "behind", sourceHasRest: isSame ?? (await session.holds(hasNext, signal)) } };
}

/** Our timelines, up to the first that the source does not have with the same beginning. */
function commonTimelines(ours: readonly Span[], theirs: readonly Span[]): readonly Span[] {
  const firstOwn = ours.findIndex(
    ({ timeline, begin }, at) => theirs[at]?.timeline !== timeline || theirs[at].begin !== begin,
  );
  return firstOwn < 0 ? ours : ours.slice(0, firstOwn);
}

/** The beginning of the newest timeline before which both servers have the same bytes. Null: there is none. */
async function lastMatchingBegin(
  shared: readonly Span[],
  matches: (end: number) => Promise<boolean | null>,
): Promise<number | null> {
  for (const { begin } of shared.slice(1).reverse()) if (await matches(begin)) return begin;
  return null;
}
