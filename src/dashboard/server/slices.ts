/**
 * Does the part of the dashboard's work that stays in the main thread, in short slices: a slice ends after
 * `DASHBOARD_TURN_MS`, and the next begins when timers and sockets have had their turn.
 */

import type { Histogram } from "../../core/base/histogram.js";
import { DASHBOARD_RARE_TURN_MS, DASHBOARD_TURN_MS } from "../../io/limits/dashboard.js";
import { Slices } from "../../io/slices.js";
import { threadTimes } from "../../runtime/scheduler.js";

/** A slice that has waited this long gets `DASHBOARD_RARE_TURN_MS`. Unit: ms. */
const LONG_WAIT_MS = 20;

/** The length of each slice. Unit: seconds. */
export interface SliceTimes {
  /** Elapsed time. */
  readonly elapsed: Histogram;
  /** The thread's CPU time; empty where the system does not report it. */
  readonly cpu: Histogram;
}

export function dashboardSlices(times: SliceTimes): Slices {
  return new Slices((waitedMs, work) => {
    const cpuFromMs = threadTimeMs();
    const fromMs = performance.now();
    work(waitedMs < LONG_WAIT_MS ? DASHBOARD_TURN_MS : DASHBOARD_RARE_TURN_MS);
    times.elapsed.observe((performance.now() - fromMs) / 1000);
    if (cpuFromMs !== null) times.cpu.observe(((threadTimeMs() ?? cpuFromMs) - cpuFromMs) / 1000);
  });
}

/**
 * The CPU time of this thread, which excludes time spent waiting for a core.
 * Null except on Linux, the only system that reports it. Unit: ms.
 */
function threadTimeMs(): number | null {
  // Makes the kernel update the figure, which otherwise dates from the scheduler's last tick.
  process.cpuUsage();
  return threadTimes()?.runMs ?? null;
}
