/** The CPU time of this thread, which excludes time spent waiting for a core. */
import { openSync, readSync } from "node:fs";

const buffer = Buffer.alloc(64);
const file = open();

function open(): number | null {
  try {
    return openSync("/proc/thread-self/schedstat", "r");
  } catch {
    return null;
  }
}

/** Null except on Linux, the only system that reports it. Unit: ms. */
export function threadTimeMs(): number | null {
  if (file === null) return null;
  // Makes the kernel update the figure, which otherwise dates from the scheduler's last tick.
  process.cpuUsage();
  const length = readSync(file, buffer, 0, buffer.length, 0);
  return Number.parseInt(buffer.toString("latin1", 0, length), 10) / 1e6;
}
