/**
 * `pointsman config check FILE`: what is wrong with a configuration, what is unwise, and how long a failover may take.
 *
 * Asks no witness. With `--probe-rtt` it connects to the peer addresses of the other witnesses, so that the timings are
 * judged against the real round trips from where it runs, and asks the name servers that take updates what they are.
 */
import { Argument, type Command, Option } from "commander";
import type { Cli } from "../../text/terminal.js";
import type { CheckOptions } from "../check/config.js";
import { CliError, EXIT } from "../exit-codes.js";
import { renderConfigCheck } from "../render/config.js";
import { parseName } from "../request/options.js";

/** Adds `check` to the verb `config`. */
export function registerConfigCheck(config: Command, cli: Cli): void {
  config
    .command("check")
    .description("check a configuration: errors, warnings, and how long a failover may take")
    .addArgument(new Argument("<file>", "the configuration file, or - for standard input"))
    .addOption(new Option("--witness <id>", "the witness that runs on this machine").argParser(parseName))
    .option(
      "--user <name>",
      "run as root with --witness: the user who must be able to read the keys (default: pointsman)",
    )
    .option(
      "--probe-rtt",
      "measure the round trips to the other witnesses, and ask name servers what they are (needs --witness)",
      false,
    )
    .option("--json", "print one JSON document", false)
    .action(async (file: string, options: CheckOptions & { readonly json: boolean }) => {
      if (options.probeRtt && options.witness === undefined)
        throw new CliError(
          EXIT.usage,
          "usage",
          "--probe-rtt measures from one witness to the others: add --witness with the one on this machine",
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
