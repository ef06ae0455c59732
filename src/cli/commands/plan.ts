/**
 * `pointsman plan GROUP --to SITE`: what a switchover would do, how long it may take, and whether it would be refused.
 */
import type { Command } from "commander";
import { siteId } from "../../core/base/ids.js";
import type { RefusalCode } from "../../core/model/code.js";
import type { Cli } from "../../text/terminal.js";
import { CliError, exitOfRefusal } from "../exit-codes.js";
import { renderPreview } from "../render/preview.js";
import { askRequest } from "../request/ask.js";
import { type ClientOptions, groupArgument, parseName, withClientOptions } from "../request/options.js";

/** With nothing to move, there are no steps to show. */
const NOTHING_TO_MOVE: ReadonlySet<string> = new Set<RefusalCode>(["unknown_site", "already_primary"]);

export function registerPlan(program: Command, cli: Cli): void {
  const command = program
    .command("plan")
    .description("show the steps of a switchover and how long they take; moves nothing")
    .addArgument(groupArgument())
    .requiredOption("--to <site>", "site that would become primary", parseName);
  withClientOptions(command).action(async (group: string, options: ClientOptions & { to: string }) => {
    const request = { kind: "plan", group, to: siteId(options.to) } as const;
    const { preview } = await askRequest(options, cli.note, request, "plan");
    const { refusal } = preview;
    const exit = refusal !== null && NOTHING_TO_MOVE.has(refusal.code) ? exitOfRefusal(refusal.code) : null;
    if (options.json) {
      cli.json(preview);
      if (exit !== null) cli.finish(exit);
    } else if (refusal !== null && exit !== null) throw new CliError(exit, refusal.code, refusal.message);
    else cli.out(renderPreview(preview, cli.paint));
  });
}
