/**
 * How a witness or an agent is asked to stop, and closes what it opened.
 */

import { withDeadline } from "../io/deadline.js";
import type { Log } from "../io/log/log.js";
import { IGNORED_SIGNALS } from "../io/signals.js";

/** Ends something that was opened. */
export type Closer = () => Promise<void> | void;

/** Anything that does not close within this time is left for process exit to clean up. */
const CLOSE_MS = 5000;

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGUSR1", "SIGUSR2"] as const;

/**
 * The first signal to stop, or the end of the parent that started us over IPC, calls `stop`; each later one calls
 * `stopAtOnce`. SIGUSR2 calls an agent's `handOver`. Returns the function that removes the handlers.
 */
export function onStopSignal(
  log: Log,
  stop: () => void,
  stopAtOnce: () => void,
  handOver?: () => void,
): () => void {
  let wasAsked = false;
  const onStop = (why: string): void => {
    if (wasAsked) return stopAtOnce();
    wasAsked = true;
    log.info({}, `stopping: ${why}`);
    stop();
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    if (signal === "SIGUSR2" && handOver !== undefined) handOver();
    else if (IGNORED_SIGNALS.includes(signal))
      log.info({}, `${signal} is ignored: it neither reopens the log nor reloads the configuration`);
    else onStop(signal);
  };
  const onDisconnect = (): void => onStop("the parent process is gone");
  for (const signal of SIGNALS) process.on(signal, onSignal);
  if (process.connected) process.on("disconnect", onDisconnect);
  return () => {
    for (const signal of SIGNALS) process.off(signal, onSignal);
    process.off("disconnect", onDisconnect);
  };
}

/** Closes everything in reverse order of opening. Never rejects. */
export async function closeAll(closers: readonly Closer[], log: Log): Promise<void> {
  for (const close of closers.toReversed()) {
    try {
      if ((await withDeadline(close(), CLOSE_MS, "late")) === "late")
        log.warn(
          { code: "close" },
          `a part of this witness did not close within ${CLOSE_MS / 1000} s; stopping anyway`,
        );
    } catch (thrown) {
      log.warn({ code: "close", err: thrown }, "a part of this witness failed to close; stopping anyway");
    }
  }
}
