/**
 * From the sections as written to the configuration as the core sees it: names into place, defaults filled in.
 *
 * Validates only what takes two keys to parse: a record's value, whose format depends on its type. Relations
 * between sections are check.ts.
 */
import { isIPv4, isIPv6 } from "node:net";
import { type SiteId, siteId, witnessId } from "../core/base/ids.js";
import type {
  AnnounceConfig,
  DnsRecordSet,
  DnsRecordType,
  EmbeddedDnsConfig,
  FenceConfig,
  GroupConfig,
  GroupSite,
  TargetConfig,
  Timings,
  WitnessConfig,
} from "../core/model/config.js";
import type { DataConfig } from "../core/model/database/data.js";
import type { ClientCheck } from "../core/model/status/clients.js";
import type { RetryConfig, StepConfig, StepsConfig } from "../core/model/step.js";
import { normalHostName } from "../io/net/host-port.js";
import { DEFAULTS, PROFILES, type Profile } from "../schema/defaults.js";
import { type Finding, findingAt, type Path, showValue } from "../schema/problem.js";
import { dnsName } from "../schema/values.js";
import { buildData, checkData } from "./data.js";
import type { GroupSection, RecordsSection, RetrySection } from "./group-schema.js";
import { buildProbe, buildSentProbe, buildVerifyProbe } from "./probe-build.js";
import { buildRoute } from "./route-schema.js";
import type { DnsSection, TimingsSection, WitnessesSection } from "./schema.js";
import { type AnnounceSection, buildHook } from "./step-schema.js";
import type { ProbesSection, TargetSection } from "./target-schema.js";

/** Witnesses in the order of the configuration, which is the order of their Raft ids. */
export function buildWitnesses(section: WitnessesSection): WitnessConfig[] {
  return Object.entries(section).map(([id, one]) => ({
    id: witnessId(id),
    site: one.site ?? null,
    peers: one.peer,
    admin: one.admin,
    dns: one.dns ?? null,
    ...(one.metrics === undefined ? {} : { metrics: one.metrics }),
    ...(one.dashboard === undefined ? {} : { dashboard: one.dashboard }),
  }));
}

/** The profile's timings with individual overrides applied. */
export function buildTimings(section: TimingsSection): Timings {
  const base = PROFILES[section.profile ?? DEFAULTS.profile].timings;
  return {
    profile: base.profile,
    tickMs: section.tick ?? base.tickMs,
    heartbeatMs: section.heartbeat ?? base.heartbeatMs,
    electionMinMs: section.electionMin ?? base.electionMinMs,
    electionMaxMs: section.electionMax ?? base.electionMaxMs,
    viewIntervalMs: section.viewInterval ?? base.viewIntervalMs,
    viewTimeoutMs: section.viewTimeout ?? base.viewTimeoutMs,
    // Omitted if not set: core/model/agents/lease.ts has the defaults.
    ...(section.lease === undefined ? {} : { leaseMs: section.lease }),
    ...(section.renewEvery === undefined ? {} : { renewEveryMs: section.renewEvery }),
    ...(section.maxClockDrift === undefined ? {} : { maxClockDrift: section.maxClockDrift }),
  };
}

/** The top-level settings that determine a group's defaults. */
export interface GroupDefaults {
  readonly profile: Profile;
  readonly probes: ProbesSection;
}

