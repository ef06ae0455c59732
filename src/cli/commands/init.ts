/** `pointsman init`: starts a cluster on this machine, or writes the files of a whole cluster for copying. */
import { type Command, Option } from "commander";
import type { Cli } from "../../text/terminal.js";
import { listed } from "../../text/words.js";
import { adminOption } from "../setup/options.js";
import { completeAnswers, GUIDED, type GuidedOptions, QUESTIONS } from "../setup/questions.js";

/** With a name or address, `invite` and `join` take the place of these. */
const FOR_COPYING = ["witnesses", "move", "interface"];

export function registerInit(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("init")
    .description("start a new cluster on this machine; it only observes until you enable it")
    .argument(
      "[name]",
      "the DNS name that clients use, or a virtual address such as 10.0.0.10/24",
      QUESTIONS.move.parse,
    );
  for (const { flag, text } of Object.values(GUIDED)) command.option(flag, text);
  for (const [key, { flag, text, parse }] of Object.entries(QUESTIONS)) {
    const option = new Option(flag, text).argParser<unknown>(parse);
    if (FOR_COPYING.includes(key))
      option.helpGroup(
        "Without [name], to write the files of a cluster that fails over from its first start:",
      );
    command.addOption(option);
  }
  command
    .addOption(adminOption(user))
    .option("--out <folder>", "output folder; with [name], use it instead of /etc/pointsman and systemd", ".")
    .option("--json", "print machine-readable JSON", false)
    .action(async (name: string | undefined, options: GuidedOptions & { out: string }) => {
      const given = Object.keys(options).filter((key) => command.getOptionValueSource(key) === "cli");
      const isBare = given.length === 0 && process.stdin.isTTY;
      if (name !== undefined || isBare || given.some((key) => key in GUIDED)) {
        const stray = given.find((key) => FOR_COPYING.includes(key));
        if (stray !== undefined)
          command.error(`error: --${stray} does not go with \`init NAME\`, which sets up only this machine`);
        const { guidedInit } = await import("../setup/guided.js");
        return guidedInit(name, { ...options, out: given.includes("out") ? options.out : undefined }, cli);
      }
      const answers = await completeAnswers(options);
      const { writeDeployment } = await import("../setup/init.js");
      const deployment = await writeDeployment(answers, options.out, options.admin);
      if (options.json) return cli.json(deployment);
      cli.note(
        `Wrote ${listed(deployment.files)}. These commands copy them to the machines and start Pointsman there:\n`,
      );
      cli.out(deployment.commands.join("\n"));
      cli.note(`\n${deployment.notes.join("\n")}`);
    });
}
