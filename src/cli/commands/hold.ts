/**
 * `pointsman hold GROUP --reason WHY [--for DURATION]`: stop the automatic switches of a group.
 */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import {
  type ChangeOptions,
  groupArgument,
  parseDuration,
  reasonOption,
  withChangeOptions,
} from "../request/options.js";
import { writeAndPrint } from "../request/write.js";

export function registerHold(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("hold")
    .description("stop automatic switches of a group; `switchover` still works")
    .addArgument(groupArgument())
    .addOption(reasonOption("reason for the hold; shown in the group's status").makeOptionMandatory())
    .option(
      "--for <duration>",
      "end the hold after this time, such as 10m; default: only `resume` ends it",
      parseDuration,
    );
  withChangeOptions(command, user).action(
    async (group: string, options: ChangeOptions & { reason: string; for?: number }) => {
      const { by, reason } = options;
      const timed = options.for === undefined ? {} : { forMs: options.for };
      await writeAndPrint({ kind: "hold", group, by, reason, ...timed }, options, cli);
    },
  );
}
