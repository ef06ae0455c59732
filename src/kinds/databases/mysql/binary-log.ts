/**
 * What the files of the binary log show and GTIDs do not. A restored server that somebody makes writable uses its lost
 * transactions' GTIDs again, but in another file, because every start begins a new one.
 */
import { basename, dirname, join } from "node:path";
import type { Branch } from "../../../core/model/data-history.js";
import { readPart } from "../directory.js";
import { countByOrigin, isWithin } from "./gtids.js";
import type { Server } from "./server.js";
import { quote } from "./session.js";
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

/** Says by which file the server had logged its own transactions. An offset would not survive crash recovery. */
export async function fingerprintOf({ logFile, logged }: State, origin: string): Promise<string | null> {
  const header = await headerOf(logFile).catch(() => null);
  return header && `${countOf(logged, origin)} ${header.createdAt} ${basename(logFile)}`;
}

/** Whether the server lacked the transactions of the branch's fingerprint when it next started. */
export async function isRewritten(
  server: Server,
  state: State,
  { id, fingerprint = "" }: Branch,
  signal: AbortSignal,
): Promise<boolean> {
  const [, count, createdAt, name] = /^(\d+) (\d+) (.+)/.exec(fingerprint) ?? [];
  if (name === undefined) return false;
  const hasFile = (await headerOf(join(dirname(state.logFile), name)))?.createdAt === Number(createdAt);
  for (const file of await filesOf(server, state, signal)) {
    const header = await headerOf(file);
    if (header === null || !header.isAfterStart) continue;
    // A copy from before that file uses its number again. Only then is the clock trusted.
    const isLater = positionOf(file) > positionOf(name) || (!hasFile && header.createdAt > Number(createdAt));
    if (!isLater) continue;
    const earlier = await gtidsBefore(server, file, signal);
    if (earlier !== null) return countOf(earlier, id) < Number(count);
  }
  return false;
}

/**
 * Whether the server has written transactions behind its agent's back, under GTIDs that the source has as `known`.
 * Null: that cannot be told.
 */
export async function hasReusedGtids(
  server: Server,
  state: State,
  known: string,
  signal: AbortSignal,
): Promise<boolean | null> {
  const { executed, logged, origin } = state;
  const { source, openedIn } = await server.mark();
  if (source !== undefined) return isWithin(executed, source.executed, source.origin) ? false : null;
  if (openedIn === undefined || positionOf(state.logFile) <= positionOf(openedIn)) return null;
  for (const file of await filesOf(server, state, signal)) {
    if (positionOf(file) <= positionOf(openedIn) || !(await headerOf(file))?.isAfterStart) continue;
    const earlier = await gtidsBefore(server, file, signal);
    if (earlier !== null)
      return countOf(earlier, origin) < Math.min(countOf(logged, origin), countOf(known, origin));
  }
  return null;
}
