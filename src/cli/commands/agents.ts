/**
 * `pointsman agents`: who holds which ticket on which host, and which witness hears which agent.
 */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import { renderAgents } from "../render/agents.js";
import { askRequest } from "../request/ask.js";
import { type ClientOptions, withClientOptions } from "../request/options.js";

export function registerAgents(program: Command, cli: Cli): void {
  const command = program
    .command("agents")
    .description("show which agent lets traffic in, and which witnesses are in contact with it");
  withClientOptions(command).action(async (options: ClientOptions) => {
    const { status } = await askRequest(options, cli.note, { kind: "status", linearizable: false }, "status");
    const { witness, clusterTimeMs, groups, agents } = status;
    const leased = groups.filter(({ fence }) => fence === "agent");
    if (options.json) cli.json({ witness, clusterTimeMs, groups: leased, agents });
    else cli.out(renderAgents(status, cli.paint));
  });
}
