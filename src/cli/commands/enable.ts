/** `pointsman enable GROUP`: end mode `observe`, or change between approved and automatic failovers. */
import { type Command, Option } from "commander";
import type { Cli } from "../../text/terminal.js";
import type { EnableOptions } from "../config/enable.js";
import { groupArgument, parseDuration, reasonOption, withChangeOptions } from "../request/options.js";

export function registerEnable(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("enable")
    .description("turn failover on for a group, after showing what will change")
    .addArgument(groupArgument())
    .option("--approve", "let each failover wait for `pointsman approve`", false)
    .option("--dry-run", "only show what would change", false)
    .option("-y, --yes", "do not ask for confirmation", false)
    .option(
      "--despite-warnings",
      "enable it even with fewer than three witnesses, without a receiver, or if a host's source address changes",
      false,
    )
    .option("--despite-trial", "enable it even if a witness cannot carry out a switch", false)
    .option("--allow-interruption", "enable it even if that moves the service at once", false)
    .addOption(
      new Option("--wait <duration>", "how long to wait until the group has its primary")
        .argParser(parseDuration)
        .default(60_000, "60s"),
    )
    .addOption(reasonOption());
  withChangeOptions(command, user).action(async (group: string, options: EnableOptions) => {
    const { enable } = await import("../config/enable.js");
    await enable(group, options, cli);
  });
}
