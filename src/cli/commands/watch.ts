/**
 * `pointsman watch [GROUP]`: events as they happen, until Ctrl-C.
 */
import type { Command } from "commander";
import type { Place } from "../../protocol/admin/requests.js";
import type { WatchMessage } from "../../protocol/admin/wire.js";
import { renderWatchMessage } from "../../text/record.js";
import type { Cli } from "../../text/terminal.js";
import { withClient } from "../request/ask.js";
import { type ClientOptions, parseName, parsePlace, withClientOptions } from "../request/options.js";

/** What to watch. `from`: start with the records after that position; null: only new events. */
interface Watch {
  readonly group: string | null;
  readonly from: Place | null;
  readonly onMessage: (message: WatchMessage) => void;
}

interface WatchOptions extends ClientOptions {
  readonly from?: Place;
  readonly details: boolean;
}

export function registerWatch(program: Command, cli: Cli): void {
  const command = program
    .command("watch")
    .description("print events as they happen, until Ctrl-C (--json: one event per line)")
    .argument("[group]", "only this group", parseName)
    .option(
      "--from <index>",
      "begin with the records after this log index or record (such as 4711.2); 0: with the oldest",
      parsePlace,
    )
    .option("-d, --details", "also show the evidence and the output of hooks", false);
  withClientOptions(command).action(async (group: string | undefined, options: WatchOptions) => {
    const { from = null, details, json } = options;
    let isFirst = true;
    const onMessage = (message: WatchMessage): void => {
      if (message.kind === "started") {
        if (isFirst && from === null && !json) cli.note("watching from now on; Ctrl-C ends it");
        if (message.truncatedBeforeIndex !== null)
          cli.note(`older records were dropped; the oldest one left is #${message.truncatedBeforeIndex}`);
        isFirst = false;
      }
      if (json) return cli.json(message);
      const line = renderWatchMessage(message, { details, paint: cli.paint, nowWallMs: Date.now() });
      if (line !== null) cli.out(line);
    };
    await followEvents({ group: group ?? null, from, onMessage }, options, cli);
  });
}

/**
 * Follows the events of the cluster until Ctrl-C.
 * Keeps one watch going over all addresses until interrupted; throws when no address ever answered.
 */
function followEvents({ group, from, onMessage }: Watch, options: ClientOptions, cli: Cli): Promise<void> {
  return withClient(options, cli.note, async (client) => {
    for await (const message of client.watch({ group, since: from, signal: cli.interrupted }))
      onMessage(message);
  });
}
