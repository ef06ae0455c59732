/** `pointsman abort GROUP`: stop the running switch, if it can still be rolled back. */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import { type ChangeOptions, groupArgument, reasonOption, withChangeOptions } from "../request/options.js";
import { writeAndPrint } from "../request/write.js";

export function registerAbort(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("abort")
    .description("stop the running switch and roll it back; refused if it is too late")
    .addArgument(groupArgument())
    .addOption(reasonOption());
  withChangeOptions(command, user).action(
    async (group: string, options: ChangeOptions & { reason?: string }) => {
      const { by, reason = "" } = options;
      await writeAndPrint({ kind: "abort", group, by, reason }, options, cli);
      cli.note(`The current step finishes first. To follow it: pointsman watch ${group}`);
    },
  );
}
