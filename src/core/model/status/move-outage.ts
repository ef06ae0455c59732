/**
 * The one figure of a move: how long clients were without service. Pointsman sees no real client, so the figure is
 * always an upper bound. The leader measures it (witness/switching/outage-meter.ts), and it never changes afterwards.
 */
import { formatGapLength } from "../agents/gap.js";

export interface MoveOutage {
  /** From the last evidence that the old site served, until every client could reach the new one. */
  readonly upToMs: number;
  /** The part of it in which only DNS caches still held the old address. Absent: none. */
  readonly cacheMs?: number;
}

/** A TTL that a configuration has lowered: caches keep it for the answers that they already have. */
export interface FormerTtl {
  readonly ms: number;
  /** Cluster time. Absent: the name servers still give it out. */
  readonly untilMs?: number;
}

/** How long caches may still keep an answer with that TTL. Unit: ms. */
export function formerTtlLeftMs(former: FormerTtl | undefined, nowMs: number): number {
  return former?.untilMs === undefined ? (former?.ms ?? 0) : Math.max(0, former.untilMs - nowMs);
}

/** "up to 33 s without service, including 30 s for DNS caches". */
export function describeOutage({ upToMs, cacheMs }: MoveOutage): string {
  const caches = cacheMs === undefined ? "" : `, including ${formatBound(cacheMs)} for DNS caches`;
  return `up to ${formatBound(upToMs)} without service${caches}`;
}

/** Rounds up, so that a bound still holds. */
export function formatBound(ms: number): string {
  const tenthsMs = 100 * Math.ceil(ms / 100);
  if (tenthsMs < 10_000) return formatGapLength(tenthsMs);
  const seconds = Math.ceil(ms / 1000);
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} m ${String(seconds % 60).padStart(2, "0")} s`;
  const minutes = Math.ceil(seconds / 60);
  return `${Math.floor(minutes / 60)} h ${String(minutes % 60).padStart(2, "0")} m`;
}
