/**
 * The log of a process: one JSON object per line, or readable lines on a terminal.
 *
 * A witness logs to standard output; a command's messages for the user go to standard error. Each line carries the
 * witness, whatever `context` adds (term), and the bindings of the component that logs (group, epoch, step). Redaction
 * is redact.ts.
 *
 * A witness must not stop because its log does (sink.ts).
 */
import { createRequire } from "node:module";
import { isatty } from "node:tty";
import pino, { type DestinationStream, type Logger } from "pino";
import type { Epoch } from "../../core/base/ids.js";
import type { LogFormat, LogLevel } from "./levels.js";
import { printableLine } from "./printable.js";
import { redact, sanitize } from "./redact.js";
import { LineSink } from "./sink.js";

const load = createRequire(import.meta.url);

export type Log = Logger;

export type { LogFormat, LogLevel } from "./levels.js";

export interface LogOptions {
  /** Included in each line; null for a command that is not a witness. */
  readonly witness: string | null;
  readonly level: LogLevel;
  /** `auto`: pretty when the output is a terminal, else JSON. */
  readonly format: LogFormat;
  /** File descriptor 1 or 2, or a stream (which gets whole lines). */
  readonly output: 1 | 2 | DestinationStream;
  /** Fields that change with time, such as the term; called for each line. */
  readonly context?: () => Readonly<Record<string, unknown>>;
}

/** A log. Never throws, whatever becomes of its output. */
export function createLog(options: LogOptions): Log {
  const { witness, level, output, context } = options;
  const isPretty =
    options.format === "pretty" ||
    (options.format === "auto" && typeof output === "number" && isatty(output));
  const log = pino(
    {
      level,
      base: witness === null ? {} : { witness },
      timestamp: pino.stdTimeFunctions.isoTime,
      ...(context === undefined ? {} : { mixin: () => ({ ...context() }) }),
      formatters: {
        level: (label) => ({ level: label }),
        log: loggable,
      },
      // Errors are made plain by sanitize; pino's own serializer would treat the result as an error again.
      serializers: { err: (error: unknown) => error },
      hooks: { streamWrite: (line) => (isPretty ? withVisibleMarks : String)(redact(line)) },
    },
    isPretty ? prettyStream(output) : jsonStream(output),
  );
  // Pino formats the bindings of the first logger only; children inherit this method from it.
  const child: (this: Log, bindings: Record<string, unknown>, options?: object) => unknown = log.child;
  log.child = function (this: Log, bindings, options) {
    return child.call(this, loggable(bindings), options);
  } as Log["child"];
  return log;
}

/** Sanitizes the fields, and renames any that would overwrite the line's own `level` and `time`. */
function loggable(fields: object): Record<string, unknown> {
  const plain = sanitize(fields);
  // An unreadable object is sanitized to a short string.
  if (typeof plain !== "object" || plain === null) return { fields: plain };
  const { level, time, ...rest } = plain as Record<string, unknown>;
  return {
    ...rest,
    ...(level === undefined ? {} : { level_: level }),
    ...(time === undefined ? {} : { time_: time }),
  };
}

/** JSON escapes ESC, but not the other terminal control characters: in a line of JSON they become the text `\u009b`. */
function withVisibleMarks(line: string): string {
  return line.replace(/[^\n -~]+/g, (marks) => JSON.stringify(printableLine(marks)).slice(1, -1));
}

function jsonStream(output: LogOptions["output"]): DestinationStream {
  return typeof output === "number" ? new LineSink(output) : output;
}

function prettyStream(output: LogOptions["output"]): DestinationStream {
  const isTerminal = typeof output === "number" && isatty(output);
  // Loaded only for interactive use: a witness in the background writes JSON, and keeps what it loads for years.
  const pretty = load("pino-pretty") as typeof import("pino-pretty");
  return pretty({
    sync: true,
    destination: output as number | NodeJS.WritableStream,
    colorize: isTerminal && process.env["NO_COLOR"] === undefined,
    translateTime: "SYS:HH:MM:ss.l",
    ignore: "pid,hostname",
    singleLine: true,
    // The fields are printed as JSON, the message as it is.
    messageFormat: (line, key) => printableLine(String(line[key] ?? "")),
  });
}

/** The fields that identify all log lines of one step. */
export function stepBindings(key: {
  readonly group: string;
  readonly epoch: Epoch | number;
  readonly step: string;
  readonly attempt: number;
}): Record<string, unknown> {
  return { group: key.group, epoch: key.epoch, step: key.step, attempt: key.attempt };
}
