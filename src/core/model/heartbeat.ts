/** Targets that report to the witnesses themselves; health/heartbeat-watch.ts evaluates them. */
import { memoize } from "../base/memoize.js";
import { allTargets, type ClusterConfig, type TargetConfig } from "./config.js";

/** How long ago the sender of this message received the last beat of that name. */
export interface BeatAge {
  readonly name: string;
  /** Unit: ms, whole. */
  readonly ageMs: number;
}

/** Maximum number of beats in one message between witnesses. */
export const BEAT_AGES_MAX = 256;

type Beating = Pick<TargetConfig, "intervalMs" | "fall">;

/** After this long a beat counts as missed. A job may be late by half its period. Unit: ms since the last beat. */
export function overdueMs({ intervalMs }: Beating): number {
  return 1.5 * intervalMs;
}

/** After this long the target is down: `fall` beats were missed, and never only one. Unit: ms since the last beat. */
export function beatLimitMs({ intervalMs, fall }: Beating): number {
  return (Math.max(2, fall) + 0.5) * intervalMs;
}

/** Whether a token of that name may send the heartbeat. A suffix lets the old and the new token overlap. */
export function isTokenOfBeat(token: string, beat: string): boolean {
  return token === beat || token.startsWith(`${beat}.`);
}

/** The names under which the configuration expects beats. */
export const heartbeatNames = memoize(
  (config: ClusterConfig): ReadonlySet<string> =>
    new Set(
      allTargets(config).flatMap(({ target: { probe } }) => (probe.kind === "heartbeat" ? probe.name : [])),
    ),
);
