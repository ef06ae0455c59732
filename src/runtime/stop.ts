/**
 * How a witness or an agent is asked to stop, and closes what it opened.
 */

import { withDeadline } from "../io/deadline.js";
import type { Log } from "../io/log/log.js";

/** Ends something that was opened. */
export type Closer = () => Promise<void> | void;

/** Anything that does not close within this time is left for process exit to clean up. */
const CLOSE_MS = 5000;

/** SIGHUP: the terminal was closed. */
const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * The first signal, or the end of the parent that started us over IPC, calls `stop`; each later one calls `stopAtOnce`.
 * Returns the function that removes the handlers.
 */
export function onStopSignal(log: Log, stop: () => void, stopAtOnce: () => void): () => void {
  let wasAsked = false;
  const onSignal = (why: string): void => {
    if (wasAsked) return stopAtOnce();
    wasAsked = true;
    log.info({}, `stopping: ${why}`);
    stop();
  };
  const onDisconnect = (): void => onSignal("the parent process is gone");
  for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
  if (process.connected) process.on("disconnect", onDisconnect);
  return () => {
    for (const signal of STOP_SIGNALS) process.off(signal, onSignal);
    process.off("disconnect", onDisconnect);
  };
}

/** SIGUSR2 asks an agent to hand over to a successor. Returns the function that removes the handler. */
export function onHandoverSignal(handOver: () => void): () => void {
  process.on("SIGUSR2", handOver);
  return () => process.off("SIGUSR2", handOver);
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