/** One group; wrong record values go to `findings`. */
export function buildGroup(
  id: string,
  section: GroupSection,
  defaults: GroupDefaults,
  path: Path,
  findings: Finding[],
): GroupConfig {
  const { profile } = defaults;
  const { failback, failsafe, fence, powerOff, verify } = section;
  const own = buildRetry(section.retry ?? {}, DEFAULTS.retry);
  findings.push(...checkFailsafe(section, path));
  const data = section.data && buildData(section.data);
  if (data) findings.push(...checkData(data, buildFence(fence).kind, section.steps?.drain?.onFailure, path));
  return {
    id,
    mode: section.mode,
    approveWithinMs: section.approveWithin ?? DEFAULTS.approveWithinMs,
    ...(section.priority === undefined ? {} : { priority: section.priority }),
    ...(section.after === undefined ? {} : { after: section.after }),
    ...(section.with === undefined ? {} : { with: section.with }),
    sites: withAbsentTypes(
      Object.entries(section.sites).map(([site, at]) => ({
        site: siteId(site),
        ...buildAgents(at.agents),
        targets: Object.entries(at.targets).map(([name, target]) => buildTarget(name, target, defaults)),
        records: buildRecords(at.records ?? {}, [...path, "sites", site, "records"], findings),
      })),
    ),
    stabilityMs: section.stability ?? profile.stabilityMs,
    holdDownMs: section.holdDown ?? profile.holdDownMs,
    ...(section.budget === undefined
      ? {}
      : { budget: { switches: section.budget.switches, withinMs: section.budget.within } }),
    failback: buildFailback(failback),
    fence: withDataSteps(buildFence(fence), data),
    ...(data && { data }),
    ...(failsafe === undefined || failsafe === "standbys" ? {} : { failsafe }),
    ...(powerOff === undefined ? {} : { powerOff: buildHook(powerOff) }),
    drain: section.drain === undefined ? null : buildHook(section.drain),
    promote: section.promote === undefined ? null : buildHook(section.promote),
    route: (section.route ?? []).map((route) => buildRoute(route, profile)),
    ...(section.adoptRecords === true ? { adoptRecords: true } : {}),
    verify: {
      servers: verify?.servers ?? [],
      resolvers: verify?.resolvers ?? [],
      timeoutMs: verify?.timeout ?? DEFAULTS.verifyTimeoutMs,
      ...(verify?.probe === undefined ? {} : { probe: buildVerifyProbe(verify.probe) }),
    },
    ...(section.client === undefined ? {} : { client: buildClient(section.client) }),
    announce: (section.announce ?? []).flatMap(buildAnnounce),
    retry: own,
    ...(section.steps === undefined ? {} : { steps: buildSteps(section.steps, own) }),
    onFailure: section.onFailure,
  };
}

/** Checked as written, because `failsafe: standbys` is stored as absent. */
function checkFailsafe({ fence, failsafe, powerOff }: GroupSection, path: Path): Finding[] {
  const unused = (key: string, because: string, remedy: string, value: string | null): Finding[] => [
    findingAt("contradiction", [...path, key], `has no effect, because ${because}`, remedy, value),
  ];
  if (buildFence(fence).kind === "agent")
    return powerOff !== undefined && failsafe === "off"
      ? unused("powerOff", "the failsafe is off", "Leave out `powerOff` or `failsafe: off`.", null)
      : [];
  const unfenced = (key: string, value: string | null): Finding[] =>
    unused(key, "agents do not fence the group", `Write \`fence: agent\`, or leave out \`${key}\`.`, value);
  return [
    ...(failsafe === undefined ? [] : unfenced("failsafe", failsafe)),
    ...(powerOff === undefined ? [] : unfenced("powerOff", null)),
  ];
}

/** Where only other sites have a type at one of a site's names, it gets a set without values: a switch deletes it. */
function withAbsentTypes(sites: readonly GroupSite[]): GroupSite[] {
  const keyOf = ({ name, type }: DnsRecordSet): string => `${name} ${type}`;
  const all = new Map(sites.flatMap(({ records }) => records.map((set) => [keyOf(set), set])));
  return sites.map((at) => {
    if (at.records.length === all.size) return at;
    const own = new Set(at.records.flatMap((set) => [set.name, keyOf(set)]));
    const absent = [...all.values()]
      .filter((set) => own.has(set.name) && !own.has(keyOf(set)))
      .map((set): DnsRecordSet => ({ ...set, values: [], isAbsent: true }));
    return { ...at, records: [...at.records, ...absent] };
  });
}

