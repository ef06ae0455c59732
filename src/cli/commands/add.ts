/** `pointsman add`: adds a further service to a running cluster. */
import { type Command, Option } from "commander";
import type { Cli } from "../../text/terminal.js";
import type { AddOptions } from "../add/add.js";
import { ADDING, GUIDED, QUESTIONS } from "../setup/questions.js";
import { withInvitation, withPorts } from "./invite.js";

export function registerAdd(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("add")
    .description("add a service or a database to this cluster; it is only observed until you enable it")
    .argument(
      "[name]",
      "the DNS name that clients use, or a virtual address such as 10.0.0.10/24",
      QUESTIONS.move.parse,
    );
  // The others are about the first witness.
  const { site, host, ...aboutService } = GUIDED;
  for (const { flag, text } of Object.values({ ...ADDING, ...aboutService })) command.option(flag, text);
  for (const { flag, text, parse } of [
    { ...QUESTIONS.sites, text: "sites of the service, the one that serves now first" },
    QUESTIONS.addresses,
    { ...QUESTIONS.nameServer, text: "your name server that accepts signed updates" },
    QUESTIONS.zone,
  ])
    command.addOption(new Option(flag, text).argParser<unknown>(parse));
  withInvitation(withPorts(command), user).action(async (name: string | undefined, options: AddOptions) => {
    await (await import("../add/add.js")).add(name, options, cli);
  });
}
