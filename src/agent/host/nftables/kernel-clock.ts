/**
 * The wall clock of the kernel, which `meta time` of nftables compares against.
 *
 * `Date.now()` is nearly always the same. It is not when the clock of this process alone was shifted (faketime, a
 * preloaded library), and a gate that shut for that would cause a needless outage. `Date.now()` is only the fallback
 * where the kernel does not expose its clock.
 */
import { closeSync, openSync, readSync } from "node:fs";
import { TIMER_LIST_BYTES_MAX } from "../../../io/limits/host.js";

/** Unit: ms since 1970. */
export function kernelWallMs(): number {
  const offsetNs = realOffsetNs();
  return offsetNs === null ? Date.now() : Number((process.hrtime.bigint() + offsetNs) / 1_000_000n);
}

/** What the kernel adds to its monotonic clock; null when it does not tell us. */
function realOffsetNs(): bigint | null {
  let file: number;
  try {
    file = openSync("/proc/timer_list", "r");
  } catch {
    return null;
  }
  try {
    const chunk = Buffer.alloc(4096);
    let text = "";
    while (text.length < TIMER_LIST_BYTES_MAX) {
      const length = readSync(file, chunk);
      if (length === 0) return null;
      text += chunk.toString("latin1", 0, length);
      const offset = /^ clock 1:\n(?: {2}\..*\n)*? {2}\.offset: +(\d+) nsecs\n/m.exec(text)?.[1];
      if (offset !== undefined) return BigInt(offset);
    }
    return null;
  } catch {
    return null;
  } finally {
    closeSync(file);
  }
}
