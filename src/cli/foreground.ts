/** The logging options shared by `run` and `agent`, which stay in the foreground. */
import { type Command, Option } from "commander";
import { LOG_FORMATS, LOG_LEVELS, type LogFormat, type LogLevel } from "../io/log/levels.js";

/** How much is logged, and in which form. */
export interface LogOptions {
  readonly logLevel: LogLevel;
  readonly logFormat: LogFormat;
}

/** Adds --log-level and --log-format. */
export function withLogOptions(command: Command): Command {
  return command
    .addOption(new Option("--log-level <level>", "minimum level to log").choices(LOG_LEVELS).default("info"))
    .addOption(
      new Option("--log-format <format>", "auto: pretty on a terminal, otherwise JSON")
        .choices(LOG_FORMATS)
        .default("auto"),
    );
}
