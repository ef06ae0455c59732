/**
 * Makes the signals of log rotation harmless. By default SIGUSR1 opens Node's debugger, which asks for no login, and
 * SIGUSR2 and SIGHUP end the process. Node already ignores SIGPIPE and SIGWINCH.
 *
 * Programs load this file before all others, so it imports nothing of ours.
 */
import { closeSync, openSync } from "node:fs";
import { isatty } from "node:tty";

/** With a terminal, SIGHUP means that it was closed. Determined at the start, because by then it is gone. */
export const IGNORED_SIGNALS: readonly NodeJS.Signals[] = hasTerminal()
  ? ["SIGUSR1", "SIGUSR2"]
  : ["SIGUSR1", "SIGUSR2", "SIGHUP"];

/** A bundle has its own copy of this module, which must see the signals that arrived before it was loaded. */
const RECEIVED = Symbol.for("pointsman.receivedSignals");
const shared = process as { [RECEIVED]?: Set<NodeJS.Signals> };
shared[RECEIVED] ??= new Set();

/** Those that have arrived so far. */
export const receivedSignals: Set<NodeJS.Signals> = shared[RECEIVED];

/** Lasts until the process ends. Other handlers of these signals still run. */
export async function ignoreStraySignals(): Promise<void> {
  for (const signal of IGNORED_SIGNALS) process.on(signal, () => receivedSignals.add(signal));
  const flags = [...process.execArgv, process.env["NODE_OPTIONS"]].join(" ");
  if (!process.features.inspector || /--inspect(-brk|-wait)?(=|\s|$)/.test(flags)) return;
  // SIGUSR1 may have arrived while Node itself was starting.
  const inspector = await import("node:inspector");
  if (inspector.url() === undefined) return;
  // Node asks for the debugger a second time when its event loop next polls, which would open it again.
  await new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
  inspector.close();
}

/** Under `nohup` no stream is a terminal, and after `setsid` there is no controlling one. */
function hasTerminal(): boolean {
  if (![0, 1, 2].some(isatty)) return false;
  try {
    closeSync(openSync("/dev/tty", "r"));
    return true;
  } catch {
    return false;
  }
}
