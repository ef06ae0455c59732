/**
 * Exit codes of the `pointsman` command, for scripts.
 *
 * The code tells the caller what to do next. 1: retrying will not help. 3: nothing was done, so retrying is safe. 4:
 * check the state first. Codes from 64 up are those of sysexits.h. docs/reference/errors.md has the same table, and a
 * test compares the two.
 */
import { type AdminError, kindOfRefusal } from "../client/error.js";
import type { RefusalCode } from "../core/model/code.js";

export const EXIT = {
  ok: 0,
  refused: 1,
  usage: 2,
  unreachable: 3,
  unknown: 4,
  unfinished: 5,
  unavailable: 69,
  internal: 70,
  storage: 74,
  config: 78,
} as const;

export type ExitName = keyof typeof EXIT;

/** What each exit code means, in one line. */
export const EXIT_MEANING: Readonly<Record<ExitName, string>> = {
  ok: "done",
  refused: "refused; the message says why, and what to do",
  usage: "the command line is wrong; nothing was sent",
  unreachable: "no witness answered, or none is ready; nothing was done, try again",
  unknown: "it may have been done, or is still running: look at `pointsman status` before you try again",
  unfinished:
    "the switch or change did not succeed: it failed, was rolled back or was cancelled; or a simulation did not meet its expectations",
  unavailable: "run, agent: a port is in use, or another requirement is missing",
  internal: "a bug: please report what was printed",
  storage: "the data directory cannot be used",
  config: "the configuration has errors",
};

/** The exit code for a refusal. */
export function exitOfRefusal(code: RefusalCode): number {
  return EXIT[kindOfRefusal(code)];
}

/** The table of exit codes for `--help`. */
export function exitCodeHelp(): string {
  const rows = (Object.keys(EXIT) as ExitName[]).map(
    (name) => `  ${String(EXIT[name]).padStart(2)}  ${EXIT_MEANING[name]}`,
  );
  return `\nExit codes:\n${rows.join("\n")}\n`;
}

/** Ends the command, with a message, an exit code, and a stable code for `--json`. */
export class CliError extends Error {
  override readonly name = "CliError";
  readonly exit: number;
  readonly code: string;
  /** Fields for the JSON form besides code and message. */
  readonly facts: Readonly<Record<string, unknown>>;

  constructor(exit: number, code: string, message: string, facts: Readonly<Record<string, unknown>> = {}) {
    super(message);
    this.exit = exit;
    this.code = code;
    this.facts = facts;
  }
}

/** The error for a wrong command line. */
export function usageError(message: string): CliError {
  return new CliError(EXIT.usage, "usage", message);
}

/** The error for a change that somebody declined or cancelled. */
export function calledOffError(message: string, facts: CliError["facts"] = {}): CliError {
  return new CliError(EXIT.unfinished, "called_off", message, facts);
}

/** Converts an error of the client library to a `CliError`. */
export function cliErrorOf({ kind, code, message, facts }: AdminError): CliError {
  return new CliError(EXIT[kind], code, message, facts);
}
