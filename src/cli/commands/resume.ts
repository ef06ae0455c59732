/**
 * `pointsman resume GROUP`: allow the automatic switches of a group again.
 */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import { type ResumeOptions, resume } from "../follow/resume.js";
import { groupArgument, withChangeOptions } from "../request/options.js";

export function registerResume(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("resume")
    .description(
      "allow automatic switches of a group again, and skip the epochs of a cluster that was replaced",
    )
    .addArgument(groupArgument())
    .option("-y, --yes", "do not ask, even if the group would fail over at once", false);
  withChangeOptions(command, user).action((group: string, options: ResumeOptions) =>
    resume(group, options, cli),
  );
}
