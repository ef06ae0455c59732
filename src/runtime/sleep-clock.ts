/**
 * For how long this machine has slept since it was started: the monotonic clock stands still then, the uptime does not.
 *
 * The two are read one after the other, and this process may be stopped in between; so a reading counts only when the
 * monotonic clock has hardly moved around it, and the result never shrinks.
 */
import { readFileSync } from "node:fs";

/** Unit: ms. */
const SPREAD_MS = 5;

/** Gives the clock. Unit: ms, right to 15 ms; 0 for ever where the system does not tell its uptime. */
export function sleepClock(readUptime: () => string = readSystemUptime): () => number {
  let asleepMs = 0;
  return () => {
    for (let trial = 0; trial < 3; trial++) {
      const before = monotonicMs();
      const uptimeMs = Number(readUptime().split(" ", 1)[0]) * 1000;
      const after = monotonicMs();
      if (!Number.isFinite(uptimeMs)) return asleepMs;
      if (after - before > SPREAD_MS) continue;
      asleepMs = Math.max(asleepMs, uptimeMs - after);
      break;
    }
    return asleepMs;
  };
}

/** Wall clock and monotonic clock go apart by more than this in a sleep, or when somebody sets the time. Unit: ms. */
const APART_MS = 100;

/**
 * A clock that nobody can set and that goes on while the machine sleeps, as Linux's CLOCK_BOOTTIME does: a witness that
 * slept finds its time passed on, and abstains until it has fresh results. Cheap: the uptime is read only when the wall
 * clock says that something was odd. Unit: ms, whole.
 */
export function boottimeClock(asleepMs: () => number = sleepClock()): () => number {
  const beganMs = asleepMs();
  let apartMs = Date.now() - performance.now();
  let sleptMs = 0;
  return () => {
    const nowMs = performance.now();
    const apart = Date.now() - nowMs;
    if (Math.abs(apart - apartMs) > APART_MS) {
      sleptMs = asleepMs() - beganMs;
      apartMs = apart;
    }
    return Math.floor(nowMs + sleptMs);
  };
}

/** Since the start of the machine, without its sleep. */
function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000;
}

function readSystemUptime(): string {
  try {
    return readFileSync("/proc/uptime", "latin1");
  } catch {
    return "";
  }
}
