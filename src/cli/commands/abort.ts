/** `pointsman abort GROUP`: stop the running switch, if it can still be rolled back. */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import { printAccepted } from "../render/accepted.js";
import {
  groupArgument,
  reasonOption,
  type WriteOptions,
  withBy,
  withWriteOptions,
} from "../request/options.js";
import { askWrite } from "../request/write.js";

/** Adds the verb. */
export function registerAbort(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("abort")
    .description("stop the running switch and roll it back; refused if it is too late")
    .addArgument(groupArgument())
    .addOption(reasonOption());
  withWriteOptions(withBy(command, user)).action(
    async (group: string, options: WriteOptions & { by: string; reason?: string }) => {
      const { by, reason = "" } = options;
      printAccepted(await askWrite({ kind: "abort", group, by, reason }, options, cli), options, cli);
      cli.note(`The current step finishes first. To follow it: pointsman watch ${group}`);
    },
  );
}
