/** What a group's `client` check has measured around one move of a drill. */
import type { ClientMeasurement } from "../../core/model/status/clients.js";

/** Unit: ms. */
export interface MeasuredOutage {
  /** 0: no probe failed. */
  readonly outageMs: number;
  /** The true outage may differ by this much. */
  readonly resolutionMs: number;
  /** False: the check was still failing, so `outageMs` is a lower bound. */
  readonly isOver: boolean;
}

/** The outages since `sinceMs`, in cluster time, added up; null if the witness has not watched all that time. */
export function outageSince(measured: ClientMeasurement | undefined, sinceMs: number): MeasuredOutage | null {
  if (measured === undefined || measured.fromMs > sinceMs || measured.untilMs < sinceMs) return null;
  let [outageMs, resolutionMs] = [0, 0];
  for (const outage of measured.outages) {
    const untilMs = outage.untilMs ?? measured.untilMs;
    if (untilMs <= sinceMs) continue;
    outageMs += untilMs - Math.max(sinceMs, outage.fromMs);
    resolutionMs += outage.resolutionMs;
  }
  const isOver = measured.outages.at(-1)?.untilMs !== null;
  return { outageMs, resolutionMs: resolutionMs || measured.intervalMs, isOver };
}
