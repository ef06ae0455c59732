/**
 * Slow is not dead: a check without a stated `timeout` waits `lateMs` for each answer.
 *
 * A run of silences at that pace would take most of a minute. So once one probe has timed out, the following ones count
 * as silent after `timeoutMs`, although their answers are still accepted. A site that is only slow never gets that far,
 * and so never gets a burst of probes either. Kinds of check that cannot overlap have the slow pace.
 */
import { checkSpecOf } from "../../kinds/checks/specs.js";
import { isSingleProbe, type TargetConfig } from "../model/config.js";

/** An answer that takes longer is worth a warning. Unit: ms. */
export const SLOW_MS = 1000;

export function mayOverlap({ probe }: TargetConfig): boolean {
  return isSingleProbe(probe) && checkSpecOf(probe).mayOverlap;
}

/** Whether a probe that is still under way stops holding up the next after `timeoutMs`. */
export function overtakesLateProbes(target: TargetConfig): boolean {
  return target.lateMs !== undefined && mayOverlap(target);
}

/** By how much late answers lengthen a run of that many silences. Unit: ms. */
export function lateDelayMs(target: TargetConfig, silences: number): number {
  const { lateMs, timeoutMs, intervalMs } = target;
  if (lateMs === undefined) return 0;
  const laterMs = mayOverlap(target)
    ? 0
    : (silences - 1) * Math.max(0, lateMs - Math.max(intervalMs, timeoutMs));
  return lateMs - timeoutMs + laterMs;
}
