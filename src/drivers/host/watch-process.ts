/**
 * Watches one process. Finding it may take a program's run, so that is done once a second at most; that it still runs
 * is one read of /proc, which is done twenty times as often.
 */
import type { ProcessWatch } from "./contract.js";
import { describeWatch, type Found, findProcess, startOf } from "./find-process.js";

/** Unit: ms. */
const LOOK_MS = 50;
const FIND_MS = 1000;

/** Calls `onFound` with the first result and with each change, until `signal` is aborted. Never rejects. */
export async function watchProcess(
  watch: ProcessWatch,
  onFound: (found: Found) => void,
  signal: AbortSignal,
): Promise<void> {
  let told = "";
  const tell = (found: Found): void => {
    const text = found.kind === "running" ? found.kind : found.why;
    if (text !== told && !signal.aborted) onFound(found);
    told = text;
  };
  /** A service manager may name a process for a moment after its end. */
  let ended: number | null = null;
  while (!signal.aborted) {
    const found = await findProcess(watch);
    const pid = found.kind === "running" ? found.pid : null;
    const start = pid === null ? null : startOrElse(pid, null);
    if (pid === null || start === null) {
      // Any other pid that /proc lacks is of another pid namespace: then only the manager can tell.
      if (pid === null || pid !== ended) tell(found);
      await pause(FIND_MS);
      continue;
    }
    tell(found);
    do await pause(LOOK_MS);
    while (!signal.aborted && startOrElse(pid, start) === start);
    ended = pid;
    // A pid file or a name may have passed to a successor, which is quick to find out; asking a manager is not.
    if (watch.kind === "unit" || watch.kind === "container")
      tell({ kind: "absent", why: `the main process of ${describeWatch(watch)} has ended` });
  }
}

/** An agent that is out of file descriptors has learnt nothing of the process. */
function startOrElse(pid: number, known: number | null): number | null {
  try {
    return startOf(pid);
  } catch {
    return known;
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms).unref());
}
