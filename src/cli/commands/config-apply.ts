/**
 * `pointsman config apply FILE` and `rollback N`: change the configuration of a running cluster.
 */
import { type Command, Option } from "commander";
import type { Cli } from "../../text/terminal.js";
import type { ApplyOptions } from "../config/apply.js";
import { parseDuration, parseVersion, reasonOption, withChangeOptions } from "../request/options.js";

/** Adds this file's subcommands to `config`. */
export function registerConfigApply(config: Command, cli: Cli, user: string): void {
  const apply = config
    .command("apply")
    .description(
      "change the configuration: show the differences, try it from every witness, confirm, and apply",
    )
    .argument(
      "<file>",
      "the new configuration, or - for standard input; its `version` names the version that it was copied from",
    );
  withApplyOptions(apply, user).action(async (file: string, options: ApplyOptions) => {
    const { applyFile } = await import("../config/apply.js");
    await applyFile(file, options, cli);
  });

  const rollback = config
    .command("rollback")
    .description("apply an earlier version again, as a new version")
    .argument("<version>", "a number from `config history`", parseVersion);
  withApplyOptions(rollback, user).action(async (version: number, options: ApplyOptions) => {
    const { applyVersion } = await import("../config/apply.js");
    await applyVersion(version, options, cli);
  });
}

function withApplyOptions(command: Command, user: string): Command {
  command
    .option(
      "--dry-run",
      "show the differences and their effects, and run the trial, but change nothing",
      false,
    )
    .option("-y, --yes", "do not ask for confirmation", false)
    .option("--despite-trial", "apply it even if the trial fails", false)
    .option(
      "--allow-interruption",
      "apply it even if it stops or moves a service, or promotes a site without fencing the one that serves",
      false,
    )
    .option("--if-version <number>", "apply only if this is the current version", parseVersion)
    .addOption(
      new Option("--wait <duration>", "how long to wait until every witness and name server has it")
        .argParser(parseDuration)
        .default(30_000, "30s"),
    )
    .addOption(reasonOption());
  return withChangeOptions(command, user);
}
