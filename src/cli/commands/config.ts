/** `pointsman config`: the subcommands for the configuration. */
import { resolve } from "node:path";
import type { Command } from "commander";
import { type Cli, printable } from "../../text/terminal.js";
import type { CheckOptions } from "../check/config.js";
import { EXIT, usageError } from "../exit-codes.js";
import { renderConfigCheck } from "../render/config.js";
import { renderDifferences, renderEffects, renderVersions } from "../render/config-change.js";
import { withClient } from "../request/ask.js";
import { type ClientOptions, parseName, parseVersion, withClientOptions } from "../request/options.js";
import { LOCAL_FILE, secretPath } from "../setup/options.js";
import { registerConfigApply } from "./config-apply.js";

interface ShowOptions extends ClientOptions {
  readonly from?: string;
}

export function registerConfig(program: Command, cli: Cli, user: string): void {
  const config = program.command("config").description("check, show and change the configuration");
  registerConfigCheck(config, cli);
  registerConfigSchema(config, cli);
  registerConfigShow(config, cli, user);
  registerConfigApply(config, cli, user);
  registerConfigAllow(config, cli);
}

/**
 * `pointsman config check FILE`: a configuration's errors and warnings, and how long a failover may take.
 *
 * Sends no request to a witness. With `--probe-rtt` it connects to the peer addresses of the other witnesses, to
 * validate the timings against the real round trips from this machine, and identifies the name servers that accept
 * updates.
 */
export function registerConfigCheck(config: Command, cli: Cli): void {
  config
    .command("check")
    .description("check a configuration: errors, warnings, and how long a failover may take")
    .argument("<file>", "the configuration file, or - for standard input")
    .option("--witness <id>", "the witness that runs on this machine", parseName)
    .option(
      "--user <name>",
      "when run as root with --witness: the user who must be able to read the keys (default: pointsman)",
    )
    .option(
      "--probe-rtt",
      "measure the round trips to the other witnesses, and identify the name servers' software (needs --witness)",
      false,
    )
    .option("--json", "print machine-readable JSON", false)
    .action(async (file: string, options: CheckOptions & { readonly json: boolean }) => {
      if (options.probeRtt && options.witness === undefined)
        throw usageError(
          "--probe-rtt measures from one witness to the others: add --witness with the name of the witness on this machine",
        );
      const { checkConfig } = await import("../check/config.js");
      const check = await checkConfig(file, options);
      if (options.json) cli.json(check);
      else cli.out(renderConfigCheck(check, cli.paint));
      if (!check.ok) cli.finish(EXIT.config);
      if (check.errors.some(({ path, code }) => path === "agent" && code === "unknown_key"))
        cli.note(
          `${file} looks like the file of an agent. To check that: pointsman agent check --config ${file}`,
        );
    });
}

/** `pointsman config schema`: the JSON Schema of the configuration or of an agent's file, for editors. */
export function registerConfigSchema(config: Command, cli: Cli): void {
  config
    .command("schema")
    .description("print the JSON Schema of the configuration, for completion in editors")
    .option("--agent", "print the schema of an agent's file instead", false)
    .action(async (options: { readonly agent: boolean }) => {
      const { agentJsonSchema, configJsonSchema } = await import("../../config/json-schema.js");
      cli.out(JSON.stringify(options.agent ? agentJsonSchema() : configJsonSchema(), null, 2));
    });
}

/** `pointsman config allow`: gives the witness on this machine a secret. */
function registerConfigAllow(config: Command, cli: Cli): void {
  config
    .command("allow")
    .description("let the witness on this machine use a secret; asks for the secret if its file is missing")
    .argument("<file>", "the secret's file, as the configuration names it")
    .option("--to <destination...>", "host:port, or a URL without a path, that may receive it")
    .option("--local <file>", "the witness's local file", LOCAL_FILE)
    .option("--json", "print machine-readable JSON", false)
    .action(async (typed: string, options: { to?: string[]; local: string; json: boolean }) => {
      const [file, local, to] = [secretPath(typed), resolve(options.local), options.to ?? []];
      const saved = await (await import("../config/allow.js")).allowSecret(file, to, local);
      if (options.json) cli.json({ file, to, local, saved });
      else
        cli.out(
          `${saved ? "Saved" : "Kept the existing"} ${file}; ${local} allows it. To change the secret, delete its file and repeat this.`,
        );
    });
}

/**
 * `pointsman config show`, `diff` and `history`: the configuration of a running cluster, and its earlier versions.
 * Adds this file's subcommands to `config`.
 */
function registerConfigShow(config: Command, cli: Cli, user: string): void {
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
      const { differences, effects, problem, outdated } = await withClient(options, cli.note, (client) =>
        compare(client, from, to, user, cli.paint),
      );
      if (options.json) cli.json({ differences, effects });
      else
        cli.out(differences.length === 0 ? "no differences" : renderDifferences(differences, Infinity, ""));
      if (!options.json && effects !== undefined && effects.length > 0)
        cli.out(renderEffects(effects, Infinity, cli.paint));
      if (outdated) cli.note(outdated);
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
