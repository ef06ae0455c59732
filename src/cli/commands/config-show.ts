/**
 * `pointsman config show`, `diff` and `history`: the configuration of a running cluster, and its earlier versions.
 */
import type { Command } from "commander";
import { type Cli, printable } from "../../text/terminal.js";
import { EXIT } from "../exit-codes.js";
import { renderDifferences, renderEffects, renderVersions } from "../render/config-change.js";
import { withClient } from "../request/ask.js";
import { type ClientOptions, parseVersion, withClientOptions } from "../request/options.js";

interface ShowOptions extends ClientOptions {
  readonly from?: string;
}

/** Adds this file's subcommands to `config`. */
export function registerConfigShow(config: Command, cli: Cli): void {
  const show = config
    .command("show")
    .description("print the current configuration, as it was written")
    .argument("[version]", "print this earlier version instead", parseVersion)
    .option("--from <backup>", "read it from this backup instead of a witness");
  withClientOptions(show).action(async (version: number | undefined, options: ShowOptions) => {
    const { fetchConfigText } = await import("../config/documents.js");
    const { savedConfig } = await import("../recovery/saved-config.js");
    const { from } = options;
    const { document, report } = await (from === undefined
      ? withClient(options, cli.note, (client) => fetchConfigText(client, version ?? null, cli.note))
      : fetchConfigText({ getConfig: () => savedConfig(from, version) }, version ?? null, cli.note));
    if (options.json) cli.json({ version: version ?? report.version, source: report.source, document });
    else cli.out(document.replace(/\n$/, ""));
  });

  const diff = config
    .command("diff")
    .description("show what a file would change, or what differs between two versions; runs no trial")
    .argument(
      "<from>",
      "a file (- for standard input) or version; on its own, it is compared with the current configuration",
    )
    .argument("[to]", "a second file or version: show the differences from the first to this one")
    .option("--exit-code", "exit with 1 if there are differences", false);
  withClientOptions(diff).action(
    async (from: string, to: string | undefined, options: ClientOptions & { exitCode: boolean }) => {
      const { compare } = await import("../config/documents.js");
      const { differences, effects, problem } = await withClient(options, cli.note, (client) =>
        compare(client, from, to),
      );
      if (options.json) cli.json({ differences, effects });
      else
        cli.out(differences.length === 0 ? "no differences" : renderDifferences(differences, Infinity, ""));
      if (!options.json && effects !== undefined && effects.length > 0)
        cli.out(renderEffects(effects, Infinity, cli.paint));
      if (problem !== undefined) cli.note(`cannot tell the effect on the services: ${printable(problem)}`);
      if (options.exitCode && differences.length > 0) cli.finish(EXIT.refused);
    },
  );

  const history = config
    .command("history")
    .description("list recent versions: who changed what, when and why");
  withClientOptions(history).action(async (options: ClientOptions) => {
    const report = await withClient(options, cli.note, (client) => client.getConfig());
    const { document: _, settings: __, ...listed } = report;
    if (options.json) cli.json(listed);
    else cli.out(renderVersions(report, cli.paint));
  });
}
