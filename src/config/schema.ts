/**
 * The shape of the configuration, section by section, as an operator writes it; build.ts fills in the defaults.
 *
 * Unknown keys are refused everywhere (`strictObject`). Where one thing is common it may be written short: one value
 * for a list of one, a URL for an HTTP probe, `none` for a fence. docs/reference is generated from the descriptions.
 */
import { z } from "zod";
import { LEASE_DEFAULTS } from "../core/model/agents/lease.js";
import { TLS_DIRECTORY } from "../io/tls/credentials.js";
import { byName, named, oneOrMore, section, shortOr } from "../schema/combine.js";
import { DEFAULTS } from "../schema/defaults.js";
import { describe, durationDefault, optional, profileDefault } from "../schema/describe.js";
import {
  clockDrift,
  contactName,
  dnsKey,
  dnsName,
  duration,
  filePath,
  hostPort,
  id,
  integer,
  siteName,
  ttl,
  witnessName,
  word,
} from "../schema/values.js";
import { groupSchema, recordsSchema } from "./group-schema.js";
import { notifySchema } from "./notify.js";
import { probesSchema } from "./target-schema.js";

/** The top level; `groups` and the rest are validated one by one. */
export const rootSchema = z.strictObject({
  cluster: describe(id, "The cluster's name. Witnesses and data directories of another cluster are refused."),
  version: describe(
    integer(1, Number.MAX_SAFE_INTEGER),
    "1 in a new cluster. Later, leave it as `config show` prints it: `config apply` numbers versions itself.",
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
    "The witnesses that [should lead](reference/switches.md#who-leads).",
    { defaultText: "those that are not at a primary site or a site under maintenance" },
  ),
  timings: describe(
    section(() => timingsSchema),
    "How fast witnesses detect each other's failure, and [related timings](concepts/overview.md#timing-profiles).",
  ),
  probes: describe(
    section(() => probesSchema),
    "The [timing](concepts/detection.md) of every health check that does not set its own.",
  ),
  dns: describe(
    section(() => dnsSchema),
    "The embedded name server. Omit it if you use your own.",
  ),
  tls: describe(
    section(() => tlsSchema),
    "[Certificates and logins](operate/access.md). With `off`, anyone who can reach a port has full access.",
    { defaultText: "`{}`, or `off` if every address of the witnesses is loopback" },
  ),
  notify: describe(
    section(() => notifySchema),
    "The receivers of [notifications](guides/notifications.md). Each has exactly one channel, such as `mail` or `slack`.",
  ),
  groups: describe(
    section(() => byName(groupSchema, id)),
    "The groups of services that move together.",
  ),
});

export const witnessesSchema = named(
  "witness",
  z.strictObject({
    site: optional(siteName, "The witness's site. Omit it for a witness in a third location."),
    peer: describe(
      oneOrMore(hostPort()),
      "Where the other witnesses reach this witness: one address for each network link or provider, all used simultaneously.",
    ),
    admin: describe(hostPort(), "The address of the admin API, for the CLI."),
    dns: optional(hostPort(53), "Where the embedded name server listens, on UDP and TCP."),
    metrics: optional(
      hostPort(),
      "The address for [monitoring](operate/monitoring.md) over HTTP, or HTTPS with `tls`.",
    ),
    dashboard: optional(
      hostPort(),
      "The address of the [dashboard](operate/dashboard.md) over HTTP, or HTTPS with `tls`.",
    ),
  }),
  witnessName,
);

