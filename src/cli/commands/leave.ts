/** `pointsman leave GROUP...`: take services out of Pointsman's hands while they keep serving. */
import { Argument, type Command, Option } from "commander";
import type { Cli } from "../../text/terminal.js";
import { usageError } from "../exit-codes.js";
import type { LeaveOptions } from "../leave/leave.js";
import { parseDuration, parseName, withChangeOptions } from "../request/options.js";

export function registerLeave(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("leave")
    .description("take groups out of Pointsman's hands: the primary keeps serving, the standbys are stopped")
    .addArgument(
      new Argument(
        "[groups...]",
        "names of the groups; those that move together with them leave too",
      ).argParser((text, earlier: readonly string[] = []) => [...earlier, parseName(text)]),
    )
    .option("--all", "every group", false)
    .option("--dry-run", "only show what would change", false)
    .option("-y, --yes", "do not ask for confirmation", false)
    .option(
      "--standby-off",
      "go on although a standby's agent is silent. You vouch that its host is powered off (not cut off, paused or hibernating)",
      false,
    )
    .addOption(
      new Option("--wait <duration>", "how long to wait for the agents")
        .argParser(parseDuration)
        .default(120_000, "2m"),
    );
  withChangeOptions(command, user).action(async (groups: string[], options: LeaveOptions) => {
    if (options.all === groups.length > 0) throw usageError("name the groups that leave, or give --all");
    const { leave } = await import("../leave/leave.js");
    await leave(groups, options, cli);
  });
}
