/** `pointsman beat`: tells the witnesses that a job is alive. It prints nothing, so that cron sends no mail. */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import { withClient } from "../request/ask.js";
import { type ClientOptions, parseName, withClientOptions } from "../request/options.js";

export function registerBeat(program: Command, cli: Cli): void {
  const command = program
    .command("beat")
    .description("send one heartbeat to all given addresses at once")
    .argument("<name>", "the name of the heartbeat in the configuration", parseName);
  withClientOptions(command).action(async (name: string, options: ClientOptions) => {
    const result = await withClient(options, cli.note, (client) => client.beat({ name }));
    if (options.json) cli.json(result);
  });
}
