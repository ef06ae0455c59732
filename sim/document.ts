/** The configurations of simulated clusters: small, and varied by the fault plan. */
import { type SiteId, siteId, witnessId } from "../src/core/base/ids.js";
import type {
  ClusterConfig,
  GroupConfig,
  ProbeSpec,
  SingleProbe,
  TargetConfig,
  Timings,
} from "../src/core/model/config.js";
import { RECEIVERS } from "./world/receivers.js";

/** A plan's description of its cluster. */
export interface ClusterShape {
  readonly witnesses: number;
  readonly sites: number;
  readonly groups: number;
  /** A fence hook runs between two primaries. */
  readonly fence: boolean;
  /** Ms until an automatic failback; null: a person decides. */
  readonly failbackMs: number | null;
  readonly onFailure: "next" | "wait";
  /** An operator has to approve what policy decides. */
  readonly approve: boolean;
  /** Logs are compacted after a few entries, so that snapshots are common. */
  readonly smallLogs: boolean;
  /** The number of agents per site that hold tickets as leases; 0 or absent: none, and `fence` applies. */
  readonly agents?: number;
  /** Maximum number of automatic switches in `BUDGET_MS` before an operator must step in; absent: no budget. */
  readonly budget?: number;
  /** The optional target is a promotion check: a site must pass it to take over. */
  readonly promotionChecks?: boolean;
  /** The tick length; a probe is due every fourth tick. Absent: 25, which stored plans without it rely on. */
  readonly tickMs?: number;
  /** Even the smallest view travels in parts, one for each group. */
  readonly smallParts?: boolean;
  /** The name server's limit on concurrent switches; the groups then have priorities. Absent: the default. */
  readonly concurrency?: number;
  /** Receivers are notified (world/receivers.ts). */
  readonly notify?: boolean;
  /** The groups move together: `chain` each after the one before it, `star` all after the first, `with` in no order. */
  readonly together?: "chain" | "star" | "with";
  /** A failback may begin only within `WINDOW`. */
  readonly window?: boolean;
  /** One agent of a site is enough. */
  readonly anyAgent?: boolean;
  /** As in the configuration; absent: the standbys. */
  readonly failsafe?: "always" | "off";
  /** The groups have a `powerOff` hook. */
  readonly powerOff?: boolean;
  /** The agents drain requests; with `only`, the groups have no `drain` hooks, and a database no `promote` hook. */
  readonly requests?: "only" | "with_hooks";
  /** The groups' `stop`; the agents then have services. */
  readonly stopMs?: number;
  /** The first group has a database, with this `data.loss` in bytes. */
  readonly dataLoss?: number | "none";
  /** The databases report writes this long before they are on disk, as Redis does. Unit: ms. */
  readonly dataBufferMs?: number;
  /** `data.strict`, with a `dataLoss` of "none". */
  readonly dataStrict?: boolean;
  /** `data.confirmCrash: true`, with a `dataLoss` of "none". */
  readonly dataConfirmsCrash?: boolean;
  /** `data.wait`, with an amount as `dataLoss`. */
  readonly dataWaitMs?: number;
  /** The checks state no `timeout`, and accept answers for this long. */
  readonly lateMs?: number;
  /** Agents reach each other only through witnesses. */
  readonly relayedOnly?: boolean;
  /** The `confirm` of all targets; `web` is then an HTTP check, whose connection stays open. */
  readonly confirmMs?: number;
  /** The target `api` is a heartbeat. */
  readonly heartbeats?: boolean;
  /** The target that is not required has a weight, which grows from site to site. */
  readonly weights?: boolean;
  /** The target `web` has `required: primary`, and is like this where its service does not run. */
  readonly cold?: "refused" | "silent";
  /** Each site has only the target `web`, since probes are most of a simulation's work. */
  readonly oneCheck?: boolean;
  /** The groups have a client check. */
  readonly client?: boolean;
  /** The gates let the witnesses through, and with them the client check. */
  readonly allowsWitnesses?: boolean;
  /** The configuration states no drift, and most machines' clocks run fast or slow by this fraction. */
  readonly clockError?: number;
  readonly leaseMs?: number;
}

/** How far a stock chrony changes a clock's rate. */
export const CHRONY_SLEW = 1 / 12;

/** The groups' `fence.agent.requests`. */
const REQUESTS_MS = 600;

export const SMALL_CLUSTER: ClusterShape = {
  witnesses: 3,
  sites: 2,
  groups: 1,
  fence: false,
  failbackMs: null,
  onFailure: "next",
  approve: false,
  smallLogs: false,
};

