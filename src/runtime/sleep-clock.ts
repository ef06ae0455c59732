/**
 * How long this machine has been suspended since boot: the monotonic clock pauses during suspend, but uptime does not.
 *
 * The two are read one after the other, and this process may be paused in between; so a reading counts only when the
 * monotonic clock has hardly moved around it, and the result never shrinks.
 */
import { readFileSync } from "node:fs";

/** Unit: ms. */
const SPREAD_MS = 5;

/** Returns the clock. Unit: ms, accurate to 15 ms; always 0 if the system does not report its uptime. */
export function sleepClock(readUptime: () => string = readSystemUptime): () => number {
  let asleepMs = 0;
  return () => {
    for (let attempt = 0; attempt < 3; attempt++) {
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

/** Wall clock and monotonic clock diverge by more than this in a sleep, or when somebody sets the time. Unit: ms. */
const APART_MS = 100;

/**
 * A clock that nobody can set and that keeps running during suspend, like Linux's CLOCK_BOOTTIME: a witness that was
 * suspended sees that time has passed, and abstains until it has fresh results. It is cheap, since uptime is read only
 * when the wall clock jumps. Unit: whole ms.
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

/** Time since boot, excluding suspend. */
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
