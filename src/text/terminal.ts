/**
 * The command's output: stdout for the result, stderr for remarks, and colours only on a terminal.
 *
 * Colours depend on the stream's terminal and on NO_COLOR (https://no-color.org). If the reader exits (`pointsman
 * history | head`), the command ends quietly instead of with a stack trace.
 */
import { constants } from "node:os";
import pc from "picocolors";
import { printableLine } from "../io/log/printable.js";
import { IGNORED_SIGNALS } from "../io/signals.js";

/** Colours, or the same functions without any. */
export type Paint = ReturnType<typeof pc.createColors>;

/** No colours: for tests and files. */
export const PLAIN: Paint = pc.createColors(false);

/** A command's interface to the terminal. */
export interface Cli {
  /** Prints one or more lines of the result. */
  out(text: string): void;
  /** Prints one JSON value on one line. */
  json(value: unknown): void;
  /** Prints a remark that is not part of the result. */
  note(text: string): void;
  /** Shows progress in one line that the next call replaces, and only if stderr is a terminal. */
  progress(text: string): void;
  /** Sets the exit code of a command that has printed its own result. */
  finish(exit: number): void;
  /** The code given to `finish`, or 0. */
  readonly exit: number;
  /** Colours for stdout. */
  readonly paint: Paint;
  /** The terminal's current width; Infinity without a terminal, so that no line is wrapped. */
  readonly width: number;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Aborted by Ctrl-C, SIGTERM, or the loss of the terminal. */
  readonly interrupted: AbortSignal;
}

/** Returns to the first column and erases the line (ECMA-48). */
const CLEAR_LINE = "\r\u001b[K";

/** The real terminal of this process. */
export function terminal(): Cli {
  const { stdout, stderr, env } = process;
  let answering = false;
  function write(text: string): void {
    if (!answering) {
      answering = true;
      // Only on the first output: `run` prints none, and a witness must not exit because the reader of its log did.
      stdout.on("error", (error: NodeJS.ErrnoException) => {
        if (error.code !== "EPIPE") throw error;
        // The reader is gone, and truncated output is not a success: exit as if killed by SIGPIPE.
        process.exit(exit === 0 ? 128 + constants.signals.SIGPIPE : exit);
      });
    }
    endProgress();
    stdout.write(text);
  }
  let progressing = false;
  /** Clears the progress line before anything else is printed. */
  function endProgress(): void {
    if (progressing) stderr.write(CLEAR_LINE);
    progressing = false;
  }
  const interrupted = new AbortController();
  const interrupt = interrupter(interrupted);
  let exit = 0;
  return {
    finish: (code) => {
      exit = code;
    },
    get exit() {
      return exit;
    },
    out: (text) => write(`${text}\n`),
    json: (value) => write(`${JSON.stringify(value)}\n`),
    note: (text) => {
      endProgress();
      stderr.write(`${text}\n`);
    },
    progress: (text) => {
      if (stderr.isTTY !== true) return;
      progressing = true;
      stderr.write(`${CLEAR_LINE}${text.slice(0, Math.max(20, stderr.columns - 1))}`);
    },
    paint: pc.createColors(wantsColour(stdout.isTTY === true, env)),
    get width() {
      return stdout.isTTY === true ? Math.max(40, stdout.columns) : Number.POSITIVE_INFINITY;
    },
    env,
    get interrupted() {
      // Only a command that asks for it handles the signals; the others exit at once, as the shell expects.
      if (process.listenerCount("SIGINT") === 0) {
        for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
          if (!IGNORED_SIGNALS.includes(signal)) process.on(signal, interrupt);
        // It still has to clean up when nobody reads its remarks.
        stderr.on("error", () => undefined);
      }
      return interrupted.signal;
    },
  };
}

/**
 * A repeat within this time is the same signal: a terminal sends it to all processes, and npm forwards it. Unit: ms.
 */
const SAME_SIGNAL_MS = 1000;

/** Aborts the work on the first signal, and exits at once on a later one. */
function interrupter(interrupted: AbortController): (signal: NodeJS.Signals) => void {
  let firstMs: number | null = null;
  return (signal) => {
    firstMs ??= performance.now();
    interrupted.abort();
    if (performance.now() - firstMs < SAME_SIGNAL_MS) return;
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  };
}

/** Colours only on a terminal that can show them, and never against NO_COLOR. */
export function wantsColour(isTerminal: boolean, env: Readonly<Record<string, string | undefined>>): boolean {
  return isTerminal && (env["NO_COLOR"] ?? "") === "" && env["TERM"] !== "dumb";
}

/**
 * The same data with every string made safe for a terminal. Hook output and probe errors contain untrusted bytes, and
 * an escape sequence among them could rewrite the screen. Line breaks become spaces.
 */
export function printable<T>(data: T): T {
  return walk(data) as T;
}

function walk(data: unknown): unknown {
  if (typeof data === "string") return printableLine(data);
  if (Array.isArray(data)) return data.map(walk);
  if (typeof data === "object" && data !== null) {
    return Object.fromEntries(Object.entries(data).map(([key, value]) => [String(walk(key)), walk(value)]));
  }
  return data;
}
