/** The whole command line, to inspect without running it: tests compare it with the manual and the last release. */
import type { Command } from "commander";
import type { Cli } from "../text/terminal.js";
import { loadCommands, programWith } from "./command-table.js";

const entries = await loadCommands();

/** The program with all its commands, ready to parse. Parsing throws `CommanderError` and `CliError`. */
export function buildProgram(cli: Cli): Command {
  return programWith(entries, cli);
}
