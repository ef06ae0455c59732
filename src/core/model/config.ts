/**
 * What an operator configures, as the core sees it: plain data, every duration in milliseconds, every default
 * filled in.
 *
 * The text form (YAML, units, secrets, errors with line numbers) lives in `src/config`; it produces this
 * and nothing else does. Secrets never appear here: a key is a name and the place where each witness finds
 * the secret, so this configuration may appear in the replicated log and in any answer.
 */

import { CHECK_SPECS, type Checks, checkSpecOf, type VERIFY_SPECS } from "../../kinds/checks/specs.js";
import { isEmbedded } from "../../kinds/routes/embedded/spec.js";
import type { ExecHook } from "../../kinds/routes/spec.js";
import type { SiteId, WitnessId } from "../base/ids.js";
import { memoize } from "../base/memoize.js";
import type { TlsConfig } from "./access.js";
import type { DataConfig } from "./database/data.js";
import type { ReceiverConfig } from "./notify.js";
import { isZoneRoute, type RouteConfig } from "./route.js";
import type { ClientCheck } from "./status/clients.js";
import type { RetryConfig, StepsConfig } from "./step.js";

/** Maximum number of voting witnesses: above this, Raft's majority costs more than another witness gains. */
export const WITNESSES_MAX = 15;

/** The whole configuration. Every witness has the same text; only the identity flag of the process differs. */
export interface ClusterConfig {
  /** Name of the cluster; messages and data directories of another one are refused. */
  readonly cluster: string;
  /**
   * Grows with every edit; the leader replicates its own configuration when its version is higher than the
   * replicated one.
   */
  readonly version: number;
  /** Voting witnesses. Raft's node ids follow this order in the first configuration only; members.ts has them. */
  readonly witnesses: readonly WitnessConfig[];
  readonly sites: readonly SiteConfig[];
  /**
   * Preferred leaders, other things being equal. Absent: those that are at no group's primary site. Names that are not
   * members are ignored.
   */
  readonly leaders?: readonly WitnessId[];
  readonly groups: readonly GroupConfig[];
  readonly timings: Timings;
  /** The embedded authoritative name server, or null when no witness answers DNS. */
  readonly dns: EmbeddedDnsConfig | null;
  /** Absent: no port has TLS or a login. */
  readonly tls?: TlsConfig;
  /** Who is notified of what. Absent: nobody. */
  readonly notify?: readonly ReceiverConfig[];
}

export interface WitnessConfig {
  readonly id: WitnessId;
  /** The site it is located at, or null for a tie-breaker elsewhere. */
  readonly site: SiteId | null;
  /** `host:port`, one per carrier: where the other witnesses reach it. At least one. */
  readonly peers: readonly string[];
  /** `host:port` of the admin API. */
  readonly admin: string;
  /** `host:port` of its embedded name server, or null. */
  readonly dns: string | null;
  /** `host:port` of /metrics, /healthz and /readyz; absent: they are not served. */
  readonly metrics?: string;
  /** `host:port` of the dashboard; absent: it is not served. */
  readonly dashboard?: string;
}

export interface SiteConfig {
  readonly id: SiteId;
}

/** Named profiles fill these in; each can be set alone. `config check` validates them as a whole. */
export interface Timings {
  readonly profile: "wan" | "fast";
  /** Length of a Raft tick. */
  readonly tickMs: number;
  readonly heartbeatMs: number;
  /** Election timeouts are drawn from [electionMinMs, electionMaxMs). */
  readonly electionMinMs: number;
  readonly electionMaxMs: number;
  /** How often a witness re-sends its whole view. */
  readonly viewIntervalMs: number;
  /** A witness whose view has been missing for this long counts as unknown. */
  readonly viewTimeoutMs: number;
  /** The lease of groups with `fence: agent`; lease.ts has the defaults and the arithmetic. */
  readonly leaseMs?: number;
  readonly renewEveryMs?: number;
  readonly maxClockDrift?: number;
}

