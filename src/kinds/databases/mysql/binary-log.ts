/**
 * What the files of the binary log show and GTIDs do not. A restored server that somebody makes writable uses its lost
 * transactions' GTIDs again, but in another file, because every start begins a new one.
 */
import { realpath, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Branch } from "../../../core/model/database/history.js";
import { readPart } from "../directory.js";
import { countByOrigin, isWithin } from "./gtids.js";
import type { Server } from "./server.js";
import { quote, type Session } from "./session.js";
import { positionOf, type State } from "./state.js";

/** Offsets in a file: its creation time, and the same time again only if a start of the server created it. */
const [CREATED_AT, STARTED_AT] = [4, 75];
/** MySQL's encrypted files begin with another byte. */
const PLAIN = 0xfe;

/** Null: the file is gone, or encrypted. */
async function headerOf(file: string): Promise<{ createdAt: number; isAfterStart: boolean } | null> {
  const bytes = await readPart(file, 0, STARTED_AT + 4);
  if (bytes?.[0] !== PLAIN) return null;
  return { createdAt: bytes.readUInt32LE(CREATED_AT), isAfterStart: bytes.readUInt32LE(STARTED_AT) !== 0 };
}

/** Their paths, oldest first. */
async function filesOf(server: Server, { logFile }: State, signal: AbortSignal): Promise<string[]> {
  const names = logFile === "" ? [] : await server.sql.column("SHOW BINARY LOGS", signal);
  return names.map((name) => join(dirname(logFile), name));
}

/** The GTIDs that are neither in this file nor in a later one. Null: a crash has left it without that list. */
async function gtidsBefore(
  { sql, dialect }: Server,
  file: string,
  signal: AbortSignal,
): Promise<string | null> {
  const [events = [], [{ unlogged = "" } = {}] = []] = await sql.run(
    `SHOW BINLOG EVENTS IN ${quote(basename(file))} LIMIT 3; SELECT ${dialect.sql.unlogged} unlogged`,
    signal,
  );
  const list = events.find(({ Event_type }) => Event_type === "Gtid_list" || Event_type === "Previous_gtids");
  return list === undefined ? null : `${list["Info"]},${unlogged}`;
}

function countOf(gtids: string, origin: string): number {
  return countByOrigin(gtids).get(origin) ?? 0;
}

/** The files that hold what is not `known`; none if some of that has been purged. */
export async function filesBeyond(server: Server, known: string, signal: AbortSignal): Promise<string[]> {
  const files = await filesOf(server, await server.state(signal), signal);
  for (const [at, file] of [...files.entries()].reverse()) {
    const earlier = await gtidsBefore(server, file, signal);
    if (earlier !== null && isWithin(earlier, known)) return files.slice(at);
  }
  return [];
}

/** A restored server, or a reset, uses a file's name again, so its creation time is a part of its id. */
export async function fileId(file: string): Promise<string | null> {
  const header = await headerOf(file).catch(() => null);
  return header && `${header.createdAt} ${basename(file)}`;
}

interface Restart {
  /** What the server had at that start. */
  readonly gtids: string;
  /** False: the given file is gone, so that of an earlier start may be gone too. */
  readonly isFirst: boolean;
}

/** The server's next start after it wrote the file with that id; null: none is known. */
async function restartAfter(
  server: Server,
  state: State,
  id: string,
  signal: AbortSignal,
): Promise<Restart | null> {
  const [createdAt, name] = [Number.parseInt(id, 10), id.slice(id.indexOf(" ") + 1)];
  const hasFile = (await fileId(join(dirname(state.logFile), name))) === id;
  for (const file of await filesOf(server, state, signal)) {
    const header = await headerOf(file);
    if (header === null || !header.isAfterStart) continue;
    // The clock may have been set back, so it decides only where the numbers cannot.
    const isLater = positionOf(file) > positionOf(name) || (!hasFile && header.createdAt > createdAt);
    const gtids = isLater ? await gtidsBefore(server, file, signal) : null;
    if (gtids !== null) return { gtids, isFirst: hasFile };
  }
  return null;
}

/** Whether a snapshot of the data directory would leave out the binary log, and with it the GTIDs. */
export async function isLogElsewhere(server: Server, { logFile }: State): Promise<boolean> {
  if (logFile === "") return false;
  const [logs, data] = await Promise.all([realpath(dirname(logFile)), realpath(server.path())]);
  if (logs === data) return false;
  return !logs.startsWith(`${data}/`) || (await stat(logs)).dev !== (await stat(data)).dev;
}

/** How much redo log InnoDB has made durable. */
async function redoBytes(session: Session, signal?: AbortSignal): Promise<number> {
  const [[row] = []] = await session.run(
    "SHOW GLOBAL STATUS WHERE Variable_name IN ('Innodb_lsn_flushed', 'Innodb_redo_log_flushed_to_disk_lsn')",
    signal,
  );
  return Number(row?.["Value"] ?? 0);
}

/** Says by which file the server had logged its own transactions. An offset would not survive crash recovery. */
export async function fingerprintOf(
  server: Server,
  session: Session,
  state: State,
  origin: string,
): Promise<string | null> {
  const file = await fileId(state.logFile);
  if (file === null) return null;
  const redo = (await isLogElsewhere(server, state)) ? await redoBytes(session) : 0;
  return `${countOf(state.logged, origin)} ${redo} ${file}`;
}

/** Whether the server's tables lack transactions of the branch's fingerprint, whatever its GTIDs say. */
export async function isRewritten(
  server: Server,
  state: State,
  { id, fingerprint = "" }: Branch,
  signal: AbortSignal,
): Promise<boolean> {
  const [, count, redo, file] = /^(\d+) (\d+) (.+)/.exec(fingerprint) ?? [];
  if (file === undefined) return false;
  const logged = countOf(state.logged, id);
  if (logged >= Number(count) && (await redoBytes(server.sql, signal)) < Number(redo)) return true;
  const restart = await restartAfter(server, state, file, signal);
  return restart !== null && countOf(restart.gtids, id) < Math.min(logged, Number(count));
}

/**
 * Whether the server has written transactions behind its agent's back, under GTIDs that the source has as `known`.
 * Null: that cannot be determined.
 */
export async function hasReusedGtids(
  server: Server,
  state: State,
  known: string,
  signal: AbortSignal,
): Promise<boolean | null> {
  const { executed, logged, origin } = state;
  const { source, openedIn, isRewritten } = await server.mark();
  if (isRewritten) return true;
  const shared = Math.min(countOf(logged, origin), countOf(known, origin));
  if (source !== undefined) {
    if (isWithin(executed, source.executed, source.origin)) return false;
    return countOf(source.executed, origin) < shared ? true : null;
  }
  const restart = openedIn ? await restartAfter(server, state, openedIn, signal) : null;
  if (restart !== null && countOf(restart.gtids, origin) < shared) return true;
  return restart?.isFirst ? false : null;
}
