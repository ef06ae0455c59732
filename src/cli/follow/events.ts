/** Follows the events of the cluster until Ctrl-C. */
import type { Place } from "../../protocol/admin/requests.js";
import type { WatchMessage } from "../../protocol/admin/wire.js";
import type { Cli } from "../../text/terminal.js";
import { withClient } from "../request/ask.js";
import type { ClientOptions } from "../request/options.js";

/** What to watch. `from`: start with the records after that position; null: only new events. */
interface Watch {
  readonly group: string | null;
  readonly from: Place | null;
  readonly onMessage: (message: WatchMessage) => void;
}

/** Keeps one watch going over all addresses until interrupted; throws when no address ever answered. */
export function followEvents(
  { group, from, onMessage }: Watch,
  options: ClientOptions,
  cli: Cli,
): Promise<void> {
  return withClient(options, cli.note, async (client) => {
    for await (const message of client.watch({ group, since: from, signal: cli.interrupted }))
      onMessage(message);
  });
}
