/** The keys of an `exec` route. */
import { z } from "zod";
import { siteId } from "../../../core/base/ids.js";
import { named, report, shortOr } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { describe, durationDefault, optional } from "../../../schema/describe.js";
import { repeated } from "../../../schema/problem.js";
import { command, duration, leaf, Malformed, Refused, siteName, TEXT } from "../../../schema/values.js";
import type { Long } from "../../config.js";
import { adviseStaleRequest, buildLimits, checkSites, limitKeys, type RouteKindConfig } from "../config.js";
import type { ExecRoute } from "./spec.js";

const READ_EVERY_MS = 60_000;

const siteValue = leaf(
  "the site's value, such as an id",
  (value) => {
    // Many providers' ids are numbers.
    if (Number.isSafeInteger(value)) return String(value);
    if (typeof value !== "string") return new Malformed("is not text", "Put it in quotes.");
    return /^\P{Cc}{1,1000}$/u.test(value) && value === value.trim()
      ? value
      : new Malformed(
          "is not a valid value",
          "Write one line of 1 to 1000 characters, without spaces around it.",
        );
  },
  { title: "text", anyOf: [{ type: "integer" }, TEXT] },
);

const schema = describe(
  shortOr(
    command.transform((parts) => ({ command: parts })),
    z
      .strictObject({
        command: describe(
          command,
          "Run by the leader as a [hook](guides/hooks.md), with `records` in its JSON.",
        ),
        rehearse: optional(command, "A [dry run](guides/hooks.md#dry-runs) of the command, as with a hook."),
        values: optional(
          named("site", siteValue, siteName),
          "For each site, what the provider calls it. `command` and `rehearse` get the new site's in `POINTSMAN_VALUE`.",
        ),
        read: optional(
          command,
          "Prints the current value, so that the route is [read back](guides/own-route.md#read-the-route-back). Needs `values`.",
        ),
        readEvery: optional(
          duration({ minMs: 1000, maxMs: 3_600_000 }),
          "How often the leader runs `read` between switches.",
          durationDefault(READ_EVERY_MS),
        ),
        ...limitKeys("The time limit for the command.", DEFAULTS.hookTimeoutMs),
      })
      .superRefine((written, context) => {
        for (const [key, needed] of [
          ["read", "values"],
          ["readEvery", "read"],
        ] as const) {
          if (written[key] === undefined || written[needed] !== undefined) continue;
          const remedy = `Add \`${needed}\`, or remove \`${key}\`.`;
          report(context, new Refused(`needs \`${needed}\``, remedy, { hide: true }), [key]);
        }
      }),
  ),
  "Runs your own command.",
);

export const exec: RouteKindConfig<ExecRoute, typeof schema> = {
  schema,
  build: ({
    command,
    rehearse,
    values,
    read,
    readEvery = READ_EVERY_MS,
    ...limits
  }: Long<typeof schema, "timeout">) => ({
    kind: "exec",
    command,
    ...(rehearse === undefined ? {} : { rehearse }),
    ...(values && { values: Object.entries(values).map(([site, value]) => ({ site: siteId(site), value })) }),
    ...(read && { read: { command: read, everyMs: readEvery } }),
    ...buildLimits(limits, DEFAULTS.hookTimeoutMs),
  }),
  check(uses, find) {
    for (const { route, group, path } of uses) {
      if (route.values === undefined) continue;
      const at = [...path, "values"];
      checkSites(route.values, group, at, "a value", find);
      for (const [, value] of repeated(route.values.map((one) => one.value)))
        find("duplicate", at, "has the same value for two sites", "Give each site its own value.", value);
    }
  },
  advise: adviseStaleRequest,
  passesRecords: true,
};
