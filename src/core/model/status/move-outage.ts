/**
 * The one figure of a move: how long clients were refused or kept waiting. Pointsman sees no real client, so the figure
 * is always an upper bound. The leader measures it (witness/switching/outage-meter.ts), and it never changes later.
 */
import { formatGapLength } from "../agents/gap.js";
import { lookup } from "../group.js";

export interface MoveOutage {
  /** From the last evidence that the old site served, until the new one did. */
  readonly upToMs: number;
  /** Only below log version 16: the part of `upToMs` that stands for DNS caches. Read both with `figuresOf`. */
  readonly cacheMs?: number;
  /** For how much longer DNS caches may have kept the old address. Absent: no name has moved. */
  readonly ttlMs?: number;
  /** In order. All but `lease` lie between the first failure and the decision. Absent: none. */
  readonly waits?: readonly Wait[];
}

/** What a move can wait for. */
const AWAITED = {
  detection: "the failure to be confirmed",
  leader: "a leader",
  hold: "the end of a hold",
  hold_down: "the end of the hold-down",
  standby: "a site that could take over",
  person: "a person",
  earlier_switch: "an earlier switch",
  lease: "the old site's lease to run out",
} as const;
export type Awaited = keyof typeof AWAITED;

export interface Wait {
  /** One of `Awaited`, or a newer release's word. */
  readonly on: string;
  readonly ms: number;
}

/** When a follower last had evidence that the group's old site served. */
export interface OutageStart {
  readonly group: string;
  /** The `startedAtMs` of the plan that acted first. */
  readonly planAtMs: number;
  /** Before the first step of that plan. */
  readonly beforeMs: number;
  /** The part of that time in which the follower heard no leader. */
  readonly leaderlessMs: number;
}

/** Maximum number of starts in one message. */
export const OUTAGE_STARTS_MAX = 256;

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

/** The time without service and the TTL, whichever release has stored them. */
export function figuresOf({
  upToMs,
  cacheMs = 0,
  ttlMs = cacheMs,
}: MoveOutage): Record<"upToMs" | "ttlMs", number> {
  return { upToMs: upToMs - cacheMs, ttlMs };
}

/** "up to 3 s without service (DNS caches: up to 30 s more)". */
export function describeOutage(outage: MoveOutage): string {
  const { upToMs, ttlMs } = figuresOf(outage);
  const time = upToMs === 0 ? "no time" : `up to ${formatBound(upToMs)}`;
  return `${time} without service${ttlMs === 0 ? "" : ` (DNS caches: up to ${formatBound(ttlMs)} more)`}`;
}

/** A noun phrase that can follow "waited for". */
export function describeAwaited({ on }: Wait): string {
  return lookup(AWAITED, on) ?? on;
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
