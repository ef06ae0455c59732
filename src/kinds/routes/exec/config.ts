/** The keys of an `exec` route. */
import { z } from "zod";
import { shortOr } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { command } from "../../../schema/values.js";
import type { Long } from "../../config.js";
import { adviseLateOrder, buildLimits, limitKeys, type RouteKindConfig } from "../config.js";
import type { ExecRoute } from "./spec.js";

const schema = shortOr(
  command.transform((parts) => ({ command: parts })),
  z.strictObject({ command, rehearse: command.optional(), ...limitKeys }),
);

export const exec: RouteKindConfig<ExecRoute, typeof schema> = {
  schema,
  build: ({ command, rehearse, ...limits }: Long<typeof schema, "timeout">) => ({
    kind: "exec",
    command,
    ...(rehearse === undefined ? {} : { rehearse }),
    ...buildLimits(limits, DEFAULTS.hookTimeoutMs),
  }),
  advise: adviseLateOrder,
  passesRecords: true,
};
