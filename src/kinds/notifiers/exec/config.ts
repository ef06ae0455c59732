/** The key of a channel that runs a command. */

import { describe } from "../../../schema/describe.js";
import { command } from "../../../schema/values.js";
import type { NotifierConfig } from "../config.js";
import type { ExecChannel } from "./spec.js";

export const exec: NotifierConfig<ExecChannel, readonly string[]> = {
  schemas: {
    exec: describe(
      command,
      "Runs a [command](reference/events.md#webhook-and-exec) with each message as JSON on its standard input.",
    ),
  },
  build: (written) => ({ kind: "exec", command: written }),
};
