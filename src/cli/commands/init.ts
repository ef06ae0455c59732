/** `pointsman init`: starts a cluster on this machine, or writes the files of a whole cluster for copying. */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import { adminOption } from "../setup/options.js";
import { EMBEDDED, type InitOptions, optionOf, QUESTIONS, serviceOptions } from "../setup/questions.js";

const FOR_FILES = "To write the files of all machines, instead of setting up this one:";

export function registerInit(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("init")
    .description("start a new cluster; it only observes until you enable it")
    .argument(
      "[name]",
      "the DNS name that clients use, or a virtual address such as 10.0.0.10/24",
      QUESTIONS.move.parse,
    );
  const { cluster, site, host, witnesses } = QUESTIONS;
  for (const option of [...serviceOptions(), ...[cluster, site, host].map(optionOf)])
    command.addOption(option);
  command
    .addOption(adminOption(user))
    .option("--dir <folder>", "where to create the certificate authority; a service's host needs this")
    .option("--out <folder>", "use this folder instead of /etc/pointsman and systemd, or for the files")
    .option("--json", "print machine-readable JSON", false)
    .addOption(optionOf(witnesses).conflicts(["site", "host"]).helpGroup(FOR_FILES))
    .addOption(optionOf(QUESTIONS.interface).helpGroup(FOR_FILES))
    .addHelpText(
      "after",
      `\nWith --witnesses, --despite-checks contacts neither the service nor its name server,\nand \`--name-server ${EMBEDDED}\` lets the witnesses answer for the name themselves.`,
    )
    .action(async (name: string | undefined, options: InitOptions) => {
      if (options.witnesses !== undefined)
        return (await import("../setup/init.js")).writeDeployment(name, options, cli);
      if (options.interface !== undefined)
        command.error("error: --interface needs --witnesses; otherwise `join` finds each host's interface");
      return (await import("../setup/guided.js")).guidedInit(name, options, cli);
    });
}