/** Fast enough for a one-minute run to see many elections and switches. The other timings are in ticks. */
const TIMINGS = {
  profile: "fast",
  electionMinMs: 300,
  electionMaxMs: 600,
  viewTimeoutMs: 1500,
  leaseMs: 1000,
} as const;
const STATED_DRIFT = 0.05;
const TICKS = { heartbeatMs: 2, probe: 4, seldomProbe: 20, renewEveryMs: 6, viewIntervalMs: 8 } as const;
const TICK_MS = 25;
const BUDGET_MS = 20_000;
/** Open for the first part of each period of virtual time. */
export const WINDOW = { text: "02:00-05:00 UTC", periodMs: 12_000, openMs: 4000 } as const;

function timingsOf({ tickMs = TICK_MS, clockError, leaseMs = TIMINGS.leaseMs }: ClusterShape): Timings {
  const { heartbeatMs, renewEveryMs, viewIntervalMs } = TICKS;
  return {
    ...TIMINGS,
    leaseMs,
    ...(clockError === undefined && { maxClockDrift: STATED_DRIFT }),
    tickMs,
    heartbeatMs: heartbeatMs * tickMs,
    renewEveryMs: renewEveryMs * tickMs,
    viewIntervalMs: viewIntervalMs * tickMs,
  };
}

const SITES = ["a", "b", "c", "d"].map(siteId);
/** The address that a mistyped check probes. */
export const WRONG_PORT = { kind: "tcp", host: "192.0.2.1", port: 81 } as const;

export function isWrongPort(probe: ProbeSpec): boolean {
  return probe.kind === WRONG_PORT.kind && probe.host === WRONG_PORT.host && probe.port === WRONG_PORT.port;
}

const PAGE: SingleProbe = {
  kind: "http",
  url: "http://192.0.2.1/",
  method: "GET",
  headers: [],
  expectStatus: [[200, 200]],
  expectBody: null,
  tls: { verify: true, caFile: null, serverName: null },
};

/** The groups that most clusters have. Further ones are probed less often, as in a large configuration. */
export const FIRST_GROUPS = ["shop", "mail"];
const TARGETS = ["web", "api", "db"];
/** The target that is watched but not required. */
export const OPTIONAL = "db";

/** The configuration of a cluster: sites a, b, …, witnesses w-a, w-b, …, groups shop, mail, g3, g4, … */
export function documentOf(shape: ClusterShape): ClusterConfig {
  const sites = SITES.slice(0, shape.sites);
  const ids = Array.from({ length: shape.witnesses }, (_, i) => `w-${String.fromCharCode(97 + i)}`);
  return {
    cluster: "test",
    version: 1,
    witnesses: ids.map((id, i) => ({
      id: witnessId(id),
      site: sites[i] ?? null,
      peers: [`192.0.2.${i + 1}:7400`],
      admin: `192.0.2.${i + 1}:7401`,
      dns: null,
    })),
    sites: sites.map((id) => ({ id })),
    groups: Array.from({ length: shape.groups }, (_, at) => groupOf(at, sites, shape)),
    timings: timingsOf(shape),
    dns: null,
    ...(shape.notify === true ? { notify: RECEIVERS } : {}),
  };
}

/** In clusters with heartbeats: the target that sends them, and its interval. Unit: ms. */
export const BEATING = { target: "api", everyMs: 500 } as const;

function targetsOf(group: string, site: SiteId, shape: ClusterShape, ticks: number): TargetConfig[] {
  return TARGETS.slice(0, shape.oneCheck === true ? 1 : undefined).map((id) => {
    const target = targetOf(id, shape, ticks);
    if (shape.cold !== undefined && id === "web")
      return { ...target, required: false, atPrimary: true, passesAt: "primary" };
    if (shape.weights === true && id === OPTIONAL) return { ...target, weight: 10 + 5 * SITES.indexOf(site) };
    if (shape.heartbeats !== true || id !== BEATING.target) return target;
    const { confirmMs: _, ...rest } = target;
    return { ...rest, probe: { kind: "heartbeat", name: `${group}-${site}` }, intervalMs: BEATING.everyMs };
  });
}

