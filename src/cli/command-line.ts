/**
 * Runs one `pointsman` command line; command-table.ts lists the commands.
 *
 * Commands throw `CliError` to exit with a code from exit-codes.ts; anything else that is thrown is a bug and exits
 * with 70. With `--json`, stdout is always JSON: a failure prints `{"error":{"code":…,"message":…}}` there, and the
 * human-readable message goes to stderr.
 */
import { CommanderError } from "commander";
import { AdminError } from "../client/error.js";
import { TlsFileError } from "../io/tls/credentials.js";
import { checkResult } from "../text/summary.js";
import { type Cli, terminal } from "../text/terminal.js";
import { loadCommands, programWith } from "./command-table.js";
import { CliError, cliErrorOf, EXIT } from "./exit-codes.js";

/** Runs one command line, and returns the exit code. */
export async function run(cli: Cli, argv: readonly string[]): Promise<number> {
  try {
    await programWith(await loadCommands(argv[0]), cli).parseAsync(argv, { from: "user" });
    return cli.exit;
  } catch (error) {
    if (error instanceof CommanderError) {
      // Commander has printed its own message, and help and version are not failures.
      if (error.exitCode === 0) return EXIT.ok;
      const message = error.message.replace(/^error: /, "");
      if (argv.includes("--json")) cli.json({ error: { code: "usage", message, exit: EXIT.usage } });
      // To a monitoring system, 2 means that the service is down.
      const isCheck = argv[0] === "status" && argv.includes("--check");
      return isCheck ? checkResult("unknown", message).exit : EXIT.usage;
    }
    const failure = failureOf(error);
    if (argv.includes("--json")) {
      cli.json({
        error: { code: failure.code, message: failure.message, exit: failure.exit, ...failure.facts },
      });
    }
    cli.note(`pointsman: ${failure.message} [${failure.code}]`);
    return failure.exit;
  }
}

/** The same on this process's terminal. */
export function runOnTerminal(argv: readonly string[]): Promise<number> {
  return run(terminal(), argv);
}

function failureOf(error: unknown): CliError {
  if (error instanceof CliError) return error;
  if (error instanceof AdminError) return cliErrorOf(error);
  if (error instanceof TlsFileError) return new CliError(EXIT.usage, error.code, error.message);
  return new CliError(
    EXIT.internal,
    "internal",
    error instanceof Error ? (error.stack ?? error.message) : String(error),
  );
}
