/** The keys of an `exec` route. */
import { z } from "zod";
import { shortOr } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { describe, durationDefault } from "../../../schema/describe.js";
import { command } from "../../../schema/values.js";
import type { Long } from "../../config.js";
import { adviseStaleRequest, buildLimits, limitKeys, type RouteKindConfig } from "../config.js";
import type { ExecRoute } from "./spec.js";

const schema = describe(
  shortOr(
    command.transform((parts) => ({ command: parts })),
    z.strictObject({
      command: describe(
        command,
        "Run by the leader as a [hook](configuration.md#hooks-fence-drain-promote), with `records` in its JSON.",
      ),
      rehearse: describe(
        command.optional(),
        "A [dry run](preflight.md#rehearse-a-hook) of the command, as with a hook.",
      ),
      ...limitKeys,
      timeout: describe(
        limitKeys.timeout,
        "The time limit for the command.",
        durationDefault(DEFAULTS.hookTimeoutMs),
      ),
    }),
  ),
  "Runs your own command.",
);

export const exec: RouteKindConfig<ExecRoute, typeof schema> = {
  schema,
  build: ({ command, rehearse, ...limits }: Long<typeof schema, "timeout">) => ({
    kind: "exec",
    command,
    ...(rehearse === undefined ? {} : { rehearse }),
    ...buildLimits(limits, DEFAULTS.hookTimeoutMs),
  }),
  advise: adviseStaleRequest,
  passesRecords: true,
};
