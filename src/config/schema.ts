/**
 * The shape of the configuration, section by section, as an operator writes it; build.ts fills in the defaults.
 *
 * Unknown keys are refused everywhere (`strictObject`). Where one thing is common it may be written short: one value
 * for a list of one, a URL for an HTTP probe, `none` for a fence. docs/reference is generated from the descriptions.
 */
import { z } from "zod";
import { LEASE_DEFAULTS } from "../core/model/lease.js";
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
import { DEFAULTS } from "../schema/defaults.js";
import { describe, durationDefault, profileDefault } from "../schema/describe.js";
import {
  clockDrift,
  command,
  contactName,
  dnsKey,
  dnsName,
  duration,
  filePath,
  flag,
  formatDuration,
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

/** The top level; `groups` and the rest are validated one by one. */
export const rootSchema = z.strictObject({
  cluster: describe(id, "The cluster's name. Witnesses and data directories of another cluster are refused."),
  version: describe(
    integer(1, Number.MAX_SAFE_INTEGER),
    "Increase it with every edit. `config apply` ignores it and numbers versions itself.",
  ),
  witnesses: describe(
    section(() => witnessesSchema),
    "The voting witnesses: use three or five (1 to 15 are accepted). No address may occur twice.",
  ),
  sites: describe(
    section(() => sitesSchema),
    "The datacentres.",
  ),
  leaders: describe(
    section(() => leadersSchema),
    "The witnesses that [should lead](configuration.md#top-level).",
    { defaultText: "those that are not at a primary site or a site under maintenance" },
  ),
  timings: describe(
    section(() => timingsSchema),
    "How fast witnesses detect each other's failure, and [related timings](configuration.md#timings).",
  ),
  probes: describe(
    section(() => probesSchema),
    "The [timing](configuration.md#probes-and-the-same-keys-at-each-target) of every health check that does not set its own.",
  ),
  dns: describe(
    section(() => dnsSchema),
    "The embedded name server. Omit it if you use your own.",
  ),
  tls: describe(
    section(() => tlsSchema),
    "[Certificates and logins](configuration.md#tls); `{}` uses the defaults. Without it, anyone who can reach a port has full access.",
  ),
  notify: describe(
    section(() => notifySchema),
    "The receivers of [notifications](notify.md). Each has exactly one channel, such as `mail` or `slack`.",
  ),
  groups: describe(
    section(() => named("group", groupSchema)),
    "The groups of services that move together.",
  ),
});

export const witnessesSchema = named(
  "witness",
  z.strictObject({
    site: describe(siteName.optional(), "The witness's site. Omit it for a witness in a third location."),
    peer: describe(
      oneOrMore(hostPort()),
      "Where the other witnesses reach this witness: one address for each network link or provider, all used simultaneously.",
    ),
    admin: describe(hostPort(), "The address of the admin API, for the CLI."),
    dns: describe(hostPort(53).optional(), "Where the embedded name server listens, on UDP and TCP."),
    metrics: describe(
      hostPort().optional(),
      "The address for [monitoring](monitoring.md) over HTTP, or HTTPS with `tls`.",
    ),
    dashboard: describe(
      hostPort().optional(),
      "The address of the [dashboard](dashboard.md) over HTTP, or HTTPS with `tls`.",
    ),
  }),
  witnessName,
);

/** The keys of `tls` that the file of an agent has too. */
export const machineTlsSchema = z.strictObject({
  mode: describe(
    word(["require", "prefer"]).default("require"),
    "`prefer` also accepts connections without TLS or a login.",
  ),
  directory: describe(
    filePath.default(TLS_DIRECTORY),
    "Holds `ca.crt`, and either `witness.crt` and `witness.key` or `agent.crt` and `agent.key`.",
  ),
  expired: describe(
    word(["accept", "refuse"]).default("accept"),
    "Whether expired certificates of witnesses and agents are accepted. With `refuse`, an expired certificate or a wrong clock stops the cluster.",
  ),
});

export const tlsSchema = z.strictObject({
  ...machineTlsSchema.shape,
  metrics: describe(
    word(["login", "open"]).default("login"),
    "With `open`, `/metrics` needs neither a login nor TLS.",
  ),
});

export const sitesSchema = oneOrMore(siteName);

export const leadersSchema = oneOrMore(witnessName);

const shortTime = duration({ minMs: 1, maxMs: 600_000 });

export const timingsSchema = z.strictObject({
  profile: describe(
    word(["wan", "fast"]).optional(),
    "The set of defaults for the whole file. `wan` suits sites that are tens of milliseconds apart; `fast` suits a lab, or two sites in one city.",
    { default: DEFAULTS.profile },
  ),
  tick: describe(
    duration({ minMs: 5, maxMs: 10_000 }).optional(),
    "The timer resolution for elections and heartbeats; at most `heartbeat`.",
    profileDefault(({ timings }) => timings.tickMs),
  ),
  heartbeat: describe(
    shortTime.optional(),
    "How often the leader sends a heartbeat.",
    profileDefault(({ timings }) => timings.heartbeatMs),
  ),
  electionMin: describe(
    shortTime.optional(),
    "A witness starts an election when the leader has been silent for a random time between `electionMin` and `electionMax`. At least 3 × `heartbeat`, and at least 10 network round trips.",
    profileDefault(({ timings }) => timings.electionMinMs),
  ),
  electionMax: describe(
    shortTime.optional(),
    "The longest election timeout; at least `electionMin` + 2 × `tick`.",
    profileDefault(({ timings }) => timings.electionMaxMs),
  ),
  viewInterval: describe(
    shortTime.optional(),
    "How often each witness resends its observations.",
    profileDefault(({ timings }) => timings.viewIntervalMs),
  ),
  viewTimeout: describe(
    shortTime.optional(),
    "After this much silence, a witness's observations no longer count; at least 2 × `viewInterval`.",
    profileDefault(({ timings }) => timings.viewTimeoutMs),
  ),
  lease: describe(
    duration({ minMs: 100, maxMs: 600_000 }).optional(),
    "With `fence: agent`: how long a site may serve without hearing from the leader. It must be longer than one round of an election.",
    profileDefault(({ timings }) => LEASE_DEFAULTS[timings.profile].leaseMs),
  ),
  renewEvery: describe(
    duration({ minMs: 20, maxMs: 5000 }).optional(),
    "How often agents renew their lease; at most half a lease.",
    profileDefault(({ timings }) => LEASE_DEFAULTS[timings.profile].renewEveryMs),
  ),
  maxClockDrift: describe(
    clockDrift.optional(),
    "The maximum error in any [clock's rate](deploy.md#clocks): 0.1% to 10%.",
    profileDefault(
      ({ timings }) => LEASE_DEFAULTS[timings.profile].maxClockDrift,
      (share) => `${share * 100}%`,
    ),
  ),
});

const probeShape = {
  interval: describe(
    duration({ minMs: 20, maxMs: 3_600_000 }).optional(),
    "The time between probes.",
    profileDefault(({ probe }) => probe.intervalMs),
  ),
  timeout: describe(
    duration({ minMs: 10, maxMs: 600_000 }).optional(),
    "The time limit for the whole probe.",
    profileDefault(({ probe }) => probe.timeoutMs),
  ),
  fall: describe(
    integer(1, 100).optional(),
    "Consecutive refused connections or wrong responses before the target is down. For timeouts, this is only the minimum: see `falseAlarm`.",
    profileDefault(({ probe }) => probe.fall, Number),
  ),
  confirm: describe(
    duration({ minMs: 0, maxMs: 3_600_000 }).optional(),
    "How long a target must keep [refusing connections](configuration.md#notice-a-killed-service-at-once) before it is down, accurate to one `tick`. A short value also [detects a silent host sooner](configuration.md#notice-a-silent-site-sooner).",
  ),
  rise: describe(
    integer(1, 100).optional(),
    "Consecutive successes before the target is up.",
    profileDefault(({ probe }) => probe.rise, Number),
  ),
  falseAlarm: describe(
    probability.optional(),
    "The accepted risk that packet loss is mistaken for a dead target; it rarely needs changing. The default requires 8 timeouts in a row on a clean link, and more on a lossy one.",
    profileDefault(({ probe }) => probe.falseAlarm, Number),
  ),
};

/** Defaults for every target. */
export const probesSchema = z.strictObject(probeShape);

const recordValues = oneOrMore(text("a value"));

/** Record sets by name, then type; values are validated in build.ts, where the type is known. */
const recordsSchema = byName(
  z.strictObject({
    A: describe(recordValues.optional(), "IPv4 addresses."),
    AAAA: describe(recordValues.optional(), "IPv6 addresses, in quotes."),
    CNAME: describe(recordValues.optional(), "The domain name that this name is an alias of."),
    TXT: describe(recordValues.optional(), "Texts of at most 255 bytes each."),
  }),
  recordName,
);

const targetSchema = z
  .strictObject({
    ...probeKinds,
    atLeast: atLeastSchema.optional(),
    required: describe(
      needed.optional(),
      "If a required target is down, so is its site. `promotion` makes it a [check before a promotion](configuration.md#checks-before-a-promotion).",
      { defaultText: "`true`, or `false` with `weight` or `passesAt`" },
    ),
    passesAt: describe(
      word(["primary"]).optional(),
      "Marks a check that passes only at the serving site. It shows [which site already serves](configuration.md#the-first-primary) when you add a group.",
    ),
    weight: describe(
      integer(1, 255).optional(),
      "How much the target's failure [degrades the site](configuration.md#a-degraded-site).",
    ),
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
const hookOptions = {
  rehearse: describe(
    command.optional(),
    "A dry run of `exec` that you provide: it should change nothing, and fail if `exec` would fail. Every witness runs it in its [preflight checks](preflight.md#rehearse-a-hook).",
  ),
  timeout: describe(
    hookTimeout,
    "After this time the hook gets SIGTERM, and is killed with its children.",
    durationDefault(DEFAULTS.hookTimeoutMs),
  ),
};
const hookSchema = z.strictObject({
  exec: describe(command, "The hook's command, run by the leader; install it on every witness."),
  ...hookOptions,
});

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
      exec: describe(
        command.optional(),
        "The hook's command, run by the leader; install it on every witness. Write either `exec` or `agent`.",
      ),
      ...hookOptions,
      agent: describe(
        z
          .strictObject({
            drain: describe(hookTimeout, "How long a switch waits for the agents' `drain` hooks."),
            promote: describe(hookTimeout, "How long a switch waits for the agents' `promote` hooks."),
          })
          .optional(),
        "The long form of `fence: agent`, for agents with hooks.",
      ),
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
    webhook: describe(
      httpUrl.optional(),
      "Receives a [POST about the switch](configuration.md#groupsnameannounce). Write either `webhook` or `exec`.",
    ),
    caFile: describe(
      filePath.optional(),
      "With `webhook`: the CA certificates to trust (PEM), at every witness.",
      { defaultText: "the system's" },
    ),
    exec: describe(
      command.optional(),
      "A command that runs like a [hook](configuration.md#hooks-fence-drain-promote).",
    ),
    rehearse: hookOptions.rehearse,
    timeout: describe(hookTimeout, "The time limit for one attempt.", {
      defaultText: `\`${formatDuration(DEFAULTS.webhookTimeoutMs)}\` for a webhook, \`${formatDuration(DEFAULTS.hookTimeoutMs)}\` for a command`,
    }),
    failures: describe(flag.optional(), "Also announce a switch that failed or was rolled back.", {
      default: false,
    }),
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
  limit: describe(integer(1, 100).optional(), "The number of attempts per step.", {
    default: DEFAULTS.retry.limit,
  }),
  backoff: describe(
    duration({ maxMs: 3_600_000 }).optional(),
    "The pause before the second attempt; doubled each time.",
    durationDefault(DEFAULTS.retry.backoffMs),
  ),
  backoffMax: describe(
    duration({ maxMs: 3_600_000 }).optional(),
    "The longest pause. If omitted, it is at least `backoff`.",
    durationDefault(DEFAULTS.retry.backoffMaxMs),
  ),
};

const FROM_RETRY = { defaultText: "as in the group's `retry`" };

const stepSchema = z
  .strictObject({
    deadline: describe(
      duration({ minMs: 100, maxMs: 3_600_000 }).optional(),
      "The time limit for one attempt. Hooks and routes also have a `timeout`; the shorter applies.",
    ),
    limit: describe(retryShape.limit, "The number of attempts for this step.", FROM_RETRY),
    backoff: describe(
      retryShape.backoff,
      "The pause before the second attempt; doubled each time.",
      FROM_RETRY,
    ),
    backoffMax: describe(retryShape.backoffMax, "The longest pause.", FROM_RETRY),
    onFailure: describe(
      word(["retry", "skip", "rollback", "next", "wait"]).optional(),
      "[What to do](configuration.md#groupsnamestepsstep) when the last attempt has failed.",
      { defaultText: "depends on the step and the kind of switch" },
    ),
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
  mode: describe(
    word(["automatic", "approve", "hold"]).optional(),
    "`approve`: [a person decides](operations.md#a-person-decides-mode-approve). `hold`: a new group [starts on hold](configuration.md#groupsname), and becomes automatic once you resume it.",
    { default: DEFAULTS.group.mode },
  ),
  approveWithin: describe(
    duration({ minMs: 10_000 }).optional(),
    "In mode `approve`: after this time without an answer, the switch is proposed again.",
    durationDefault(DEFAULTS.approveWithinMs),
  ),
  priority: describe(
    integer(-1_000_000, 1_000_000).optional(),
    "When groups [wait for a server](configuration.md#many-groups-on-one-server), the highest priority moves first.",
    { default: 0 },
  ),
  after: describe(
    oneOrMore(id).optional(),
    "Like `with`, but the group moves to the new site only after these groups are serving there.",
  ),
  with: describe(
    oneOrMore(id).optional(),
    "The group has the same primary as these groups, and [moves together](together.md) with them.",
  ),
  sites: describe(
    named(
      "site",
      z.strictObject({
        agents: describe(
          shortOr(
            oneOrMore(id),
            z.strictObject({
              any: describe(
                oneOrMore(id),
                "Agents of which one is enough for the site to serve, as with a [VRRP pair](keepalived.md).",
              ),
            }),
          ).optional(),
          "With `fence: agent`: the site's agents. The site counts as primary only when all of them serve, and as stopped only when all have stopped. One agent may belong to several groups.",
          { defaultText: "one, named after the site" },
        ),
        targets: describe(
          named("target", targetSchema),
          "The site's [health checks](configuration.md#groupsnamesitessitetargetsname). Each has exactly one kind, such as `http` or `tcp`. At least one target must be `required`. Timing keys that a target omits come from `probes`.",
        ),
        records: describe(
          recordsSchema.optional(),
          "The group's [DNS records](configuration.md#groupsnamesitessite) while this site is primary, by domain name. All sites must list the same names.",
        ),
      }),
      siteName,
    ),
    "The sites that can serve, in order of priority.",
  ),
  stability: describe(
    duration({ minMs: 0 }).optional(),
    "A standby may take over only after it has been up for this long.",
    profileDefault(({ stabilityMs }) => stabilityMs),
  ),
  holdDown: describe(
    duration({ minMs: 0 }).optional(),
    "For this long after a successful switch, the group does not switch automatically. Time without a leader does not count.",
    profileDefault(({ holdDownMs }) => holdDownMs),
  ),
  budget: describe(
    z
      .strictObject({
        switches: describe(
          integer(1, 100),
          "After this many automatic switches within the period, the group stays put.",
        ),
        within: describe(duration({ minMs: 1000 }), "The length of the period."),
      })
      .optional(),
    "[Limits the number](configuration.md#groupsname) of automatic switches. Without a budget, only `holdDown` limits how often the group moves.",
  ),
  failback: describe(
    shortOr(
      word(["manual"]),
      z.strictObject({
        automatic: describe(
          duration(),
          "The group returns to a higher-priority site once that site has been up for this long.",
        ),
        within: describe(
          oneOrMore(window).optional(),
          "An automatic failback begins only [in these hours](operations.md#fail-back-after-a-failover).",
          { defaultText: "at any time" },
        ),
      }),
      "{ automatic: 1h }",
    ).optional(),
    "Whether the group returns to a higher-priority site by itself.",
    { default: "manual" },
  ),
  fence: describe(
    fenceSchema.optional(),
    "Keeps the old site from serving, with [agents](agents.md) or a [hook](configuration.md#hooks-fence-drain-promote). With `none` the group is `unfenced`: an isolated site keeps serving.",
    { default: "none" },
  ),
  drain: describe(
    hookSchema.optional(),
    "A [hook](configuration.md#hooks-fence-drain-promote) that asks the old site to finish its work before a switchover or failback. It runs after the load balancers have drained.",
  ),
  promote: describe(
    hookSchema.optional(),
    "A [hook](configuration.md#hooks-fence-drain-promote) that prepares the new site to serve, typically by promoting its database.",
  ),
  route: describe(
    listOf(routeSchema).optional(),
    "How clients are [sent to the primary](routes.md). Each entry has exactly one kind, such as `rfc2136` or `haproxy`.",
  ),
  adoptRecords: describe(
    flag.optional(),
    "[Replace](changing.md#existing-dns-records) records that existed before Pointsman first wrote the group's names. Otherwise such records stop the switch.",
    { default: false },
  ),
  verify: describe(
    z
      .strictObject({
        servers: describe(
          oneOrMore(hostPort(53)).optional(),
          "Authoritative servers that must return the new records.",
          {
            defaultText:
              "the route's servers and those in the zone's NS records; for an embedded zone, every witness",
          },
        ),
        resolvers: describe(
          oneOrMore(hostPort(53)).optional(),
          "Resolvers that must return the new records; list those that your clients use.",
        ),
        timeout: describe(
          hookTimeout,
          "The time limit of the step. If you list `resolvers`, make it longer than the TTL of the records.",
          durationDefault(DEFAULTS.verifyTimeoutMs),
        ),
        probe: describe(
          z
            .strictObject({ http: probeKinds.http, tcp: probeKinds.tcp })
            .superRefine(exactlyOne(["http", "tcp"]), always)
            .optional(),
          "Also checks the service itself, with either `http` or `tcp`. The probe looks up the group's names in the new site's `records`, not in DNS.",
        ),
      })
      .optional(),
    "How to [check](configuration.md#groupsnameverify) that clients are sent to the new primary.",
  ),
  announce: describe(
    listOf(
      shortOr(
        httpUrl.transform((webhook): AnnounceSection => ({ webhook })),
        announceSchema,
      ),
    ).optional(),
    "Whom to [notify](configuration.md#groupsnameannounce) at the end of a switch. A URL alone is a `webhook`.",
  ),
  retry: describe(
    z.strictObject(retryShape).optional(),
    "How many times each step is [tried](configuration.md#groupsnameretry).",
  ),
  steps: describe(
    z
      .strictObject({
        precheck: describe(stepSchema, "The step that checks the new site before anything changes."),
        drain: describe(stepSchema, "The step that lets the old site finish its work."),
        fence: describe(stepSchema, "The step that keeps the old site from serving."),
        promote: describe(stepSchema, "The step that prepares the new site to serve."),
        route: describe(stepSchema, "The step that sends clients to the new site."),
        verify: describe(stepSchema, "The step that checks that clients are sent there."),
        announce: describe(stepSchema, "The step that reports the switch."),
      })
      .optional(),
    "Overrides for [individual steps](configuration.md#groupsnamestepsstep).",
  ),
  onFailure: describe(
    word(["next", "wait"]).optional(),
    "If a failover step fails permanently, `next` tries the next site and `wait` puts the group on hold. A failed `fence` step always means `wait`.",
    { default: DEFAULTS.group.onFailure },
  ),
});

const zoneSchema = z.strictObject({
  nameServers: describe(
    oneOrMore(dnsName),
    "The NS records. Names inside the zone need an address in `records`.",
  ),
  contact: describe(contactName, "The mailbox for the SOA record."),
  ttl: describe(
    ttl.optional(),
    "The TTL of every record, in whole seconds.",
    durationDefault(DEFAULTS.dns.ttlSeconds * 1000),
  ),
  negativeTtl: describe(
    ttl.optional(),
    'How long "no such name" may be cached, in whole seconds.',
    durationDefault(DEFAULTS.dns.negativeTtlSeconds * 1000),
  ),
  records: describe(recordsSchema.optional(), "Records that do not move, by domain name."),
});

export const dnsSchema = z.strictObject({
  maxStaleness: describe(
    duration({ minMs: 100 }).optional(),
    "After this time without a leader, a witness answers according to `whenStale`.",
    durationDefault(DEFAULTS.dns.maxStalenessMs),
  ),
  whenStale: describe(
    word(["stale", "servfail"]).optional(),
    "`stale` answers with the last known records; `servfail` answers SERVFAIL, so that resolvers ask another server.",
    { default: DEFAULTS.dns.whenStale },
  ),
  zones: describe(
    named("zone", zoneSchema, dnsKey),
    "The zones, by domain name. Delegate them to the witnesses' `dns` addresses.",
  ),
});

/** The groups by name; each is validated with `groupSchema`. */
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
