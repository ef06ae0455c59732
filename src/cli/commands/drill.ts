/**
 * `pointsman drill GROUP`: move a group to another site and back, and measure both moves.
 */
import { type Command, Option } from "commander";
import type { Cli } from "../../text/terminal.js";
import { type DrillOptions, runDrill } from "../follow/drill.js";
import { renderDrill } from "../render/drill.js";
import { withClient } from "../request/ask.js";
import {
  groupArgument,
  parseDuration,
  parseName,
  reasonOption,
  withChangeOptions,
} from "../request/options.js";

export function registerDrill(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("drill")
    .description("move a group to another site and back, and time both moves; interrupts the service twice")
    .addArgument(groupArgument())
    .option("--to <site>", "site to test (default: the one that would take over)", parseName)
    .addOption(reasonOption())
    .addOption(
      new Option("--stay <duration>", "stay at that site for at least this long")
        .argParser(parseDuration)
        .default(0, "until the TTL has passed"),
    )
    .addOption(
      new Option("--wait-timeout <duration>", "maximum wait for each move, and for each to be allowed")
        .argParser(parseDuration)
        .default(300_000, "5m"),
    );
  withChangeOptions(command, user).action(async (group: string, options: DrillOptions) => {
    // A drill polls several times a second, and would repeat each note about an unreachable witness.
    const noted = new Set<string>();
    const note = (text: string): void => {
      if (!noted.has(text)) cli.note(text);
      noted.add(text);
    };
    const result = await withClient(options, note, (client) => runDrill(client, group, options, cli));
    if (options.json) cli.json(result);
    else cli.out(renderDrill(result, cli.paint));
  });
}
