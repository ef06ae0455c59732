/**
 * Targets with a short `confirm` also have their silence confirmed quickly: after an unanswered probe, the next ones
 * are sent in quick succession and overlap.
 *
 * Losses come in bursts, and ten probes within one burst are no more evidence than one. So these runs are measured in
 * time: the path learns how many time steps its silences last (silence.ts), and a run does not count if it is shorter
 * than a restart that would be tolerated without `confirm`.
 */

import type { TargetConfig } from "../model/config.js";
import { mayOverlap } from "./late-answers.js";

/** The number of probes sent in the time that one silent probe takes at the regular pace. */
export const SPEED_UP = 4;

/** Unit: ms. */
export interface QuickSilence {
  /** From one probe of a run to the next. */
  readonly stepMs: number;
  /** The minimum time from sending the first unanswered probe to sending the last. */
  readonly leastMs: number;
}

/** Null: the target is probed at its regular pace while it is silent. */
export function quickSilenceOf(target: TargetConfig): QuickSilence | null {
  const { confirmMs, fall, intervalMs, timeoutMs } = target;
  if (confirmMs === undefined || confirmMs >= (fall - 1) * intervalMs || !mayOverlap(target)) return null;
  const regularMs = Math.max(intervalMs, timeoutMs);
  return { stepMs: regularMs / SPEED_UP, leastMs: (fall - 1) * regularMs };
}
