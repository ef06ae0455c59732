/** What the kernel's scheduler reports about this thread. Only Linux does. */
import { openSync, readSync } from "node:fs";

/** Minimum time between two readings. Unit: ms. */
const SAMPLE_MS = 1000;
/** The fraction of that time spent waiting for a processor that counts as a shortage. */
const SHORT_SHARE = 0.4;
/** How long a shortage stays reported, because its effects show a little later. Unit: ms. */
const SHORTAGE_LASTS_MS = 5000;

const buffer = Buffer.alloc(64);
const file = open();

function open(): number | null {
  try {
    return openSync("/proc/thread-self/schedstat", "r");
  } catch {
    return null;
  }
}

/** The total time that this thread has run, and has waited for a processor; null if that is not known. */
export function threadTimes(): { readonly runMs: number; readonly waitMs: number } | null {
  if (file === null) return null;
  const length = readSync(file, buffer, 0, buffer.length, 0);
  const [runNs, waitNs] = buffer.toString("latin1", 0, length).split(" ");
  return { runMs: Number(runNs) / 1e6, waitMs: Number(waitNs) / 1e6 };
}

/** Returns a function to call on every tick, which says whether the thread has recently been short of CPU. */
export function watchCpu(read: typeof threadTimes = threadTimes): (monoMs: number) => boolean {
  let last = { atMonoMs: Number.NEGATIVE_INFINITY, waitMs: 0 };
  let shortAtMonoMs = Number.NEGATIVE_INFINITY;
  return (monoMs) => {
    if (monoMs - last.atMonoMs >= SAMPLE_MS) {
      const waitMs = read()?.waitMs ?? 0;
      if (waitMs - last.waitMs >= SHORT_SHARE * (monoMs - last.atMonoMs)) shortAtMonoMs = monoMs;
      last = { atMonoMs: monoMs, waitMs };
    }
    return monoMs - shortAtMonoMs < SHORTAGE_LASTS_MS;
  };
}
