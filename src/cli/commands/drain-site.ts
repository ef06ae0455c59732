/** `pointsman drain-site SITE`: move every group away from a site for maintenance, and bring them back later. */
import { type Command, Option } from "commander";
import type { Cli } from "../../text/terminal.js";
import { EXIT } from "../exit-codes.js";
import { type DrainOptions, drainSite } from "../follow/drain-site.js";
import { printAccepted } from "../render/accepted.js";
import { renderDrain } from "../render/drain-site.js";
import { withClient } from "../request/ask.js";
import { parseDuration, parseName, reasonOption, withChangeOptions } from "../request/options.js";

export function registerDrainSite(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("drain-site")
    .description("move all groups away from a site for maintenance, one after the other, and back later")
    .argument("<site>", "name of the site", parseName)
    .addOption(
      new Option("--to <site>", "destination site; default: the first site that can take each")
        .argParser(parseName)
        .conflicts(["back", "end"]),
    )
    .option("--back", "move back the groups that were at the site, and end its maintenance", false)
    .addOption(
      new Option("--end", "end the maintenance, and move nothing").conflicts(["back", "dryRun", "partial"]),
    )
    .option("--partial", "move the others even if a group cannot move, or its move fails", false)
    .option(
      "--dry-run",
      "show what would move, what cannot, and what the absence costs; change nothing",
      false,
    )
    .addOption(reasonOption())
    .addOption(
      new Option("--wait-timeout <duration>", "maximum wait for each move")
        .argParser(parseDuration)
        .default(300_000, "5m"),
    );
  withChangeOptions(command, user).action(async (site: string, options: DrainOptions & { end?: true }) => {
    const { by, reason = "" } = options;
    await withClient(options, cli.note, async (client) => {
      if (options.end === true)
        return printAccepted(await client.setMaintenance({ site, active: false, by, reason }), options, cli);
      const result = await drainSite(client, site, options, cli);
      if (options.json) cli.json(result);
      else cli.out(renderDrain(result, cli.paint));
      const has = (outcome: string): boolean => result.groups.some((one) => one.outcome === outcome);
      if (!result.isComplete)
        cli.finish(has("unknown") ? EXIT.unknown : result.hasBegun ? EXIT.unfinished : EXIT.refused);
    });
  });
}
