/** `pointsman add`: adds a further service to a running cluster. */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import type { AddOptions } from "../add/add.js";
import { optionOf, QUESTIONS, serviceOptions } from "../setup/questions.js";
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
  for (const option of [optionOf(QUESTIONS.name), optionOf(QUESTIONS.agents), ...serviceOptions()])
    command.addOption(option);
  withInvitation(withPorts(command), user).action(async (name: string | undefined, options: AddOptions) => {
    await (await import("../add/add.js")).add(name, options, cli);
  });
}
