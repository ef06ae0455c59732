/**
 * The shape of the configuration, section by section, as an operator writes it; build.ts fills in the defaults.
 *
 * Unknown keys are refused everywhere (`strictObject`). Where one thing is common it may be written short: one value
 * for a list of one, a URL for an HTTP probe, `none` for a fence. docs/configuration.md describes each key.
 */
import { z } from "zod";
import { TLS_DIRECTORY } from "../io/tls/credentials.js";
import {
  always,
  byName,
  exactlyOne,
  listOf,
  named,
  oneOrMore,
  report,
  section,
  shortOr,
} from "../schema/combine.js";
import {
  clockDrift,
  command,
  contactName,
  dnsKey,
  dnsName,
  duration,
  filePath,
  flag,
  hostPort,
  httpUrl,
  id,
  integer,
  leaf,
  needed,
  probability,
  Refused,
  recordName,
  siteName,
  TEXT,
  text,
  ttl,
  witnessName,
  word,
} from "../schema/values.js";
import { notifySchema } from "./notify.js";
import { atLeastSchema, checkAtLeast, probeKinds } from "./probe-schema.js";
import { routeSchema } from "./route-schema.js";
import { readWindow } from "./window.js";

/** The top level; `groups` and the rest are judged one by one. */
export const rootSchema = z.strictObject({
  cluster: id,
  version: integer(1, Number.MAX_SAFE_INTEGER),
  witnesses: section(() => witnessesSchema),
  sites: section(() => sitesSchema),
  leaders: section(() => leadersSchema),
  timings: section(() => timingsSchema),
  probes: section(() => probesSchema),
  dns: section(() => dnsSchema),
  tls: section(() => tlsSchema),
  notify: section(() => notifySchema),
  groups: section(() => named("group", groupSchema)),
});

export const witnessesSchema = named(
  "witness",
  z.strictObject({
    site: siteName.optional(),
    peer: oneOrMore(hostPort()),
    admin: hostPort(),
    dns: hostPort(53).optional(),
    metrics: hostPort().optional(),
    dashboard: hostPort().optional(),
  }),
  witnessName,
);

/** The keys of `tls` that the file of an agent has too. */
export const machineTlsSchema = z.strictObject({
  mode: word(["require", "prefer"]).default("require"),
  directory: filePath.default(TLS_DIRECTORY),
  expired: word(["accept", "refuse"]).default("accept"),
});

export const tlsSchema = z.strictObject({
  ...machineTlsSchema.shape,
  metrics: word(["login", "open"]).default("login"),
});

export const sitesSchema = oneOrMore(siteName);

export const leadersSchema = oneOrMore(witnessName);

const shortTime = duration({ minMs: 1, maxMs: 600_000 });

export const timingsSchema = z.strictObject({
  profile: word(["wan", "fast"]).optional(),
  tick: duration({ minMs: 5, maxMs: 10_000 }).optional(),
  heartbeat: shortTime.optional(),
  electionMin: shortTime.optional(),
  electionMax: shortTime.optional(),
  viewInterval: shortTime.optional(),
  viewTimeout: shortTime.optional(),
  lease: duration({ minMs: 100, maxMs: 600_000 }).optional(),
  renewEvery: duration({ minMs: 20, maxMs: 5000 }).optional(),
  maxClockDrift: clockDrift.optional(),
});

const probeShape = {
  interval: duration({ minMs: 20, maxMs: 3_600_000 }).optional(),
  timeout: duration({ minMs: 10, maxMs: 600_000 }).optional(),
  fall: integer(1, 100).optional(),
  confirm: duration({ minMs: 0, maxMs: 3_600_000 }).optional(),
  rise: integer(1, 100).optional(),
  falseAlarm: probability.optional(),
};

/** Defaults for every target. */
export const probesSchema = z.strictObject(probeShape);

const recordValues = oneOrMore(text("a value"));

/** Record sets by name, then type; values are judged in build.ts, where the type is known. */
const recordsSchema = byName(
  z.strictObject({
    A: recordValues.optional(),
    AAAA: recordValues.optional(),
    CNAME: recordValues.optional(),
    TXT: recordValues.optional(),
  }),
  recordName,
);

