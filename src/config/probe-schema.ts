/** The keys that give a target its check: one of the kinds, a heartbeat, or a combination of kinds. */

import { z } from "zod";
import { COMBINED_PARTS_MAX } from "../io/limits/probes.js";
import { CHECK_CONFIGS } from "../kinds/checks/configs.js";
import { keysOfKinds } from "../kinds/config.js";
import { always, exactlyOne, oneOrMore, report } from "../schema/combine.js";
import { describe, optional } from "../schema/describe.js";
import { contradiction, duration, id, integer, Refused } from "../schema/values.js";

const singleKinds = keysOfKinds(CHECK_CONFIGS);

function partsOf<Part extends object>(part: z.ZodType<Part, unknown>) {
  const checked = part.superRefine(exactlyOne(Object.keys(singleKinds)), always);
  return oneOrMore(checked).superRefine((parts, context) => {
    if (parts.length <= COMBINED_PARTS_MAX) return;
    const remedy = `Write at most ${COMBINED_PARTS_MAX}, or several targets.`;
    report(context, new Refused(`has ${parts.length} checks`, remedy, { code: "out_of_range", hide: true }));
  });
}

const plainParts = partsOf(z.strictObject(singleKinds));

/** A target has exactly one of these keys. */
export const probeKinds = {
  ...singleKinds,
  heartbeat: optional(
    z.strictObject({
      name: describe(id, "The name under which the job sends its beats. Each site needs its own."),
      every: describe(duration({ minMs: 100, maxMs: 86_400_000 }), "How often the job sends a beat."),
    }),
    "Up while a job [sends beats](guides/heartbeats.md).",
  ),
  any: optional(plainParts, "Up when [one of these checks](guides/checks.md#several-checks-as-one) passes."),
  all: optional(plainParts, "Up when each of these checks passes."),
  of: optional(
    partsOf(
      z.strictObject({
        ...singleKinds,
        weight: optional(integer(1, 255), "How much this check counts towards `atLeast`.", { default: 1 }),
      }),
    ),
    "Up when the total weight of the passing checks reaches `atLeast`.",
  ),
};

/** What goes with `of`. */
export const atLeastSchema = describe(
  integer(1, 10_000),
  "The minimum total weight of the passing checks in `of`.",
);

/** Refuses `atLeast` without `of`, `of` without it, and more than all checks together can give. */
export function checkAtLeast({ of, atLeast }: ProbeSection, context: z.core.$RefinementCtx): void {
  const remedy = "Write both: { atLeast: 2, of: [{ tcp: … }, { tcp: … }, { tcp: … }] }.";
  if (of === undefined || atLeast === undefined) {
    const [given, lacking] = of === undefined ? (["atLeast", "of"] as const) : (["of", "atLeast"] as const);
    if (of !== atLeast)
      report(context, new Refused(`needs ${lacking}`, remedy, { code: "missing", hide: true }), [given]);
    return;
  }
  const total = of.reduce((sum, { weight = 1 }) => sum + weight, 0);
  if (atLeast <= total) return;
  const refused = contradiction("is more than the total weight of all checks", `Write at most ${total}.`);
  report(context, refused, ["atLeast"]);
}

export type SingleSection = z.output<z.ZodObject<typeof singleKinds>>;
export type ProbeSection = z.output<z.ZodObject<typeof probeKinds>> & {
  readonly atLeast?: number | undefined;
};
