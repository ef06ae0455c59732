/**
 * `pointsman run`: one witness in the foreground, until SIGINT or SIGTERM. Everything that it does is in main.ts.
 */

import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import { tuneEngine } from "../../witness/v8-settings.js";
import { type LogOptions, withLogOptions } from "../foreground.js";

interface RunOptions extends LogOptions {
  readonly config?: string;
  readonly local?: string;
  readonly witness?: string;
  readonly data: string;
  readonly agent?: string;
  readonly localActions?: boolean;
}

/** The command ends with the exit code of the witness. */
export function registerRun(program: Command, cli: Cli): void {
  const command = program
    .command("run")
    .description("run one witness")
    .option("--config <file>", "the file that founds the cluster; later only a new witness needs it")
    .option(
      "--local <file>",
      "this machine's own settings (default: pointsman-local.yaml beside --config, if it exists)",
    )
    .option("--witness <id>", "which witness of the configuration this one is, unless the local file says so")
    .requiredOption(
      "--data <directory>",
      "directory for its log; never copy it or share it with another witness",
    )
    .option("--agent <file>", "also run the agent of this host, with this file")
    .option(
      "--local-actions",
      "let a browser on this machine act in the dashboard without a login; never use it behind a proxy",
    );
  withLogOptions(command).action(
    async ({
      config,
      local,
      witness,
      data,
      agent,
      localActions = false,
      logLevel,
      logFormat,
    }: RunOptions) => {
      if (local === undefined && (config === undefined || witness === undefined))
        command.error(
          `error: required option '${config === undefined ? "--config <file>" : "--witness <id>"}' not specified`,
          { code: "commander.missingMandatoryOptionValue" },
        );
      tuneEngine();
      // Loaded when used: the other commands start three times as fast without the drivers.
      const { runWitness } = await import("../../witness/main.js");
      const code = await runWitness({
        configFile: config,
        localFile: local,
        witness,
        dataDir: data,
        ...(agent === undefined ? {} : { agentFile: agent }),
        localActions,
        logLevel,
        logFormat,
      });
      cli.finish(code);
    },
  );
}