const targetSchema = z
  .strictObject({
    ...probeKinds,
    atLeast: atLeastSchema.optional(),
    required: needed.optional(),
    passesAt: word(["primary"]).optional(),
    weight: integer(1, 255).optional(),
    ...probeShape,
  })
  .superRefine(exactlyOne(Object.keys(probeKinds)), always)
  .superRefine(checkAtLeast)
  .superRefine((target, context) => {
    const refuseKey = (key: keyof typeof target, other: string, remedy: string): void => {
      if (target[key] === undefined) return;
      report(
        context,
        target[key],
        new Refused(`does not go with ${other}`, remedy, { code: "contradiction" }),
        [key],
      );
    };
    if (target.heartbeat !== undefined)
      for (const key of ["interval", "timeout", "confirm", "rise", "falseAlarm"] as const)
        refuseKey(key, "heartbeat", "Leave it out: only `every` and `fall` say when a heartbeat is down.");
    if (target.weight === undefined) return;
    refuseKey("passesAt", "weight", "Leave one out: every standby would count as degraded.");
    if (target.required === "promotion")
      refuseKey(
        "required",
        "weight",
        "Leave one out: a check of a replica may fail at whichever site is primary.",
      );
    if (target.required === true)
      refuseKey(
        "required",
        "weight",
        "Leave one out: a required target takes its site down, whatever its weight.",
      );
  })
  .superRefine(({ passesAt, required }, context) => {
    if (passesAt === undefined || required === undefined || required === false) return;
    const remedy =
      "Leave it out: a check that passes only at the primary cannot be asked of a site that waits.";
    report(context, required, new Refused("does not go with passesAt", remedy, { code: "contradiction" }), [
      "required",
    ]);
  });

const hookTimeout = duration({ minMs: 100, maxMs: 3_600_000 }).optional();
const hookSchema = z.strictObject({ exec: command, rehearse: command.optional(), timeout: hookTimeout });

/** Only a command can be rehearsed. */
function rehearseNeedsExec(
  { exec, rehearse }: { readonly exec?: unknown; readonly rehearse?: unknown },
  context: z.RefinementCtx,
): void {
  if (exec !== undefined || rehearse === undefined) return;
  const refused = new Refused("belongs to exec", "Remove it: only a command can be rehearsed.", {
    code: "contradiction",
  });
  report(context, rehearse, refused, ["rehearse"]);
}

/** What keeps the old site from serving: nothing, the site's agents, or a command that the leader runs. */
const fenceSchema = shortOr(
  word(["none", "agent"]),
  z
    .strictObject({
      exec: command.optional(),
      rehearse: command.optional(),
      timeout: hookTimeout,
      agent: z.strictObject({ drain: hookTimeout, promote: hookTimeout }).optional(),
    })
    .superRefine(exactlyOne(["exec", "agent"]), always)
    .superRefine(rehearseNeedsExec)
    .superRefine(({ agent, timeout }, context) => {
      if (agent === undefined || timeout === undefined) return;
      const remedy = "Write the time of each hook: { agent: { drain: 10s, promote: 30s } }.";
      report(context, timeout, new Refused("belongs to exec", remedy, { code: "contradiction" }), [
        "timeout",
      ]);
    }),
);

const announceSchema = z
  .strictObject({
    webhook: httpUrl.optional(),
    caFile: filePath.optional(),
    exec: command.optional(),
    rehearse: command.optional(),
    timeout: hookTimeout,
    failures: flag.optional(),
  })
  .superRefine(exactlyOne(["webhook", "exec"]), always)
  .superRefine(rehearseNeedsExec)
  .superRefine(({ exec, caFile }, context) => {
    if (exec === undefined || caFile === undefined) return;
    const refused = new Refused(
      "belongs to webhook",
      "Remove it: a command decides for itself which certificates to trust.",
      {
        code: "contradiction",
      },
    );
    report(context, caFile, refused, ["caFile"]);
  });

const retryShape = {
  limit: integer(1, 100).optional(),
  backoff: duration({ maxMs: 3_600_000 }).optional(),
  backoffMax: duration({ maxMs: 3_600_000 }).optional(),
};

