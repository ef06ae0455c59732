/** The keys of a health check, and the defaults for all checks in `probes`. */
import { z } from "zod";
import { always, exactlyOne, report } from "../schema/combine.js";
import { DEFAULTS } from "../schema/defaults.js";
import { durationDefault, optional, profileDefault } from "../schema/describe.js";
import {
  contradiction,
  duration,
  integer,
  leaf,
  needed,
  probability,
  Refused,
  TEXT,
  word,
} from "../schema/values.js";
import { atLeastSchema, checkAtLeast, probeKinds } from "./probe-schema.js";

const probeShape = {
  interval: optional(
    duration({ minMs: 20, maxMs: 3_600_000 }),
    "The time between probes.",
    profileDefault(({ probe }) => probe.intervalMs),
  ),
  timeout: optional(
    duration({ minMs: 10, maxMs: 600_000 }),
    "The time limit for the whole probe. A stated limit is also the [pace at which a silence is confirmed](concepts/detection.md#refusal-and-silence).",
    profileDefault(({ probe }) => probe.lateMs ?? probe.timeoutMs),
  ),
  fall: optional(
    integer(1, 100),
    "Consecutive refused connections or wrong responses before the target is down. For timeouts, this is only the minimum: see `falseAlarm`.",
    profileDefault(({ probe }) => probe.fall, Number),
  ),
  confirm: optional(
    duration({ minMs: 0, maxMs: 3_600_000 }),
    "How long a target must keep [refusing connections](concepts/detection.md#refusal-and-silence) before it is down, accurate to one `tick`. A short value also [detects a silent host sooner](concepts/detection.md#refusal-and-silence).",
  ),
  rise: optional(
    integer(1, 100),
    "Consecutive successes before the target is up.",
    profileDefault(({ probe }) => probe.rise, Number),
  ),
  falseAlarm: optional(
    probability,
    "The accepted risk that packet loss is mistaken for a dead target; it rarely needs changing. The default requires 8 timeouts in a row on a clean link, and more on a lossy one.",
    profileDefault(({ probe }) => probe.falseAlarm, Number),
  ),
};

/** Defaults for every target. */
export const probesSchema = z.strictObject(probeShape);

export const targetSchema = z
  .strictObject({
    ...probeKinds,
    atLeast: atLeastSchema.optional(),
    required: optional(
      needed,
      "If a required target is down, so is its site. `promotion` makes it a [check before a promotion](guides/checks.md#checks-before-a-promotion). With `primary` it counts only [where the service should be running](guides/checks.md#a-cold-standby).",
      { defaultText: "`true`, or `false` with `weight` or `passesAt`" },
    ),
    passesAt: optional(
      word(["primary"]),
      "Marks a check that passes only at the serving site. It shows [which site already serves](concepts/overview.md#the-first-primary) when you add a group.",
    ),
    weight: optional(
      integer(1, 255),
      "How much the target's failure [degrades the site](guides/checks.md#a-degraded-site).",
    ),
    ...probeShape,
  })
  .superRefine(exactlyOne(Object.keys(probeKinds)), always)
  .superRefine(checkAtLeast)
  .superRefine((target, context) => {
    const refuseKey = (key: keyof typeof target, other: string, remedy: string): void => {
      if (target[key] === undefined) return;
      report(context, contradiction(`cannot be combined with ${other}`, remedy), [key]);
    };
    if (target.heartbeat !== undefined)
      for (const key of ["interval", "timeout", "confirm", "rise", "falseAlarm"] as const)
        refuseKey(key, "heartbeat", "Leave it out: only `every` and `fall` say when a heartbeat is down.");
    if (target.required === "primary")
      refuseKey(
        "heartbeat",
        "required: primary",
        "Use a check that witnesses send: a switch cannot ask for a fresh beat.",
      );
    if (target.weight === undefined) return;
    refuseKey("passesAt", "weight", "Leave one out: every standby would count as degraded.");
    if (target.required === "promotion")
      refuseKey(
        "required",
        "weight",
        "Leave one out: a check of a replica may fail at whichever site is primary.",
      );
    if (target.required === true || target.required === "primary")
      refuseKey(
        "required",
        "weight",
        "Leave one out: a required target takes its site down, whatever its weight.",
      );
  })
  .superRefine(({ passesAt, required }, context) => {
    if (passesAt === undefined || required === undefined || required === false || required === "primary")
      return;
    const remedy =
      "Leave it out, or write `primary`: a check that passes only at the primary cannot be required of a standby.";
    report(context, contradiction("cannot be combined with passesAt", remedy), ["required"]);
  });

const { heartbeat: _, ...clientKinds } = probeKinds;

/** A group's `client`. It takes nothing from `probes`, whose short timeouts suit a health page and a known address. */
export const clientSchema = z
  .strictObject({
    ...clientKinds,
    heartbeat: optional(
      leaf<never>(
        "nothing",
        () =>
          new Refused(
            "cannot show what clients see",
            "Probe the name or address that clients use, such as with `http` or `tcp`.",
            { hide: true },
          ),
        TEXT,
      ),
      "Refused here: a beat does not show that clients can reach the service.",
    ),
    atLeast: atLeastSchema.optional(),
    interval: optional(
      duration({ minMs: 20, maxMs: 3_600_000 }),
      "The time between probes.",
      durationDefault(DEFAULTS.client.intervalMs),
    ),
    timeout: optional(
      duration({ minMs: 10, maxMs: 600_000 }),
      "The time limit for the whole probe, including the lookup of the name.",
      durationDefault(DEFAULTS.client.lateMs),
    ),
  })
  .superRefine(exactlyOne(Object.keys(clientKinds)), always)
  .superRefine(checkAtLeast);

export type ProbesSection = z.output<typeof probesSchema>;
export type TargetSection = z.output<typeof targetSchema>;
