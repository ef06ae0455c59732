/**
 * `pointsman hold GROUP --reason WHY`: stop the automatic switches of a group.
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
export function registerHold(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("hold")
    .description("stop automatic switches of a group; `switchover` still works")
    .addArgument(groupArgument())
    .addOption(reasonOption("reason for the hold; shown in the group's status").makeOptionMandatory());
  withWriteOptions(withBy(command, user)).action(
    async (group: string, options: WriteOptions & { by: string; reason: string }) => {
      const { by, reason } = options;
      printAccepted(await askWrite({ kind: "hold", group, by, reason }, options, cli), options, cli);
    },
  );
}
