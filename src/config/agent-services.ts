/** `services` in an agent's file: the systemd units that run only while the site is primary. */
import { z } from "zod";
import { shortOr } from "../schema/combine.js";
import { DEFAULTS } from "../schema/defaults.js";
import { describe, durationDefault, optional } from "../schema/describe.js";
import { type Finding, findingAt, repeated } from "../schema/problem.js";
import { duration, leaf, Malformed, Refused, scalarText, TEXT, timeLimit } from "../schema/values.js";
import type { GroupResources, ProcessWatch, ServiceConfig } from "./host-config.js";

const unitName = leaf(
  "a unit such as shop-worker.service",
  (value) => {
    const name = scalarText(value);
    if (name.startsWith("/"))
      return new Refused(
        "is a path",
        `Write the unit's name. For a mount, \`systemd-escape --path --suffix=mount\` prints it.`,
      );
    if (!/^\w[\w:.\\-]{0,120}(@[\w:.\\-]{1,120})?$/.test(name) || name.includes("@."))
      return new Malformed("is not the name of a unit", "Write it as `systemctl list-units --all` shows it.");
    if (/\.(target|socket|path|automount|swap|slice|scope|device)$/.test(name))
      return new Malformed(
        "is not a service, timer or mount",
        "List the services and mounts that it stands for.",
      );
    return /\.(service|timer|mount)$/.test(name) ? name : `${name}.service`;
  },
  TEXT,
);

export const serviceSchema = z.strictObject({
  unit: describe(unitName, "A service, timer or mount of systemd."),
  stop: optional(
    timeLimit,
    "The time limit for its whole stop. A service, or a timer's job, is then killed.",
    durationDefault(DEFAULTS.agent.serviceStopMs),
  ),
  confirm: optional(
    duration({ minMs: 0, maxMs: 3_600_000 }),
    "How long it may be inactive before the site counts as down. A [restart or an orderly stop](concepts/when-a-group-moves.md) is waited for in any case.",
    durationDefault(DEFAULTS.agent.watchConfirmMs),
  ),
});

type ServiceSection = z.output<typeof serviceSchema>;

/** A name alone stands for `{ unit: NAME }`. */
export const listedServiceSchema = shortOr(unitName, serviceSchema);

export function inLongForm(service: string | ServiceSection): ServiceSection {
  return typeof service === "string" ? { unit: service } : service;
}

export function buildService({ unit, stop }: ServiceSection): ServiceConfig {
  return { unit, stopMs: stop ?? DEFAULTS.agent.serviceStopMs };
}

export function watchOfService({ unit, confirm }: ServiceSection): ProcessWatch {
  return {
    kind: "unit",
    name: unit,
    confirmMs: confirm ?? DEFAULTS.agent.watchConfirmMs,
    isOnlyAtPrimary: true,
    toleratesCrash: true,
  };
}

/** A unit can follow only one lease. */
export function checkServices(groups: readonly GroupResources[]): Finding[] {
  const all = groups.flatMap(({ group, services = [] }) =>
    services.map(({ unit }, at) => ({ unit, path: ["groups", group, "services", at, "unit"] })),
  );
  return repeated(all.map(({ unit }) => unit)).map(([at, value]) =>
    findingAt(
      "duplicate",
      all[at]?.path ?? [],
      "is already listed",
      "List each unit once, in one group.",
      value,
    ),
  );
}
