/** Targets that report to the witnesses themselves; health/heartbeat-watch.ts judges them. */
import { memoize } from "../base/memoize.js";
import { allTargets, type ClusterConfig, type TargetConfig } from "./config.js";

/** The last beat of that name came to the sender of this message so long ago. */
export interface BeatAge {
  readonly name: string;
  /** Unit: ms, whole. */
  readonly ageMs: number;
}

/** So many beats may stand in one message between witnesses. */
export const BEAT_AGES_MAX = 256;

/** From this log version on every member knows that message. */
export const BEATS_SINCE_VERSION = 8;

type Beating = Pick<TargetConfig, "intervalMs" | "fall">;

/** After so long a beat has been missed. A job may run half of its period late. Unit: ms since the last beat. */
export function overdueMs({ intervalMs }: Beating): number {
  return 1.5 * intervalMs;
}

/** After so long the target is down: `fall` beats were missed, and never only one. Unit: ms since the last beat. */
export function beatLimitMs({ intervalMs, fall }: Beating): number {
  return (Math.max(2, fall) + 0.5) * intervalMs;
}

/** The names under which the configuration expects beats. */
export const heartbeatNames = memoize(
  (config: ClusterConfig): ReadonlySet<string> =>
    new Set(
      allTargets(config).flatMap(({ target: { probe } }) => (probe.kind === "heartbeat" ? probe.name : [])),
    ),
);
