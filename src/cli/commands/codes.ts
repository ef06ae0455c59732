/**
 * `pointsman codes [CODE]`: what a code means, and what to do about it, without a network.
 */
import type { Command } from "commander";
import { indent, wrap } from "../../text/table.js";
import type { Cli } from "../../text/terminal.js";
import { CliError, EXIT } from "../exit-codes.js";

export function registerCodes(program: Command, cli: Cli): void {
  program
    .command("codes")
    .description("explain a code from an error, log or status, and what to do about it")
    .argument("[code]", "such as dns_refused; omit it to list all codes")
    .option("--markdown", "print docs/reference/errors.md")
    .action(async (code: string | undefined, { markdown }: { readonly markdown?: true }) => {
      // Loaded lazily, because it imports every part of the program.
      const { CODE_TABLES, codesPage, explainCode } = await import("../codes/page.js");
      const width = Math.min(cli.width, 100) - 2;
      if (markdown) return cli.out(codesPage().trimEnd());
      if (code === undefined) {
        for (const { heading, rows } of CODE_TABLES)
          cli.out(
            [
              cli.paint.bold(heading),
              ...indent(wrap(rows.flatMap(([codes]) => codes).join(" "), width), 2),
            ].join("\n"),
          );
        return;
      }
      const found = explainCode(code);
      if (found.length === 0)
        throw new CliError(
          EXIT.refused,
          "unknown_code",
          `no code ${JSON.stringify(code)} is known; \`pointsman codes\` lists all`,
        );
      for (const { heading, facts } of found)
        cli.out(
          [
            `${cli.paint.bold(code)}   ${heading}`,
            ...facts
              .filter(([, text]) => text !== "")
              .flatMap(([column, text]) => indent(wrap(`${column}: ${withoutLinks(text)}`, width), 2)),
          ].join("\n"),
        );
    });
}

/** Links as a terminal shows them: `[Back up](operate/backup.md)` becomes `Back up (docs/operate/backup.md)`. */
function withoutLinks(text: string): string {
  return text.replace(/\[([^\]]+)\]\(([^)#]+)[^)]*\)/g, "$1 (docs/$2)");
}
