/** The key of a channel that runs a command. */
import { command } from "../../../schema/values.js";
import type { NotifierConfig } from "../config.js";
import type { ExecChannel } from "./spec.js";

export const exec: NotifierConfig<ExecChannel, readonly string[]> = {
  schemas: { exec: command },
  build: (written) => ({ kind: "exec", command: written }),
};
