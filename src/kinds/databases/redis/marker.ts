/**
 * A restart loses the replication offset, so the primary's agent writes a numbered marker every second. It is a
 * function library: replicated and persisted in order with the writes, but no key, so FLUSHALL and eviction spare it.
 */
import { randomBytes } from "node:crypto";
import { type Branch, type DataHistory, newestOf } from "../../../core/model/database/history.js";
import type { Command, Info, Session } from "./session.js";

/** A place in history: so many transactions after a marker. A fork also has the length of its branch. */
export type Point = readonly [branch: string, beat: number, after: number, length?: number];

export interface Marker {
  readonly site: string;
  /** New with each promotion. It starts with the `run` of the promoted process. */
  readonly branch: string;
  readonly beat: number;
  /** The bytes that clients had written on this branch. Agents of 0.3.0 write no lengths, and no `wallMs`. */
  readonly length?: number;
  readonly wallMs?: number;
  /** Where the earlier branches were left, newest first. */
  readonly forks: readonly Point[];
  /** The primary's replication id and offset, just before this marker. */
  readonly timeline: string;
  readonly position: number;
}

export const HEADER = "#!lua name=pointsman\n";
const FORKS_MAX = 12;

/** The end of a marker's code, by which it is found in the append-only file. */
export const trailer = (branch: string, beat: number): string => `\n-- pointsman ${branch} ${beat}`;

export function markCommand(marker: Marker): Command {
  const code = `${HEADER}redis.register_function('pointsman', function() end)\n-- ${JSON.stringify(marker)}`;
  return ["FUNCTION", "LOAD", "REPLACE", code + trailer(marker.branch, marker.beat)];
}

export async function readMarker(session: Session): Promise<Marker | null> {
  const [library] = await session.call<string[][]>(
    "FUNCTION",
    "LIST",
    "LIBRARYNAME",
    "pointsman",
    "WITHCODE",
  );
  return JSON.parse(/^-- (\{.*)/m.exec(library?.at(-1) ?? "")?.[1] ?? "null");
}

/** The first marker of a new branch. `after` and `length` say where the branch of `last` ends. */
export function branchOff(
  last: Marker | null,
  after: number,
  length: number,
  site: string,
  { run }: Info,
): Marker {
  const forks: Point[] = last === null ? [] : [[last.branch, last.beat, after, length], ...last.forks];
  const branch = run + randomBytes(3).toString("hex");
  return {
    site,
    branch,
    beat: 0,
    length: 0,
    forks: forks.slice(0, FORKS_MAX),
    timeline: "none",
    position: 0,
  };
}

/** The last point that two histories share; null: none. Each one's newest branch counts as endless. */
export function commonPoint(ours: Marker, theirs: Marker): Point | null {
  const ends = ({ branch, forks }: Marker): Point[] => [[branch, Infinity, 0], ...forks];
  for (const our of ends(ours)) {
    const their = ends(theirs).find(([branch]) => branch === our[0]);
    if (their !== undefined) return (our[1] - their[1] || our[2] - their[2]) < 0 ? our : their;
  }
  return null;
}

/** The history leaves out the writes after the marker, which a restarted server could not always measure. */
export function historyOf(marker: Marker | null, onDisk: Marker | null = null): DataHistory {
  return { branches: branchesOf(marker), durable: newestOf({ branches: branchesOf(onDisk) }) };
}

function branchesOf(marker: Marker | null): Branch[] {
  if (marker === null) return [];
  const earlier = marker.forks.map(([id, , , length = 0]) => ({ id, length })).reverse();
  return [...earlier, { id: marker.branch, length: marker.length ?? 0 }];
}

/** A database that a client has flushed still has its marker. */
export function isEmpty({ isPrimary, hasPosition, fields }: Info, marker: Marker | null): boolean {
  return (
    !isPrimary && !hasPosition && marker === null && !Object.keys(fields).some((name) => /^db\d/.test(name))
  );
}
