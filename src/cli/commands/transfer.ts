/**
 * `pointsman transfer WITNESS`: make a named witness the leader, before maintenance.
 */
import type { Command } from "commander";
import { witnessId } from "../../core/base/ids.js";
import type { Cli } from "../../text/terminal.js";
import { parseName, type WriteOptions, withWriteOptions } from "../request/options.js";
import { writeAndPrint } from "../request/write.js";

export function registerTransfer(program: Command, cli: Cli): void {
  const command = program
    .command("transfer")
    .summary("make another witness the leader; moves no group")
    .description(
      "Make another witness the leader. This moves no group.\n\n" +
        "A preferred witness takes the lead back after 10 s. The preferred witnesses are those under `leaders` in the " +
        "configuration, or else those away from the primary's site. To keep a witness from leading for longer, stop it.",
    )
    .argument("<witness>", "name of the new leader", parseName);
  withWriteOptions(command).action(async (witness: string, options: WriteOptions) => {
    await writeAndPrint({ kind: "transfer", to: witnessId(witness) }, options, cli);
  });
}
