/**
 * A gap is a time in which a primary's gate was shut. Only its agent can measure one, because the usual cause is that
 * it hears no leader. Gaps are reported to people, and no decision depends on them.
 */
import type { Epoch, SiteId } from "../../base/ids.js";

/** How long `status` shows a gap. A gap within this time of the last one continues its series. Unit: ms. */
export const RECENT_GAP_MS = 3_600_000;

/** A moment at which a gate opened or shut. `atMs` is on the agent's clock (`AgentReport.clockMs`). */
export interface GateChange {
  readonly epoch: Epoch;
  readonly atMs: number;
}

/** A gap that has ended, as its agent reports it. */
export interface Gap extends GateChange {
  /** The process that saw it end. A successor may report it. */
  readonly incarnation: number;
  /** Grows with each gap of the group in that process. */
  readonly number: number;
  readonly forMs: number;
  /** A clause that can follow "because". */
  readonly cause: string;
  /** The gate was already shut when the agent started, so the gap began before `atMs`. */
  readonly isFromStart: boolean;
  /** The epoch ended meanwhile, so part of the gap may belong to a switch. */
  readonly isEpochOver: boolean;
}

export interface GapCommand extends Omit<Gap, "atMs" | "isFromStart"> {
  readonly kind: "gap";
  readonly group: string;
  readonly site: SiteId;
  readonly agent: string;
  /** How long ago the gap began. Unit: ms. */
  readonly ageMs: number;
  /** Absent: `forMs` was measured. */
  readonly bound?: "at least" | "at most";
  /** Another host of the site served the clients meanwhile. */
  readonly isCovered?: boolean;
}

/** An agent's last gap in the log, so that none is recorded twice. */
export interface RecordedGap extends Pick<GapCommand, "agent" | "incarnation" | "number"> {
  /** Cluster time. */
  readonly endedAtMs: number;
}

/** A group's gaps outside switches. */
export interface GapTotals {
  readonly count: number;
  readonly totalMs: number;
  /** A status report has it only for `RECENT_GAP_MS` after its last gap. */
  readonly recent?: GapSeries;
}

/** Times are cluster time. `site`, `cause` and `bound` are those of the last gap. */
export interface GapSeries {
  readonly count: number;
  readonly longestMs: number;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly site: SiteId;
  readonly cause: string;
  /** As in the command. */
  readonly bound?: string;
}

export function withoutOldGaps({ recent, ...totals }: GapTotals, nowMs: number): GapTotals {
  return recent !== undefined && nowMs - recent.untilMs < RECENT_GAP_MS ? { ...totals, recent } : totals;
}

export function formatGapLength(ms: number): string {
  return ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`;
}
