/**
 * `pointsman reject GROUP --reason WHY`: turn down the switch that is proposed for a group in mode `approve`.
 */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import { type ChangeOptions, groupArgument, reasonOption, withChangeOptions } from "../request/options.js";
import { writeAndPrint } from "../request/write.js";

export function registerReject(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("reject")
    .description("reject the proposed switch; it is not proposed again while its cause lasts")
    .addArgument(groupArgument())
    .addOption(reasonOption("reason for the rejection; shown in the group's status").makeOptionMandatory());
  withChangeOptions(command, user).action(
    async (group: string, options: ChangeOptions & { reason: string }) => {
      const { by, reason } = options;
      await writeAndPrint({ kind: "reject", group, by, reason }, options, cli);
    },
  );
}