const stepSchema = z
  .strictObject({
    deadline: duration({ minMs: 100, maxMs: 3_600_000 }).optional(),
    ...retryShape,
    onFailure: word(["retry", "skip", "rollback", "next", "wait"]).optional(),
  })
  .optional();

const window = leaf(
  "a window such as Sat 02:00-05:00 Europe/Paris",
  (value) => {
    const read = typeof value === "string" ? readWindow(value) : "is not a window";
    const remedy =
      "Write days, hours and a time zone: Sat 02:00-05:00 Europe/Paris, or Mon-Fri 22:00-06:00 UTC.";
    return typeof read === "string" ? new Refused(read, remedy) : read.text;
  },
  TEXT,
);

export const groupSchema = z.strictObject({
  mode: word(["automatic", "approve", "hold"]).optional(),
  approveWithin: duration({ minMs: 10_000 }).optional(),
  priority: integer(-1_000_000, 1_000_000).optional(),
  after: oneOrMore(id).optional(),
  with: oneOrMore(id).optional(),
  sites: named(
    "site",
    z.strictObject({
      agents: shortOr(oneOrMore(id), z.strictObject({ any: oneOrMore(id) })).optional(),
      targets: named("target", targetSchema),
      records: recordsSchema.optional(),
    }),
    siteName,
  ),
  stability: duration({ minMs: 0 }).optional(),
  holdDown: duration({ minMs: 0 }).optional(),
  budget: z.strictObject({ switches: integer(1, 100), within: duration({ minMs: 1000 }) }).optional(),
  failback: shortOr(
    word(["manual"]),
    z.strictObject({ automatic: duration(), within: oneOrMore(window).optional() }),
    "{ automatic: 1h }",
  ).optional(),
  fence: fenceSchema.optional(),
  drain: hookSchema.optional(),
  promote: hookSchema.optional(),
  route: listOf(routeSchema).optional(),
  adoptRecords: flag.optional(),
  verify: z
    .strictObject({
      servers: oneOrMore(hostPort(53)).optional(),
      resolvers: oneOrMore(hostPort(53)).optional(),
      timeout: hookTimeout,
      probe: z
        .strictObject({ http: probeKinds.http, tcp: probeKinds.tcp })
        .superRefine(exactlyOne(["http", "tcp"]), always)
        .optional(),
    })
    .optional(),
  announce: listOf(
    shortOr(
      httpUrl.transform((webhook): AnnounceSection => ({ webhook })),
      announceSchema,
    ),
  ).optional(),
  retry: z.strictObject(retryShape).optional(),
  steps: z
    .strictObject({
      precheck: stepSchema,
      drain: stepSchema,
      fence: stepSchema,
      promote: stepSchema,
      route: stepSchema,
      verify: stepSchema,
      announce: stepSchema,
    })
    .optional(),
  onFailure: word(["next", "wait"]).optional(),
});

const zoneSchema = z.strictObject({
  nameServers: oneOrMore(dnsName),
  contact: contactName,
  ttl: ttl.optional(),
  negativeTtl: ttl.optional(),
  records: recordsSchema.optional(),
});

export const dnsSchema = z.strictObject({
  maxStaleness: duration({ minMs: 100 }).optional(),
  whenStale: word(["stale", "servfail"]).optional(),
  zones: named("zone", zoneSchema, dnsKey),
});

/** The groups by name; each one's inside is judged with `groupSchema`. */
export const groupsSchema = named("group", z.unknown());

export type WitnessesSection = z.output<typeof witnessesSchema>;
export type TimingsSection = z.output<typeof timingsSchema>;
export type ProbesSection = z.output<typeof probesSchema>;
export type GroupSection = z.output<typeof groupSchema>;
export type RetrySection = NonNullable<GroupSection["retry"]>;
export type TargetSection = z.output<typeof targetSchema>;
export type AnnounceSection = z.output<typeof announceSchema>;
export type HookSection = z.output<typeof hookSchema>;
export type RecordsSection = z.output<typeof recordsSchema>;
export type DnsSection = z.output<typeof dnsSchema>;