function buildAgents(
  agents: GroupSection["sites"][string]["agents"],
): Pick<GroupSite, "agents" | "anyAgent"> {
  if (agents === undefined) return {};
  return Array.isArray(agents) ? { agents } : { agents: agents.any, anyAgent: true };
}

function buildFailback(failback: GroupSection["failback"]): GroupConfig["failback"] {
  if (typeof failback !== "object") return { kind: "manual" };
  const { automatic: afterMs, within } = failback;
  return { kind: "automatic", afterMs, ...(within === undefined ? {} : { within }) };
}

function buildFence(fence: GroupSection["fence"]): FenceConfig {
  if (fence === undefined || fence === "none") return { kind: "none" };
  if (fence === "agent") return { kind: "agent", drainMs: null, promoteMs: null };
  const { exec, rehearse, timeout, agent } = fence;
  if (exec !== undefined) return { kind: "exec", hook: buildHook({ exec, rehearse, timeout }) };
  const {
    drain: drainMs = null,
    promote: promoteMs = null,
    stop: stopMs,
    requests: requestsMs,
  } = agent ?? {};
  const plain = {
    kind: "agent",
    drainMs,
    promoteMs,
    ...(requestsMs !== undefined && { requestsMs }),
  } as const;
  if (stopMs === undefined) return plain;
  return { ...plain, promoteMs: promoteMs ?? DEFAULTS.agent.servicesStartMs, stopMs };
}

/** The agents always drain and promote a database, and either may wait for the standby to apply its log. */
function withDataSteps(fence: FenceConfig, data: DataConfig | undefined): FenceConfig {
  if (data === undefined || fence.kind !== "agent") return fence;
  const stepMs = DEFAULTS.data.stepMs + data.applyMs;
  return { ...fence, drainMs: fence.drainMs ?? stepMs, promoteMs: fence.promoteMs ?? stepMs };
}

/** Unset values come from `usual`; the maximum pause grows to match a longer initial one. */
function buildRetry(section: RetrySection, usual: RetryConfig): RetryConfig {
  return {
    limit: section.limit ?? usual.limit,
    backoffMs: section.backoff ?? usual.backoffMs,
    backoffMaxMs: section.backoffMax ?? Math.max(usual.backoffMaxMs, section.backoff ?? 0),
  };
}

function buildSteps(section: NonNullable<GroupSection["steps"]>, usual: RetryConfig): StepsConfig {
  const steps = Object.entries(section).flatMap(([name, step]) => {
    if (step === undefined) return [];
    const { deadline, onFailure, ...retry } = step;
    const isOwn = Object.values(retry).some((value) => value !== undefined);
    const config: StepConfig = {
      deadlineMs: deadline ?? null,
      retry: isOwn ? buildRetry(retry, usual) : null,
      onFailure: onFailure ?? null,
    };
    return [[name, config]];
  });
  return Object.fromEntries(steps);
}

function buildTarget(id: string, target: TargetSection, { profile, probes }: GroupDefaults): TargetConfig {
  const { heartbeat, weight } = target;
  const confirmMs = heartbeat === undefined ? (target.confirm ?? probes.confirm) : undefined;
  const timeoutMs = target.timeout ?? probes.timeout;
  const lateMs = heartbeat === undefined && timeoutMs === undefined ? profile.probe.lateMs : undefined;
  return {
    id,
    required: (target.required ?? (target.passesAt === undefined && weight === undefined)) === true,
    ...(target.required === "promotion" ? { forPromotion: true } : {}),
    ...(target.required === "primary" ? { atPrimary: true, passesAt: "primary" } : {}),
    ...(target.passesAt === undefined ? {} : { passesAt: target.passesAt }),
    ...(weight === undefined ? {} : { weight }),
    probe: buildProbe(target),
    intervalMs: heartbeat?.every ?? target.interval ?? probes.interval ?? profile.probe.intervalMs,
    timeoutMs: timeoutMs ?? profile.probe.timeoutMs,
    ...(lateMs === undefined ? {} : { lateMs }),
    fall: target.fall ?? probes.fall ?? profile.probe.fall,
    ...(confirmMs === undefined ? {} : { confirmMs }),
    rise: target.rise ?? probes.rise ?? profile.probe.rise,
    falseAlarm: target.falseAlarm ?? probes.falseAlarm ?? profile.probe.falseAlarm,
  };
}

