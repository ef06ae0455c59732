/** `pointsman import keepalived.conf`: an initial configuration and agent files, converted from Keepalived's. */
import type { Command } from "commander";
import { type Cli, printable } from "../../text/terminal.js";
import { listed } from "../../text/words.js";
import { usageError } from "../exit-codes.js";
import type { ImportOptions } from "../import/keepalived.js";
import { optionOf, QUESTIONS, requireCounts } from "../setup/questions.js";

export function registerImport(program: Command, cli: Cli): void {
  program
    .command("import")
    .description("write an initial configuration from the keepalived.conf of one site")
    .argument("<file>", "keepalived.conf, or - for standard input")
    .addOption(optionOf(QUESTIONS.cluster).default("main"))
    .addOption(
      optionOf({ ...QUESTIONS.sites, text: "names of the two sites, the preferred one first" }).default(
        ["a", "b"],
        "a,b",
      ),
    )
    .addOption(optionOf(QUESTIONS.witnesses))
    .option("--out <folder>", "output folder", ".")
    .option("--json", "print machine-readable JSON", false)
    .action(async (file: string, options: ImportOptions & { out: string; json: boolean }) => {
      if (options.sites.length > 2)
        throw usageError("--sites takes two names here: add further sites to the files afterwards");
      requireCounts({ witnesses: options.witnesses }, options.sites);
      const { writeImported } = await import("../import/write.js");
      const result = await writeImported(file, options, options.out);
      if (options.json) return cli.json(result);
      const steps = result.notes.map((note) => `- ${note}`);
      cli.out(
        printable([
          `Wrote ${listed(result.files)}.`,
          "Before you use them:",
          ...steps,
          "",
          ...result.commands,
        ]).join("\n"),
      );
    });
}
