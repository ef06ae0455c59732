/**
 * `pointsman config check FILE`: a configuration's errors and warnings, and how long a failover may take.
 *
 * Sends no request to a witness. With `--probe-rtt` it connects to the peer addresses of the other witnesses, to
 * validate the timings against the real round trips from this machine, and identifies the name servers that accept
 * updates.
 */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import type { CheckOptions } from "../check/config.js";
import { EXIT, usageError } from "../exit-codes.js";
import { renderConfigCheck } from "../render/config.js";
import { parseName } from "../request/options.js";

/** Adds `check` to the verb `config`. */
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
