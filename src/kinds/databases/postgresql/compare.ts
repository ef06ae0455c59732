/** Decides how this server can become a standby of the source, and what only it has. It changes nothing. */
import { createHash } from "node:crypto";
import { Kept } from "../kept.js";
import { RECEIVED } from "./reading.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import { historyFile, Log, parseHistory } from "./wal.js";

export interface Source {
  readonly session: Session;
  readonly conninfo: string;
  readonly system: string;
  readonly version: string;
  readonly timeline: number;
  /** The text of that timeline's history file. */
  readonly history: string | null;
}

export interface Surplus {
  readonly id: string;
  readonly transactions: number | null;
  readonly fork: number;
  /** The log since the fork, relative to the data directory. */
  readonly files: readonly string[];
}

export interface Verdict {
  readonly way: "follow" | "rewind" | "copy";
  readonly surplus?: Surplus;
}

export async function compare(server: Server, source: Source, signal: AbortSignal): Promise<Verdict> {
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
  const differs = log.history.findIndex(
    ({ timeline, begin }, at) => theirs[at]?.timeline !== timeline || theirs[at].begin !== begin,
  );
  const shared = system !== source.system ? [] : log.history.slice(0, differs < 0 ? undefined : differs);
  const last = shared.at(-1);
  // Asked after our own position, so that a standby that streams is never ahead of it.
  const findFork = async (): Promise<number> =>
    Math.min(
      last?.end ?? 0,
      theirs[shared.length - 1]?.end ?? 0,
      Number(await session.run("SELECT pg_current_wal_flush_lsn() - '0/0'", signal)),
    );

  // The common case needs no scan of the log: a standby has lost its stream.
  if (
    received !== null &&
    differs < 0 &&
    log.timeline === source.timeline &&
    received <= (await findFork()) &&
    (await log.matches(session, theirs, received))
  )
    return { way: "follow" };

  const end = await log.end();
  const surplus = (fork: number, transactions: number | null): Surplus => ({
    id: createHash("sha256")
      .update(`${system} ${log.timeline} ${end ?? checkpoint} ${source.system} ${fork}`)
      .digest("hex")
      .slice(0, 12),
    transactions,
    fork,
    files: [
      ...log.segmentsBetween(fork, end ?? 0).map((name) => `pg_wal/${name}`),
      ...(log.history.length > 1 ? [historyFile(log.timeline)] : []),
    ],
  });
  const uncounted: Verdict = { way: "copy", surplus: surplus(0, null) };
  if (last === undefined || end === null) return uncounted;
  // Only a running server shows that its log was overwritten, so that finding must outlast a stop.
  if ((await new Kept(server.place).last())?.id === uncounted.surplus?.id) return uncounted;
  const since = async (fork: number, way: Verdict["way"]): Promise<Verdict> => {
    const transactions = end <= fork ? 0 : await log.commitsBetween(fork, end);
    return {
      way: transactions === null ? "copy" : way,
      ...(transactions === 0 ? {} : { surplus: surplus(fork, transactions) }),
    };
  };

  const fork = await findFork();
  // It has applied records that a later stream has overwritten.
  if ((replayed > fork && end <= fork) || (await log.isOverwritten(replayed))) return uncounted;
  const isSame = await log.matches(session, theirs, Math.min(end, fork));
  const isSameNumber = log.timeline === source.timeline;
  // A primary with less of its own timeline than the source has was restored, and may have been written to since.
  const isSuspect = async (): Promise<boolean> =>
    (await server.wasPrimary()) && ((isSameNumber && differs < 0) || (await log.endOfRecovery()) < fork);
  if (isSame === false || (isSame === null && (await isSuspect()))) {
    // An older copy may differ only by what its restarts have added.
    const { position } = await log.beforeShutdowns(await log.endOfRecovery());
    if (position <= fork && (await log.matches(session, theirs, position))) return { way: "copy" };
    // The histories are wrong about the fork, and pg_rewind would believe them.
    // A restored source begins its new timeline only after the records of its own crash recovery.
    const isAfterRestore = !isSameNumber && differs < 0 && !(await server.wasPrimary());
    const actual = isAfterRestore ? await log.firstDifference(session, theirs, Math.min(end, fork)) : null;
    if (actual !== null) return since(actual, "copy");
    for (const { begin } of shared.slice(1).reverse())
      if (await log.matches(session, theirs, begin)) return since(begin, "copy");
    return uncounted;
  }
  if (end > fork || differs >= 0) return since(fork, isSame && !isSameNumber ? "rewind" : "copy");
  // After a switch of segments, it needs only the next one.
  const next = `pg_wal/${log.segment(theirs, received ?? end)}`;
  return {
    way:
      isSame || (await session.holds(`(pg_stat_file('${next}', true)).size > 0`, signal)) ? "follow" : "copy",
  };
}