/** The keys of `tls` that the file of an agent has too. */
const machineTlsSchema = z.strictObject({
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

export const agentTlsSchema = shortOr(word(["off"]), machineTlsSchema, "{}");

export const tlsSchema = shortOr(
  word(["off"]),
  z.strictObject({
    ...machineTlsSchema.shape,
    metrics: describe(
      word(["login", "open"]).default("login"),
      "With `open`, `/metrics` needs neither a login nor TLS.",
    ),
  }),
  "{}",
);

export const sitesSchema = oneOrMore(siteName);

export const leadersSchema = oneOrMore(witnessName);

const shortTime = duration({ minMs: 1, maxMs: 600_000 });

export const timingsSchema = z.strictObject({
  profile: optional(
    word(["wan", "fast"]),
    "The set of defaults for the whole file. `wan` suits sites that are tens of milliseconds apart; `fast` suits a lab, or two sites in one city.",
    { default: DEFAULTS.profile },
  ),
  tick: optional(
    duration({ minMs: 5, maxMs: 10_000 }),
    "The timer resolution for elections and heartbeats; at most `heartbeat`.",
    profileDefault(({ timings }) => timings.tickMs),
  ),
  heartbeat: optional(
    shortTime,
    "How often the leader sends a heartbeat.",
    profileDefault(({ timings }) => timings.heartbeatMs),
  ),
  electionMin: optional(
    shortTime,
    "A witness starts an election when the leader has been silent for a random time between `electionMin` and `electionMax`. At least 3 × `heartbeat`, and at least 10 network round trips.",
    profileDefault(({ timings }) => timings.electionMinMs),
  ),
  electionMax: optional(
    shortTime,
    "The longest election timeout; at least `electionMin` + 2 × `tick`.",
    profileDefault(({ timings }) => timings.electionMaxMs),
  ),
  viewInterval: optional(
    shortTime,
    "How often each witness resends its observations.",
    profileDefault(({ timings }) => timings.viewIntervalMs),
  ),
  viewTimeout: optional(
    shortTime,
    "After this much silence, a witness's observations no longer count; at least 2 × `viewInterval`.",
    profileDefault(({ timings }) => timings.viewTimeoutMs),
  ),
  lease: optional(
    duration({ minMs: 100, maxMs: 600_000 }),
    "With `fence: agent`: how long a site may serve without hearing from the leader. It must be longer than one round of an election.",
    profileDefault(({ timings }) => LEASE_DEFAULTS[timings.profile].leaseMs),
  ),
  renewEvery: optional(
    duration({ minMs: 20, maxMs: 5000 }),
    "How often agents renew their lease; at most half a lease.",
    profileDefault(({ timings }) => LEASE_DEFAULTS[timings.profile].renewEveryMs),
  ),
  maxClockDrift: optional(
    clockDrift,
    "The maximum error in any [clock's rate](start/install.md#clocks): 0.1% to 10%. If the default would leave a site too little of `lease` for an election, the lease is up to a tenth longer.",
    profileDefault(
      ({ timings }) => LEASE_DEFAULTS[timings.profile].maxClockDrift,
      (share) => `${share * 100}%`,
    ),
  ),
});

const zoneSchema = z.strictObject({
  nameServers: describe(
    oneOrMore(dnsName),
    "The NS records. Names inside the zone need an address in `records`.",
  ),
  contact: describe(contactName, "The mailbox for the SOA record."),
  ttl: optional(
    ttl,
    "The TTL of every record, in whole seconds.",
    durationDefault(DEFAULTS.dns.ttlSeconds * 1000),
  ),
  negativeTtl: optional(
    ttl,
    'How long "no such name" may be cached, in whole seconds.',
    durationDefault(DEFAULTS.dns.negativeTtlSeconds * 1000),
  ),
  records: optional(recordsSchema, "Records that do not move, by domain name."),
});

export const dnsSchema = z.strictObject({
  maxStaleness: optional(
    duration({ minMs: 100 }),
    "After this time without a leader, a witness answers according to `whenStale`.",
    durationDefault(DEFAULTS.dns.maxStalenessMs),
  ),
  whenStale: describe(
    word(["stale", "servfail"]).default("stale"),
    "`stale` answers with the last known records, [unless they may be outdated](reference/routes.md#a-witness-without-a-leader); `servfail` always answers SERVFAIL, so that resolvers ask another server.",
  ),
  zones: describe(
    named("zone", zoneSchema, dnsKey),
    "The zones, by domain name. Delegate them to the witnesses' `dns` addresses.",
  ),
});

/** The groups by name; each is validated with `groupSchema`. */
export const groupsSchema = byName(z.unknown(), id);

export type WitnessesSection = z.output<typeof witnessesSchema>;
export type TimingsSection = z.output<typeof timingsSchema>;

export type DnsSection = z.output<typeof dnsSchema>;
