/** `pointsman init`: an initial configuration with TLS, its certificates, and the commands that deploy them. */
import { type Command, Option } from "commander";
import { listed } from "../../text/format.js";
import type { Cli } from "../../text/terminal.js";
import { adminOption } from "../setup/options.js";
import { type Answers, completeAnswers, QUESTIONS } from "../setup/questions.js";

/** Adds the verb. */
export function registerInit(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("init")
    .description("write an initial configuration and its certificates; prompts for missing options");
  for (const { flag, text, parse } of Object.values(QUESTIONS))
    command.addOption(new Option(flag, text).argParser<unknown>(parse));
  command
    .addOption(adminOption(user))
    .option("--out <folder>", "output folder", ".")
    .option("--json", "print machine-readable JSON", false)
    .action(async (options: Partial<Answers> & { admin: string; out: string; json: boolean }) => {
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
