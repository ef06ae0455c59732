/** `pointsman config`: the subcommands for the configuration. */
import { resolve } from "node:path";
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import type { CheckOptions } from "../check/config.js";
import { EXIT, usageError } from "../exit-codes.js";
import { renderConfigCheck } from "../render/config.js";
import { parseName } from "../request/options.js";
import { LOCAL_FILE, secretPath } from "../setup/options.js";
import { registerConfigApply } from "./config-apply.js";
import { registerConfigShow } from "./config-show.js";

export function registerConfig(program: Command, cli: Cli, user: string): void {
  const config = program.command("config").description("check, show and change the configuration");
  registerConfigCheck(config, cli);
  registerConfigSchema(config, cli);
  registerConfigShow(config, cli);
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
