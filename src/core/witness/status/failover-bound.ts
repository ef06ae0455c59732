/**
 * The published bound: how long a failover of a group takes at most, in parts, computed from its configuration.
 *
 * Detection + one commit + hooks + route step. A killed service is definite evidence: interval x fall + timeout. A dead
 * host is silence, and takes as many probes as `falseAlarm` demands of a clean link; on a link that loses packets,
 * more. The bound says nothing of a restart that is waited for, or of a step that is retried. It holds when all
 * groups move at once, also for the last of them.
 *
 * Where agents hold the ticket as a lease, fencing takes at most the lease's lifetime; the site's confirmation that
 * it has released the lease, which it sends when reachable, cuts this to a round trip.
 */

import type { ExecHook } from "../../../kinds/routes/spec.js";
import { routeSpecOf } from "../../../kinds/routes/specs.js";
import { memoize } from "../../base/memoize.js";
import { lateDelayMs, silencesNeeded } from "../../health/health.js";
import { grantorWaitMs, leaseTerms, stopField, stopMsOf, stopWaitMs } from "../../model/agents/lease.js";
import { silenceWaitMs } from "../../model/agents/service-change.js";
import type { ClusterConfig, GroupConfig, TargetConfig } from "../../model/config.js";
import * as model from "../../model/config.js";
import { beatLimitMs } from "../../model/heartbeat.js";
import { primaryChecks } from "../../model/primary-checks.js";
import { isZoneRoute, routeMs as routeTimeMs } from "../../model/route.js";
import { comesAfter, setOf } from "../../model/together.js";
import { queueWaits } from "./server-queues.js";

/** The parts of the bound. Unit: ms. */
export interface FailoverBound {
  /**
   * The slowest required target of any site, until one witness settles on down although nothing answers (a
   * dead host).
   */
  readonly detectMs: number;
  /** The same for a dead service on a live host, which reports the failure. */
  readonly detectKilledMs: number;
  /** A majority's opinions are committed: a lost view is re-sent, a lost append is repeated with the heartbeat. */
  readonly agreeMs: number;
  /** A new leader, when the old one went with the site: silence until the election, and one election. */
  readonly electMs: number;
  readonly fenceMs: number;
  /** The part of `fenceMs` that waits for the old site's services. Absent: none. */
  readonly stopMs?: number;
  readonly promoteMs: number;
  /**
   * With `fence: agent`: until the new site's agents have a lease and let traffic in; one lost message is allowed for.
   */
  readonly openMs: number;
  /** The slowest route; routes run side by side, the servers of one are tried in turn. */
  readonly routeMs: number;
  /** With `required: primary`: how long `verify` waits for the service to start. */
  readonly startMs?: number;
  /** Where there are other groups: waiting for them, at the witnesses, at busy servers, and by `after`. */
  readonly waitMs?: number;
  /** The longest time to live of the group's records: until then caches may hold the old answer. */
  readonly cacheMs: number;
  /** Until the authoritative answer has changed, with the leader alive. Without `electMs` and `cacheMs`. */
  readonly totalMs: number;
  /** The same when the leader is lost together with the site. */
  readonly totalWithElectionMs: number;
  /** With `fence: agent`: `totalMs` when the primary's agent is heard, but too slow to keep its gate open. */
  readonly totalWithSlowGateMs?: number;
  /** With the failsafe: how much longer it takes if the primary still reaches the standbys, but not the leader. */
  readonly failsafeMs?: number;
  /** With `failsafe: always`: the bounds do not hold for a silent site, which must be powered off first. */
  readonly needsPowerOff?: true;
  /** Where groups share a zone by `rfc2136`: how much later BIND tells its secondaries by default (`notify-delay`). */
  readonly secondariesMs?: number;
}

const NOTIFY_DELAY_MS = 5000;
/** Maximum delay that each additional group moving at the same time adds to the last one. Unit: ms. */
export const MOVE_MS = 30;

/** The bound of one group. It also fails over when a partner fails, and waits for the groups that it comes after. */
export function failoverBound(config: ClusterConfig, group: GroupConfig): FailoverBound {
  const own = boundAlone(config, group);
  const set = setOf(config, group.id).map((member) => ({ member, bound: boundAlone(config, member) }));
  if (set.length === 0) return own;
  const longest = (part: "detectMs" | "detectKilledMs" | "fenceMs"): number =>
    Math.max(...set.map(({ bound }) => bound[part]));
  const earlier = set.filter(({ member }) => comesAfter(config, group.id, member.id));
  const orderMs = earlier.reduce(
    (sum, { member, bound }) =>
      sum + bound.promoteMs + bound.openMs + (bound.waitMs ?? 0) + bound.routeMs + member.verify.timeoutMs,
    earlier.length === 0 ? 0 : longest("fenceMs") - own.fenceMs,
  );
  const detectMs = longest("detectMs");
  const moreMs = detectMs - own.detectMs + orderMs;
  return {
    ...own,
    detectMs,
    detectKilledMs: longest("detectKilledMs"),
    waitMs: (own.waitMs ?? 0) + orderMs,
    totalMs: own.totalMs + moreMs,
    totalWithElectionMs: own.totalWithElectionMs + moreMs,
    ...(own.totalWithSlowGateMs === undefined
      ? {}
      : { totalWithSlowGateMs: own.totalWithSlowGateMs + orderMs }),
  };
}