export interface EmbeddedDnsConfig {
  /** Out of contact with a leader for longer than this, a witness answers as `staleness` says. */
  readonly maxStalenessMs: number;
  readonly staleness: "stale" | "servfail";
  readonly zones: readonly EmbeddedZoneConfig[];
}

export interface EmbeddedZoneConfig {
  /** Zone name without trailing dot. */
  readonly name: string;
  /** Names of its name servers (NS records), the first is the SOA's MNAME. */
  readonly nameServers: readonly string[];
  /** SOA RNAME in mailbox-as-name form. */
  readonly contact: string;
  readonly ttlSeconds: number;
  readonly negativeTtlSeconds: number;
  /** Records that do not move: addresses of the name servers and the like. */
  readonly records: readonly DnsRecordSet[];
}

export type DnsRecordType = "A" | "AAAA" | "CNAME" | "TXT";

export interface DnsRecordSet {
  /** Fully qualified, without trailing dot. */
  readonly name: string;
  readonly type: DnsRecordType;
  readonly values: readonly string[];
  /** The name begins with `*.`, and answers for the names below that do not exist (RFC 4592). */
  readonly isWildcard?: true;
  /** Only other sites have this type at the name: there are no values, and no such record may exist. */
  readonly isAbsent?: true;
}

/** A set of sites of which one is primary, and what points at it. */
export interface GroupConfig {
  readonly id: string;
  /**
   * `automatic` and `approve` (policy's decisions wait for a person) are working modes; with `hold` the group starts on
   * hold, and is automatic once resumed. `hold` and `resume` change it at run time.
   */
  readonly mode: "automatic" | "approve" | "hold" | "observe";
  /** A proposal left unanswered for this long is made again if its cause persists. */
  readonly approveWithinMs: number;
  /** When groups queue for a server, the higher priority moves first. Absent: 0. */
  readonly priority?: number;
  /** It has the same primary as these groups, and gets a new one after them (together.ts). Absent: none. */
  readonly after?: readonly string[];
  /** It has the same primary as these groups, and moves at the same time. Absent: none. */
  readonly with?: readonly string[];
  /** In order of priority: the first eligible one is preferred. */
  readonly sites: readonly GroupSite[];
  /** A standby is eligible after it has been up for this long. */
  readonly stabilityMs: number;
  /** After a switch no automatic switch is made for this long. */
  readonly holdDownMs: number;
  /** Maximum automatic switches per period before a person must step in. Absent: only the hold-down bounds them. */
  readonly budget?: { readonly switches: number; readonly withinMs: number };
  readonly failback:
    | { readonly kind: "manual" }
    | {
        readonly kind: "automatic";
        readonly afterMs: number;
        /** It begins only in one of these windows, such as `Sat 02:00-05:00 Europe/Paris`. Absent: at any time. */
        readonly within?: readonly string[];
      };
  readonly fence: FenceConfig;
  /** Absent: its agents manage no database. */
  readonly data?: DataConfig;
  /** With `fence: agent`: what keeps the primary serving without a leader. Absent: the agents of the other sites. */
  readonly failsafe?: "always" | "off";
  /** Powers off every host of the primary site, when its agents are silent and may be serving on the failsafe. */
  readonly powerOff?: ExecHook;
  readonly drain: ExecHook | null;
  readonly promote: ExecHook | null;
  readonly route: readonly RouteConfig[];
  /**
   * Records that existed at the group's names before Pointsman wrote there are replaced. Absent: they stop a switch.
   */
  readonly adoptRecords?: true;
  readonly verify: VerifyConfig;
  /** Tells people whether clients are served; it decides nothing. */
  readonly client?: ClientCheck;
  readonly announce: readonly AnnounceConfig[];
  readonly retry: RetryConfig;
  /** Absent: all steps as `retry` and `onFailure` say. */
  readonly steps?: StepsConfig;
  /** What follows a failover whose step failed for good. */
  readonly onFailure: "next" | "wait";
}

