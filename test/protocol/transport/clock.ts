/**
 * A fake clock for tests that have both ends of a real socket in one process.
 *
 * It advances by at most one step in each turn of the event loop, and each turn also reads the sockets. However long
 * the process is paused, no deadline passes while data waits to be read. So tests may assert upper bounds on this
 * clock. It says nothing about the progress of other threads or processes.
 */
const STEP_MS = 5;

let timeMs = 0;
const sleepers = new Set<{ readonly dueMs: number; readonly wake: () => void }>();

const ticker = setInterval(() => {
  timeMs += STEP_MS;
  for (const sleeper of sleepers) {
    if (sleeper.dueMs > timeMs) continue;
    sleepers.delete(sleeper);
    sleeper.wake();
  }
  if (sleepers.size === 0) ticker.unref();
}, STEP_MS).unref();

export const clock = {
  nowMs: (): number => timeMs,
  /** Sleeps of equal length end in the order in which they began. */
  sleep(ms: number): Promise<void> {
    ticker.ref();
    return new Promise((wake) => sleepers.add({ dueMs: timeMs + ms, wake }));
  },
};