function boundAlone(config: ClusterConfig, group: GroupConfig): FailoverBound {
  const { tickMs, heartbeatMs, electionMaxMs, viewIntervalMs } = config.timings;
  const terms = leaseTerms(config.timings);
  const { fence } = group;
  const isLeased = fence.kind === "agent";
  const detectKilledMs = slowest(group, (target) => killedMs(target, tickMs));
  const detectMs = Math.max(slowest(group, silentMs), detectKilledMs, silenceWaitMs(config, group.id));
  const agreeMs = viewIntervalMs + 2 * heartbeatMs;
  const electMs = 2 * electionMaxMs;
  const stopMs = stopWaitMs(stopMsOf(group), terms);
  const fenceMs = isLeased ? grantorWaitMs(terms) + stopMs : fence.kind === "exec" ? hookMs(fence.hook) : 0;
  const promoteMs = hookMs(group.promote) + (isLeased ? (fence.promoteMs ?? 0) : 0);
  const openMs = openTimeMs(config, group);
  const routeMs = slowestRouteMs(group);
  const { waits, zoneUsers } = sharedOf(config);
  const waitMs = (waits.get(group.id) ?? 0) + (config.groups.length - 1) * MOVE_MS;
  const sharesZone = zonesOf(group).some((zone) => (zoneUsers.get(zone) ?? 0) > 1);
  // The last lease runs out; then the witnesses wait for another one (core/health/agent-watch.ts), and for a report.
  const detectShutMs = terms.leaseMs + grantorWaitMs(terms) + 3 * terms.renewEveryMs;
  const startMs = primaryChecks(group).length > 0 ? group.verify.timeoutMs : 0;
  const totalMs = detectMs + agreeMs + fenceMs + promoteMs + openMs + waitMs + routeMs + startMs;
  return {
    detectMs,
    detectKilledMs,
    agreeMs,
    electMs,
    fenceMs,
    ...stopField(stopMs),
    promoteMs,
    openMs,
    routeMs,
    ...(startMs > 0 ? { startMs } : {}),
    ...(waitMs > 0 ? { waitMs } : {}),
    cacheMs: cacheSeconds(config, group) * 1000,
    totalMs,
    totalWithElectionMs: totalMs + electMs,
    ...(isLeased ? { totalWithSlowGateMs: totalMs - detectMs + detectShutMs } : {}),
    ...(isLeased && group.failsafe === undefined ? { failsafeMs: grantorWaitMs(terms) } : {}),
    ...(group.failsafe === "always" ? { needsPowerOff: true } : {}),
    ...(sharesZone ? { secondariesMs: NOTIFY_DELAY_MS } : {}),
  };
}

function openTimeMs({ timings }: ClusterConfig, { fence }: GroupConfig): number {
  return fence.kind === "agent" ? 2 * leaseTerms(timings).renewEveryMs + 2 * timings.heartbeatMs : 0;
}

function slowestRouteMs({ route }: GroupConfig): number {
  return Math.max(0, ...route.map(routeTimeMs));
}

/** What the groups of a configuration have in common; computed once, not per group. */
interface Shared {
  readonly waits: ReadonlyMap<string, number>;
  /** How many groups update each zone. */
  readonly zoneUsers: ReadonlyMap<string, number>;
}

const sharedOf = memoize((config: ClusterConfig): Shared => {
  const zoneUsers = new Map<string, number>();
  for (const zone of config.groups.flatMap(zonesOf)) zoneUsers.set(zone, (zoneUsers.get(zone) ?? 0) + 1);
  // A slot is held from the commit of the step's start to the commit of its end.
  const stepMs = (group: GroupConfig): number =>
    slowestRouteMs(group) + openTimeMs(config, group) + 2 * config.timings.heartbeatMs;
  return { waits: queueWaits(config.groups, stepMs), zoneUsers };
});

function zonesOf({ route }: GroupConfig): string[] {
  return [
    ...new Set(
      route.filter(isZoneRoute).flatMap((one) => (routeSpecOf(one).sharesUpdates ? [one.zone] : [])),
    ),
  ];
}

/** Until one witness has settled on down, whichever required target it is that fails. */
function slowest(group: GroupConfig, ms: (target: TargetConfig) => number): number {
  const required = group.sites.flatMap((at) => at.targets.filter(model.isRequiredOfPrimary));
  return Math.max(0, ...required.map(ms));
}

/** The probes that confirm a refusal do not overlap, and each starts with a tick. */
function killedMs(target: TargetConfig, tickMs: number): number {
  const { intervalMs, fall, timeoutMs, confirmMs } = target;
  if (target.probe.kind === "heartbeat") return beatLimitMs(target) + tickMs;
  if (confirmMs === undefined) return intervalMs * fall + timeoutMs;
  return intervalMs + confirmMs + (fall + 2) * (timeoutMs + tickMs);
}

/** A busy witness may probe no faster than its regular pace, at which each silence costs at least its timeout. */
function silentMs(target: TargetConfig): number {
  if (target.probe.kind === "heartbeat") return beatLimitMs(target);
  const silences = Math.max(target.fall, silencesNeeded(target.falseAlarm));
  return (
    silences * Math.max(target.intervalMs, target.timeoutMs) +
    target.timeoutMs +
    lateDelayMs(target, silences)
  );
}

function hookMs(hook: ExecHook | null): number {
  return hook === null ? 0 : hook.timeoutMs;
}

/** Programs import these from here. */
export const { cacheSeconds, routeTtlSeconds } = model;
