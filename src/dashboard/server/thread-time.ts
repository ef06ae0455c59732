/** For how long this thread has run on a core: without the time in which others had it. */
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

/** Null where the system does not tell: only Linux does. Unit: ms. */
export function threadTimeMs(): number | null {
  if (file === null) return null;
  // Makes the kernel bring the figure up to date; else it is that of the scheduler's last tick.
  process.cpuUsage();
  const length = readSync(file, buffer, 0, buffer.length, 0);
  return Number.parseInt(buffer.toString("latin1", 0, length), 10) / 1e6;
}
