/** When a hold ends by itself, and when people are reminded of one that lasts. All times are cluster time, in ms. */

const DAY_MS = 86_400_000;
/** The longest time that one request can ask for. */
export const HOLD_FOR_MAX_MS = DAY_MS;
/** A hold without an end may have been forgotten after this long. */
export const LONG_HOLD_MS = 3_600_000;

export interface HoldTimes {
  /** The group has been on hold without a break at least since then. */
  readonly sinceMs: number;
  /** Absent: only a person ends it. */
  readonly untilMs?: number;
  /** Absent: no reminder was sent yet. */
  readonly remindedAtMs?: number;
}

/** When the hold ends or the next reminder is due, whichever comes first. */
export function holdDueAtMs({ sinceMs, untilMs, remindedAtMs }: HoldTimes): number {
  const dailyMs = (remindedAtMs ?? sinceMs) + DAY_MS;
  // A job that keeps extending its hold can be forgotten too.
  if (untilMs !== undefined) return Math.min(untilMs, dailyMs);
  return remindedAtMs === undefined ? sinceMs + LONG_HOLD_MS : dailyMs;
}