function targetOf(id: string, shape: ClusterShape, ticks: number): TargetConfig {
  const { promotionChecks = false, tickMs = TICK_MS, confirmMs } = shape;
  return {
    id,
    required: id !== OPTIONAL,
    ...(promotionChecks && id === OPTIONAL ? { forPromotion: true } : {}),
    probe: confirmMs !== undefined && id === "web" ? PAGE : { kind: "tcp", host: "192.0.2.1", port: 80 },
    intervalMs: ticks * tickMs,
    timeoutMs: 200,
    ...(shape.lateMs === undefined ? {} : { lateMs: shape.lateMs }),
    fall: 3,
    ...(confirmMs === undefined ? {} : { confirmMs }),
    rise: 2,
    falseAlarm: 1e-6,
  };
}

function nameOfGroup(at: number): string {
  return FIRST_GROUPS[at] ?? `g${at + 1}`;
}

function linksOf(at: number, { together }: ClusterShape): Pick<GroupConfig, "after" | "with"> {
  if (together === undefined || at === 0) return {};
  return together === "with"
    ? { with: [nameOfGroup(0)] }
    : { after: [nameOfGroup(together === "chain" ? at - 1 : 0)] };
}

function groupOf(at: number, sites: readonly SiteId[], shape: ClusterShape): GroupConfig {
  const { agents = 0, concurrency } = shape;
  const id = nameOfGroup(at);
  const ticks = at < FIRST_GROUPS.length || shape.together !== undefined ? TICKS.probe : TICKS.seldomProbe;
  const hook = { command: ["/bin/true"], timeoutMs: 1000 };
  const agentHookMs = shape.fence && shape.anyAgent !== true ? 1000 : null;
  const services = shape.stopMs === undefined ? {} : { promoteMs: 3000, stopMs: shape.stopMs };
  const hasDrainHooks = shape.requests !== "only" || agents === 0;
  const requests = shape.requests && { requestsMs: REQUESTS_MS, ...(!hasDrainHooks && { drainMs: null }) };
  const loss = at === 0 ? shape.dataLoss : undefined;
  const dataSteps = loss === undefined ? {} : { drainMs: 4000, promoteMs: 4000 };
  return {
    id,
    mode: shape.approve ? "approve" : "automatic",
    approveWithinMs: 15_000,
    ...(concurrency === undefined ? {} : { priority: at % 3 }),
    ...linksOf(at, shape),
    sites: sites.map((site, i) => ({
      site,
      ...(shape.anyAgent === true ? { anyAgent: true } : {}),
      ...(agents === 0 ? {} : { agents: Array.from({ length: agents }, (_, n) => `${site}-${n + 1}`) }),
      targets: targetsOf(id, site, shape, ticks),
      records: [{ name: `${id}.example.test`, type: "A", values: [`192.0.2.${10 + i}`] }],
    })),
    stabilityMs: 1000,
    holdDownMs: 3000,
    ...(shape.budget === undefined ? {} : { budget: { switches: shape.budget, withinMs: BUDGET_MS } }),
    failback:
      shape.failbackMs === null
        ? { kind: "manual" }
        : {
            kind: "automatic",
            afterMs: shape.failbackMs,
            ...(shape.window === true ? { within: [WINDOW.text] } : {}),
          },
    fence:
      agents > 0
        ? {
            kind: "agent",
            drainMs: agentHookMs,
            promoteMs: agentHookMs,
            ...services,
            ...requests,
            ...dataSteps,
          }
        : shape.fence
          ? { kind: "exec", hook }
          : { kind: "none" },
    ...(loss === undefined
      ? {}
      : {
          data: {
            lossBytes: loss === "none" ? null : loss,
            applyMs: 1000,
            ...(shape.dataStrict && { isStrict: true }),
            ...(shape.dataConfirmsCrash && { confirmsCrash: true }),
            ...(shape.dataWaitMs !== undefined && { waitMs: shape.dataWaitMs }),
          },
        }),
    ...(shape.failsafe === undefined ? {} : { failsafe: shape.failsafe }),
    ...(shape.powerOff === true ? { powerOff: hook } : {}),
    drain: hasDrainHooks ? hook : null,
    promote: hasDrainHooks || loss === undefined ? hook : null,
    route: [
      {
        kind: "rfc2136",
        zone: "example.test",
        servers: ["192.0.2.53:53"],
        key: null,
        ttlSeconds: 30,
        timeoutMs: 1000,
        ...(concurrency === undefined ? {} : { concurrency }),
      },
    ],
    verify: { servers: [], resolvers: [], timeoutMs: 1000 },
    ...(shape.client === true ? { client: { probe: PAGE, intervalMs: 1000, timeoutMs: 500 } } : {}),
    announce: [],
    retry: { limit: 5, backoffMs: 100, backoffMaxMs: 1000 },
    onFailure: shape.onFailure,
  };
}
