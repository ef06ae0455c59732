/**
 * `pointsman config apply FILE`, `rollback N` and `adopt`: change the configuration of a running cluster.
 */
import { Argument, type Command, Option } from "commander";
import type { Cli } from "../../text/terminal.js";
import type { ApplyOptions } from "../config/apply.js";
import { printAccepted } from "../render/accepted.js";
import { withClient } from "../request/ask.js";
import {
  parseDuration,
  parseVersion,
  reasonOption,
  type WriteOptions,
  withBy,
  withWriteOptions,
} from "../request/options.js";

/** Adds these to the verb `config`. */
export function registerConfigApply(config: Command, cli: Cli, user: string): void {
  const apply = config
    .command("apply")
    .description(
      "change the configuration: show what differs, try it from every witness, ask, and put it in force",
    )
    .addArgument(
      new Argument("<file>", "the new configuration, or - for standard input; its `version` is ignored"),
    );
  withApplyOptions(apply, user).action(async (file: string, options: ApplyOptions) => {
    const { applyFile } = await import("../config/apply.js");
    await applyFile(file, options, cli);
  });

  const rollback = config
    .command("rollback")
    .description("apply an earlier version again, as a new one")
    .addArgument(new Argument("<version>", "a number from `config history`").argParser(parseVersion));
  withApplyOptions(rollback, user).action(async (version: number, options: ApplyOptions) => {
    const { applyVersion } = await import("../config/apply.js");
    await applyVersion(version, options, cli);
  });

  const adopt = config
    .command("adopt")
    .description(
      "let the cluster keep the configuration in force: from then on `config apply` changes it, and no file",
    )
    .option("--back", "take the configuration from the witnesses' files again", false)
    .addOption(reasonOption());
  withWriteOptions(withBy(adopt, user)).action(
    async (options: WriteOptions & { back: boolean; by: string; reason?: string }) => {
      const { back, by, reason } = options;
      const request = { source: back ? "files" : "cluster", by, reason } as const;
      printAccepted(
        await withClient(options, cli.note, (client) => client.adoptConfig(request)),
        options,
        cli,
      );
      if (back)
        cli.note(
          "Now put the output of `pointsman config show` at every witness, and start each with --config again.",
        );
    },
  );
}

function withApplyOptions(command: Command, user: string): Command {
  command
    .option("--dry-run", "show and try, but change nothing", false)
    .option("-y, --yes", "do not ask", false)
    .option("--despite-trial", "apply it although something fails in the trial", false)
    .addOption(
      new Option("--if-version <number>", "only if this version is in force").argParser(parseVersion),
    )
    .addOption(
      new Option("--wait <duration>", "how long to wait until every witness and name server has it")
        .argParser(parseDuration)
        .default(30_000, "30s"),
    )
    .addOption(reasonOption());
  return withWriteOptions(withBy(command, user));
}