function buildClient(client: NonNullable<GroupSection["client"]>): ClientCheck {
  const { interval = DEFAULTS.client.intervalMs, timeout = DEFAULTS.client.timeoutMs } = client;
  const late = client.timeout === undefined && { lateMs: DEFAULTS.client.lateMs };
  return { probe: buildSentProbe(client), intervalMs: interval, timeoutMs: timeout, ...late };
}

function buildAnnounce({
  webhook,
  caFile,
  exec,
  rehearse,
  timeout,
  ...rest
}: AnnounceSection): AnnounceConfig[] {
  const failures = rest.failures === true ? ({ failures: true } as const) : {};
  if (webhook !== undefined) {
    const trust = caFile === undefined ? {} : { caFile };
    return [
      {
        kind: "webhook",
        url: webhook,
        ...trust,
        timeoutMs: timeout ?? DEFAULTS.webhookTimeoutMs,
        ...failures,
      },
    ];
  }
  return exec === undefined
    ? []
    : [{ kind: "exec", hook: buildHook({ exec, rehearse, timeout }), ...failures }];
}

/** The embedded name server; wrong record values go to `findings`. */
export function buildDns(section: DnsSection, findings: Finding[]): EmbeddedDnsConfig {
  return {
    maxStalenessMs: section.maxStaleness ?? DEFAULTS.dns.maxStalenessMs,
    staleness: section.whenStale,
    zones: Object.entries(section.zones).map(([name, zone]) => ({
      name,
      nameServers: zone.nameServers,
      contact: zone.contact,
      ttlSeconds: zone.ttl ?? DEFAULTS.dns.ttlSeconds,
      negativeTtlSeconds: zone.negativeTtl ?? DEFAULTS.dns.negativeTtlSeconds,
      records: buildRecords(zone.records ?? {}, ["dns", "zones", name, "records"], findings),
    })),
  };
}

const RECORD_TYPES = ["A", "AAAA", "CNAME", "TXT"] as const satisfies readonly DnsRecordType[];

function buildRecords(section: RecordsSection, path: Path, findings: Finding[]): DnsRecordSet[] {
  return Object.entries(section).flatMap(([name, types]) =>
    RECORD_TYPES.flatMap((type) => {
      const written = types[type];
      if (written === undefined) return [];
      const values = written.map((value, at) => {
        const remedy = badRecord(type, value);
        if (remedy === null) return type === "CNAME" ? normalHostName(value) : value;
        const place = [...path, name, type, at];
        findings.push(
          findingAt("invalid", place, `is not a valid ${type} record`, remedy, showValue(place, value)),
        );
        return value;
      });
      return [{ name, type, values, ...(name.startsWith("*") ? { isWildcard: true as const } : {}) }];
    }),
  );
}

/** The remedy for a value that does not fit its record type, or null. */
function badRecord(type: DnsRecordType, value: string): string | null {
  switch (type) {
    case "A":
      return isIPv4(value) ? null : "Write an IPv4 address such as 192.0.2.10.";
    case "AAAA":
      return isIPv6(value) && !value.includes("%")
        ? null
        : 'Write an IPv6 address in quotes, such as "2001:db8::10".';
    case "CNAME":
      return dnsName.safeParse(value).success ? null : "Write a full domain name such as a.example.net.";
    case "TXT":
      return Buffer.byteLength(value) <= 255 ? null : "Write at most 255 bytes.";
  }
}

/** The site ids as the core has them. */
export function buildSites(ids: readonly SiteId[]): { id: SiteId }[] {
  return ids.map((id) => ({ id }));
}
