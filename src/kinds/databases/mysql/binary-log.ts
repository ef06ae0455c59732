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
import { FILE_BYTES, positionOf, type State } from "./state.js";

/** Offsets in a file: its creation time, and the same time again only if a start of the server created it. */
const [CREATED_AT, STARTED_AT] = [4, 75];
/** MySQL's encrypted files begin with another byte. */
const PLAIN = 0xfe;

interface Header {
  readonly createdAt: number;
  readonly isAfterStart: boolean;
}

/** A binary log's header; null if the file is gone, encrypted or unreadable. */
async function headerOf(file: string): Promise<Header | null> {
  const bytes = await readPart(file, 0, STARTED_AT + 4).catch(() => null);
  if (bytes?.[0] !== PLAIN) return null;
  return { createdAt: bytes.readUInt32LE(CREATED_AT), isAfterStart: bytes.readUInt32LE(STARTED_AT) !== 0 };
}

/** The paths of the server's binary logs, oldest first. */
async function filesOf(session: Session, { logFile }: State, signal: AbortSignal): Promise<string[]> {
  const names = logFile === "" ? [] : await session.column("SHOW BINARY LOGS", signal);
  return names.map((name) => join(dirname(logFile), name));
}

/** The GTIDs that are neither in this file nor in a later one. Null: a crash cut off the file's list. */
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
  const files = await filesOf(server.sql, await server.state(signal), signal);
  for (const [at, file] of [...files.entries()].reverse()) {
    const earlier = await gtidsBefore(server, file, signal);
    if (earlier !== null && isWithin(earlier, known)) return files.slice(at);
  }
  return [];
}

/** A restored server, or a reset, uses a file's name again, so its creation time is a part of its id. */
export async function fileId(file: string): Promise<string | null> {
  const header = await headerOf(file);
  return header && `${header.createdAt} ${basename(file)}`;
}

/** When the server's process started, in the seconds in which its files are dated. NaN: it does not say. */
export async function startedAt(
  { dialect }: Server,
  session: Session,
  signal?: AbortSignal,
): Promise<number> {
  const query = `SELECT UNIX_TIMESTAMP() - variable_value FROM ${dialect.statusTable} WHERE variable_name = 'Uptime'`;
  return Number((await session.column(query, signal))[0]);
}

/** The id of the current binary log. If its header is unreadable, the id has `~` and the server's start time. */
export async function currentId(server: Server, session: Session, logFile: string): Promise<string | null> {
  const id = await fileId(logFile);
  if (id !== null || logFile === "") return id;
  const started = await startedAt(server, session);
  return Number.isNaN(started) ? null : `~${started} ${basename(logFile)}`;
}

interface Sequel {
  /** The files that were certainly begun after the given one, oldest first. */
  readonly later: readonly { readonly path: string; readonly header: Header | null }[];
  /** None of them has been purged. */
  readonly isWhole: boolean;
  /** The process that wrote the given file is still running. */
  readonly isSameProcess: boolean;
}

async function filesAfter(
  server: Server,
  session: Session,
  state: State,
  id: string,
  signal: AbortSignal,
): Promise<Sequel> {
  const [, isUndated, time, name = ""] = /^(~?)(\d+) (.*)/.exec(id) ?? [];
  const hasFile = (await fileId(join(dirname(state.logFile), name))) === id;
  const started = await startedAt(server, session, signal);
  const later: Sequel["later"][number][] = [];
  for (const path of await filesOf(session, state, signal)) {
    const header = await headerOf(path);
    const isNewer = isUndated
      ? path === state.logFile && started > Number(time)
      : header !== null && header.createdAt > Number(time);
    // The clock may have been set back, so it decides only where the numbers cannot.
    if (positionOf(path) > positionOf(name) || (!hasFile && isNewer)) later.push({ path, header });
  }
  const isWhole = hasFile || positionOf(later[0]?.path) === positionOf(name) + FILE_BYTES;
  return { later, isWhole, isSameProcess: started <= Number(time) };
}

/** Whether the server certainly has not been started since it wrote that file. */
function hasKeptRunning({ later, isWhole, isSameProcess }: Sequel): boolean {
  if (later.some(({ header }) => header?.isAfterStart)) return false;
  return isSameProcess || (isWhole && later.every(({ header }) => header !== null));
}

/**
 * A newer value for the mark's `openedIn`, if the primary has only rotated its log since. After a crash, the files from
 * that one on must still be there, and a primary may run for much longer than it keeps them.
 */
export async function rotatedId(
  server: Server,
  session: Session,
  state: State,
  openedIn: string,
  signal: AbortSignal,
): Promise<string | null> {
  if (openedIn.endsWith(` ${basename(state.logFile)}`)) return null;
  const id = await currentId(server, session, state.logFile);
  return hasKeptRunning(await filesAfter(server, session, state, openedIn, signal)) ? id : null;
}

/** Whether a snapshot of the data directory would leave out the binary log, and with it the GTIDs. */
export async function isLogElsewhere(server: Server, { logFile }: State): Promise<boolean> {
  if (logFile === "") return false;
  // The agent can enter `data`, so a directory that is closed to it counts as elsewhere.
  const logs = await realpath(dirname(logFile)).catch(() => "");
  const data = await realpath(server.path());
  if (logs === data) return false;
  return !logs.startsWith(`${data}/`) || (await stat(logs)).dev !== (await stat(data)).dev;
}

/** How much redo log InnoDB has made durable. */
export async function redoBytes(session: Session, signal?: AbortSignal): Promise<number> {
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
  const file = await currentId(server, session, state.logFile);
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
  // Every later file must begin after those transactions. If the first ones have been purged, that proves nothing.
  for (const { path } of (await filesAfter(server, server.sql, state, file, signal)).later) {
    const gtids = await gtidsBefore(server, path, signal);
    if (gtids !== null) return countOf(gtids, id) < Math.min(logged, Number(count));
  }
  return false;
}

/** How many of the server's own GTIDs are also in `known`. */
export function countShared({ logged, origin }: State, known: string): number {
  return Math.min(countOf(logged, origin), countOf(known, origin));
}

/** Whether the server has written transactions behind its agent's back, under GTIDs that the source has as `known`. */
export async function hasReusedGtids(
  server: Server,
  state: State,
  known: string,
  signal: AbortSignal,
): Promise<boolean | "unknown"> {
  const { executed, origin, upstream } = state;
  const { source, openedIn, isRewritten, trusted = 0 } = await server.mark();
  if (isRewritten) return true;
  const shared = countShared(state, known);
  if (source !== undefined)
    return !isWithin(executed, source.executed, source.origin) && countOf(source.executed, origin) < shared;
  if (shared <= trusted) return false;
  // A replica that was set up by hand is adopted as it is: what it wrote earlier was before its agent's time.
  if (!openedIn) return upstream === null ? "unknown" : false;

  const sequel = await filesAfter(server, server.sql, state, openedIn, signal);
  if (hasKeptRunning(sequel)) return false;
  // The first file that may be from a later start shows what the server had written until then.
  for (const { path, header } of sequel.later.filter((file) => file.header?.isAfterStart !== false)) {
    const gtids = await gtidsBefore(server, path, signal);
    if (gtids === null) continue;
    if (countOf(gtids, origin) < shared) return header === null ? "unknown" : true;
    return sequel.isWhole ? false : "unknown";
  }
  return "unknown";
}
