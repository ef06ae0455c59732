/** `pointsman config`: the verbs about the configuration. */
import type { Command } from "commander";
import type { Cli } from "../../text/terminal.js";
import { registerConfigAllow } from "./config-allow.js";
import { registerConfigApply } from "./config-apply.js";
import { registerConfigCheck } from "./config-check.js";
import { registerConfigSchema } from "./config-schema.js";
import { registerConfigShow } from "./config-show.js";

export function registerConfig(program: Command, cli: Cli, user: string): void {
  const config = program.command("config").description("check, show and change the configuration");
  registerConfigCheck(config, cli);
  registerConfigSchema(config, cli);
  registerConfigShow(config, cli);
  registerConfigApply(config, cli, user);
  registerConfigAllow(config, cli);
}
