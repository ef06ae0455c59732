/**
 * Watches one process. Finding it may require running a program, so that is done rarely. Checking that it still runs
 * takes one read of /proc, and is done twenty times a second.
 */
import type { ProcessWatch } from "../../config/host-config.js";
import { describeWatch, type Found, findProcess, startOf } from "./find-process.js";
import { UnitWatch } from "./systemd/unit-watch.js";

/** Interval between reads of /proc. Unit: ms. */
const POLL_MS = 50;
/** Interval between searches for a process that is absent, and for one that runs. Unit: ms. */
const FIND_MS = 1000;
const FIND_AGAIN_MS = 5000;
/** The same for a unit that is restarting, whose next run may be short. Unit: ms. */
const RESTARTING_MS = 250;
/** How long a process's manager has to name a successor after the process exits. Unit: ms. */
const SUCCESSOR_MS = 40;

/** Whether the process runs at this moment. False: it does not, or only a search could tell. */
export type Look = () => boolean;

/**
 * Calls `onFound` with the first result and with each change, until `signal` is aborted. Never rejects.
 * `onLook` gets the way to look at each process that is found.
 */
export async function watchProcess(
  watch: ProcessWatch,
  onFound: (found: Found) => void,
  signal: AbortSignal,
  onLook: (look: Look) => void = () => undefined,
): Promise<void> {
  let reported = "";
  const report = (found: Found): void => {
    const text = JSON.stringify({ ...found, pid: null });
    if (text !== reported && !signal.aborted) onFound(found);
    reported = text;
  };
  const isManaged = watch.kind === "unit" || watch.kind === "container";
  const mainEnded = { kind: "absent", why: `the main process of ${describeWatch(watch)} has ended` } as const;
  /** A manager may still report a process for a moment after it exits. */
  let ended: number | null = null;
  const history = new UnitWatch(watch);
  const find = (): Promise<Found> => findProcess(watch, history);
  let finding = find();
  while (!signal.aborted) {
    const found = await finding;
    const pid = found.kind === "running" ? found.pid : null;
    const start = pid === null ? null : startOrElse(pid, null);
    // Any other pid that /proc lacks belongs to another pid namespace: then only the manager can tell.
    report(start === null && pid !== null && pid === ended ? mainEnded : found);
    if (pid === null || start === null) {
      finding = pause(found.kind === "restarting" ? RESTARTING_MS : FIND_MS).then(() => find());
      continue;
    }
    onLook(() => startOrElse(pid, null) === start);
    const hasEnded = await whileRunning(find, pid, start, signal);
    onLook(() => false);
    if (hasEnded) history.endedPid = pid;
    finding = find();
    if (!hasEnded) continue;
    ended = pid;
    if (!isManaged) continue;
    // Only systemd can tell a managed unit's restart from its crash.
    const answer = await (history.mayRestart || watch.toleratesCrash
      ? finding
      : Promise.race([finding, pause(SUCCESSOR_MS)]));
    if (answer === undefined || answer.kind === "unknown") report(mainEnded);
  }
}

/** True: the process has ended. False: it counts as absent, as in a paused container, or the watch is over. */
async function whileRunning(
  find: () => Promise<Found>,
  pid: number,
  start: number,
  signal: AbortSignal,
): Promise<boolean> {
  let isAbsent = false;
  for (let ms = POLL_MS; !signal.aborted && !isAbsent; ms += POLL_MS) {
    await pause(POLL_MS);
    if (startOrElse(pid, start) !== start) return true;
    // Not waited for: a manager that hangs must not hold up the reads.
    if (ms % FIND_AGAIN_MS === 0)
      void find().then(({ kind }) => {
        isAbsent ||= kind === "absent";
      });
  }
  return false;
}

/** An agent that is out of file descriptors has learnt nothing of the process. */
function startOrElse(pid: number, known: number | null): number | null {
  try {
    return startOf(pid);
  } catch {
    return known;
  }
}

function pause(ms: number): Promise<undefined> {
  return new Promise((resolve) => setTimeout(() => resolve(undefined), ms).unref());
}
