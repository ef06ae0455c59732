/** `pointsman config schema`: the JSON Schema of the configuration or of an agent's file, for editors. */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";

/** Adds `schema` to the verb `config`. */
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
