/**
 * `pointsman reject GROUP --reason WHY`: turn down the switch that is proposed for a group in mode `approve`.
 */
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
export function registerReject(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("reject")
    .description("reject the proposed switch; it is not proposed again while its cause lasts")
    .addArgument(groupArgument())
    .addOption(reasonOption("reason for the rejection; shown in the group's status").makeOptionMandatory());
  withWriteOptions(withBy(command, user)).action(
    async (group: string, options: WriteOptions & { by: string; reason: string }) => {
      const { by, reason } = options;
      printAccepted(await askWrite({ kind: "reject", group, by, reason }, options, cli), options, cli);
    },
  );
}
