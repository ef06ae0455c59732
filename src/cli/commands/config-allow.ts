/** `pointsman config allow`: gives the witness on this machine a secret. */
import { resolve } from "node:path";
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import { LOCAL_FILE, secretPath } from "../setup/options.js";

/** Adds it to the verb `config`. */
export function registerConfigAllow(config: Command, cli: Cli): void {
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