/** What keeps a former primary from serving. */
export type FenceConfig =
  | { readonly kind: "none" }
  | { readonly kind: "exec"; readonly hook: ExecHook }
  /**
   * The ticket is a lease that the site's agents hold, and that expires. `drainMs`, `promoteMs`: time limits of the
   * agents' own hooks for these steps; null: the plan waits for none.
   */
  | {
      readonly kind: "agent";
      readonly drainMs: number | null;
      readonly promoteMs: number | null;
      /** How long the agents' services may outlast a lease. Absent: they have none. */
      readonly stopMs?: number;
      /** How long a planned move waits for running requests, and holds back new ones. Absent: it does not. */
      readonly requestsMs?: number;
    };

export interface GroupSite {
  readonly site: SiteId;
  /**
   * With `fence: agent`: the agents that hold what belongs to the ticket there, each named once in the whole
   * configuration; absent: one, named as the site is.
   */
  readonly agents?: readonly string[];
  /** One of the agents is enough for the site to serve, as with a VRRP pair. Absent: it needs all of them. */
  readonly anyAgent?: true;
  readonly targets: readonly TargetConfig[];
  /** The group's DNS records while this site is primary. */
  readonly records: readonly DnsRecordSet[];
}

/** A monitored thing at a site. */
export interface TargetConfig {
  /** Unique within group and site. */
  readonly id: string;
  /** A required target that is down takes its site down. */
  readonly required: boolean;
  /**
   * Applies only to a site that is to become primary, not to one that serves: a site takes over only if a majority sees
   * it pass.
   */
  readonly forPromotion?: boolean;
  /** `required: primary`: required only where the service should be running (primary-checks.ts). */
  readonly atPrimary?: boolean;
  /** It passes only at the site that serves: a database that takes writes. Tells where the first primary is. */
  readonly passesAt?: "primary";
  /** For a target that is not required: how much its failure degrades the site (policy/degraded.ts). Absent: 0. */
  readonly weight?: number;
  readonly probe: ProbeSpec;
  readonly intervalMs: number;
  /** One budget for the whole exchange. With `lateMs`, only the pace at which a silence is confirmed. */
  readonly timeoutMs: number;
  /** No `timeout` is stated, so an answer counts for this long (health/late-answers.ts). */
  readonly lateMs?: number;
  /** Consecutive definite failures before down, and the minimum number of unanswered probes. */
  readonly fall: number;
  /**
   * Minimum time from the first of those failures to the last. With it, the target is probed again at the first sign of
   * a failure. Absent: it is probed at its interval only.
   */
  readonly confirmMs?: number;
  /** Consecutive successes before up. */
  readonly rise: number;
  /** Silence means down when a healthy target would give such a run with less than this probability. */
  readonly falseAlarm: number;
}

/** Whether the target's failure takes down a site that serves. */
export function isRequiredOfPrimary({ required, atPrimary }: TargetConfig): boolean {
  return required || atPrimary === true;
}

export type ProbeSpec = SingleProbe | CombinedProbe | HeartbeatProbe;

/** Nothing is probed: the target itself sends a beat under this name every `intervalMs`. */
export interface HeartbeatProbe {
  readonly kind: "heartbeat";
  readonly name: string;
}

/** Passes when the weights of the parts that pass add up to `atLeast`. */
export interface CombinedProbe {
  readonly kind: "combined";
  /** The key of its list in the configuration. */
  readonly listedAs: "any" | "all" | "of";
  readonly atLeast: number;
  readonly parts: readonly { readonly probe: SingleProbe; readonly weight: number }[];
}

export type SingleProbe = Checks[keyof Checks];

/** False for heartbeats and combined checks, which have no spec and no driver. */
export function isSingleProbe(probe: ProbeSpec): probe is SingleProbe {
  return probe.kind !== "heartbeat" && probe.kind !== "combined";
}

