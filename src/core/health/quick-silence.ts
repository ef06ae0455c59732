/**
 * Targets with a short `confirm` are also quick to be called silent: after an unanswered probe the next ones follow
 * close together, and overlap.
 *
 * Losses come in bursts, and ten probes within one burst say no more than one. So these runs are measured in time: the
 * path learns how many steps of time its silences last (silence.ts), and no run counts that is shorter than a restart
 * which passes without `confirm`.
 */

import { checkSpecOf } from "../../kinds/checks/specs.js";
import type { TargetConfig } from "../model/config.js";
import { isSingleProbe } from "../model/config.js";

/** So many probes are sent in the time that one silent probe takes at the regular pace. */
export const SPEED_UP = 4;

/** Unit: ms. */
export interface QuickSilence {
  /** From one probe of a run to the next. */
  readonly stepMs: number;
  /** The least time from sending the first unanswered probe to sending the last. */
  readonly leastMs: number;
}

/** Null: the target is probed at its regular pace while it is silent. */
export function quickSilenceOf(target: TargetConfig): QuickSilence | null {
  const { confirmMs, fall, intervalMs, timeoutMs, probe } = target;
  const mayOverlap = isSingleProbe(probe) && checkSpecOf(probe).mayOverlap;
  if (confirmMs === undefined || confirmMs >= (fall - 1) * intervalMs || !mayOverlap) return null;
  const regularMs = Math.max(intervalMs, timeoutMs);
  return { stepMs: regularMs / SPEED_UP, leastMs: (fall - 1) * regularMs };
}
