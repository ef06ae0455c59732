/**
 * `pointsman resume GROUP`: allow the automatic switches of a group again.
 */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import { type ChangeOptions, groupArgument, withChangeOptions } from "../request/options.js";
import { writeAndPrint } from "../request/write.js";

export function registerResume(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("resume")
    .description(
      "allow automatic switches of a group again, and skip the epochs of a cluster that was replaced",
    )
    .addArgument(groupArgument());
  withChangeOptions(command, user).action(async (group: string, options: ChangeOptions) => {
    await writeAndPrint({ kind: "resume", group, by: options.by }, options, cli);
  });
}