/** A short description, such as `tcp 10.1.0.10:80`. */
export function probeText({ probe }: Pick<TargetConfig, "probe">): string {
  if (probe.kind === "heartbeat") return `heartbeat ${probe.name}`;
  // A newer release may have kinds that this one lacks.
  if (probe.kind !== "combined")
    return probe.kind in CHECK_SPECS ? checkSpecOf(probe).describe(probe) : probe.kind;
  return `${probe.listedAs === "of" ? `at least ${probe.atLeast}` : probe.listedAs} of ${probe.parts.map(probeText).join(", ")}`;
}

export interface VerifyConfig {
  /** Authoritative servers, `host:port`; empty: the servers of the route and those that the zone's NS records name. */
  readonly servers: readonly string[];
  /** Resolvers that must converge, `host:port`. */
  readonly resolvers: readonly string[];
  readonly timeoutMs: number;
  /** Probes the new site through the group's address; absent: no probe. */
  readonly probe?: VerifyProbe;
}

export type VerifyProbe = Checks[keyof typeof VERIFY_SPECS];

export type AnnounceConfig = (
  | {
      readonly kind: "webhook";
      readonly url: string;
      /** The trusted certificate authorities. Absent: the system's. */
      readonly caFile?: string;
      readonly timeoutMs: number;
    }
  | { readonly kind: "exec"; readonly hook: ExecHook }
) & {
  /** It is also notified of switches that fail or are undone. */
  readonly failures?: true;
};

/** Name of a target in the whole cluster: `group/site/target`. */
export type TargetKey = string;

/** The key of a target. */
export function targetKey(group: string, site: SiteId, target: string): TargetKey {
  return `${group}/${site}/${target}`;
}

/** The group that a target belongs to. */
export function groupOfTarget(key: TargetKey): string {
  return key.slice(0, key.indexOf("/"));
}

const groupsById = memoize(
  (groups: readonly GroupConfig[]) => new Map(groups.toReversed().map((group) => [group.id, group])),
);

/** The group of that name, or undefined. */
export function findGroup(config: ClusterConfig, group: string): GroupConfig | undefined {
  return groupsById(config.groups).get(group);
}

/** How many witnesses are a majority of all configured ones. */
export function majority(config: ClusterConfig): number {
  return Math.floor(config.witnesses.length / 2) + 1;
}

/** Every target of every group, in the order of the configuration. */
export const allTargets = memoize(
  (
    config: ClusterConfig,
  ): readonly { key: TargetKey; group: GroupConfig; site: SiteId; target: TargetConfig }[] =>
    config.groups.flatMap((group) =>
      group.sites.flatMap((at) =>
        at.targets.map((target) => ({
          key: targetKey(group.id, at.site, target.id),
          group,
          site: at.site,
          target,
        })),
      ),
    ),
);

/** The longest time to live that any route of the group gives. Unit: s. */
export function cacheSeconds(config: ClusterConfig, group: GroupConfig): number {
  return Math.max(0, ...group.route.map((route) => routeTtlSeconds(config, route)));
}

/** The time to live that a route gives its records; 0 for one that moves none. Unit: s. */
export function routeTtlSeconds(config: ClusterConfig, route: RouteConfig): number {
  if (!isZoneRoute(route)) return 0;
  if (!isEmbedded(route)) return route.ttlSeconds;
  return config.dns?.zones.find((zone) => zone.name === route.zone)?.ttlSeconds ?? 0;
}

/** How long a probe waits for its answer. Unit: ms. */
export function answerLimitMs({ timeoutMs, lateMs }: Pick<TargetConfig, "timeoutMs" | "lateMs">): number {
  return lateMs ?? timeoutMs;
}

/** The longest that a witness takes to see a target up again after it has recovered. Unit: ms. */
export function riseMsOf({ rise, intervalMs, timeoutMs }: TargetConfig): number {
  return (rise + 1) * intervalMs + timeoutMs;
}
