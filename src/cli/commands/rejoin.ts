/** `pointsman rejoin GROUP --site SITE`: make a database a standby again, or accept a restore or a new machine. */
import type { Command } from "commander";
import { siteId } from "../../core/base/ids.js";
import type { Cli } from "../../text/terminal.js";
import { type ChangeOptions, groupArgument, parseName, withChangeOptions } from "../request/options.js";
import { writeAndPrint } from "../request/write.js";

export function registerRejoin(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("rejoin")
    .description("retry making a site's database a standby, or accept a restored primary or a new machine")
    .addArgument(groupArgument())
    .requiredOption("--site <site>", "the site of that database", parseName)
    .option("--discard", "discard the writes that only this site has; a copy stays on its host", false)
    .option(
      "--accept-restore",
      "let the primary resume with an older database, without its later writes",
      false,
    )
    .option("--accept-host <address>", "let the new machine at this address replace its agent's former one");
  withChangeOptions(command, user).action(
    async (
      group: string,
      options: ChangeOptions & {
        site: string;
        discard: boolean;
        acceptRestore: boolean;
        acceptHost?: string;
      },
    ) => {
      const { by, discard, acceptRestore, acceptHost } = options;
      const request = {
        kind: "rejoin",
        group,
        site: siteId(options.site),
        discard,
        acceptRestore,
        ...(acceptHost !== undefined && { acceptHost }),
        by,
      } as const;
      await writeAndPrint(request, options, cli);
    },
  );
}
