/** Waits for a database to reach a state. */
import { pause } from "../../io/net/pause.js";

/** Asks often at first, and less often the longer it takes. False: the time is over. Rejects on the signal. */
export async function poll(
  holds: () => Promise<boolean>,
  signal: AbortSignal,
  timeoutMs = Infinity,
): Promise<boolean> {
  for (const startMs = performance.now(); ;) {
    signal.throwIfAborted();
    if (await holds()) return true;
    const waitedMs = performance.now() - startMs;
    if (waitedMs >= timeoutMs) return false;
    await pause(Math.min(200, 3 + waitedMs / 20), signal);
  }
}
