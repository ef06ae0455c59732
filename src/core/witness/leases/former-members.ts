/**
 * Decides when a former failsafe membership has ended: no gate is open on its promises, and none ever will be
 * (docs/internals/protocol.md, F6 and F9).
 *
 * A lease on promises needs the holder and every member. So it is enough that one member, or every holder, has been
 * quiet for a whole lease and the services' `stop`, and will stay so. An agent's report stays true, whoever
 * leads later.
 */
import { memoize } from "../../base/memoize.js";
import type { AgentReport } from "../../model/agents/agent.js";
import {
  compareVersions,
  type FailsafeReport,
  type FormerFailsafe,
  failsafeOf,
} from "../../model/agents/failsafe.js";
import { agentsAt, stopMsOf, stopWaitMs } from "../../model/agents/lease.js";
import type { GroupConfig } from "../../model/config.js";
import type { GroupState } from "../../model/state.js";

/** What this witness has received from one agent while it led. Times are those of tickets.ts. */
export interface AgentContact {
  /** The newest report. */
  readonly report: AgentReport;
  readonly arrivedAtMonoMs: number;
  /** When the first report of that incarnation arrived. */
  readonly firstAtMonoMs: number;
  /** Since when no report has been missing. */
  readonly steadySinceMonoMs: number;
}

export interface EndEvidence {
  readonly contactOf: (agent: string) => AgentContact | undefined;
  readonly monoMs: number;
  readonly leadingSinceMonoMs: number;
  /** The grantor's wait for a lease under the current configuration. */
  readonly waitMs: number;
  readonly maxClockDrift: number;
  /** The ticket's holders have stopped their services for good (V6). */
  readonly hasShutDown?: boolean;
}

const byGroup = memoize((report: AgentReport) => new Map(report.failsafe?.map((one) => [one.group, one])));

export function failsafeReportOf(report: AgentReport, group: string): FailsafeReport | undefined {
  return byGroup(report).get(group);
}

/** `config`: undefined for a removed group. */
export function hasEnded(
  membership: FormerFailsafe,
  state: GroupState,
  config: GroupConfig | undefined,
  { contactOf, monoMs, leadingSinceMonoMs, waitMs, maxClockDrift, hasShutDown }: EndEvidence,
): boolean {
  const { lease } = state.ticket;
  const leaseMs =
    membership.members === null ? Math.max(waitMs, lease?.waitMs ?? 0) : (lease?.waitMs ?? waitMs);
  const stopMs = Math.max(lease?.stopMs ?? 0, membership.members === null ? stopMsOf(config) : 0);
  const isQuietFor = (agent: string, forMs: number): boolean => {
    const contact = contactOf(agent);
    const sinceMonoMs = contact === undefined ? null : quietSince(membership, state, contact);
    return sinceMonoMs !== null && monoMs >= sinceMonoMs + forMs;
  };
  const stoppingMs = stopWaitMs(stopMs, { maxClockDrift });
  // The leases that an earlier cluster's leader granted have expired, but their services may be in the grace period.
  const isEarly = membership.members === null && stopMs > 0 && monoMs < leadingSinceMonoMs + stoppingMs;
  const isQuiet = (agent: string): boolean => !isEarly && isQuietFor(agent, leaseMs + stoppingMs);
  /** Whether services may be left from a lease on the agent's host; undefined: it has not said. */
  const hasLeftovers = (agent: string): boolean | undefined => {
    const claim = contactOf(agent)?.report.groups.find(({ group }) => group === state.id);
    return claim && claim.running === true && claim.found === undefined;
  };
  const isIdle = (agent: string): boolean => hasLeftovers(agent) === false && isQuietFor(agent, leaseMs);
  const saysRunning = (agent: string): boolean =>
    hasLeftovers(agent) === true && monoMs < (contactOf(agent)?.arrivedAtMonoMs ?? 0) + leaseMs + stoppingMs;
  const isQuietOrOff = (agent: string): boolean =>
    membership.off?.includes(agent) === true || isQuiet(agent) || (stopMs > 0 && isIdle(agent));
  if (hasShutDown && membership.members?.some((agent) => isQuietFor(agent, leaseMs))) return true;
  if (membership.members !== null)
    return membership.members.some(isQuiet) || lease?.agents.every(isQuietOrOff) === true;
  if (config === undefined) return false;
  // A stop may have failed, and a fence asks only the ticket's site.
  if (config.sites.some(({ site }) => site !== state.ticket.site && agentsAt(config, site).some(saysRunning)))
    return false;
  const sitesWithout = (has: (agent: string) => boolean): number =>
    config.sites.filter(({ site }) => !agentsAt(config, site).every(has)).length;
  // Any membership joins two sites, except the empty one. A host that is off may have promised a moment before, so it
  // shows nothing about the other sites.
  return sitesWithout(isQuietOrOff) === 0 || (config.failsafe !== "always" && sitesWithout(isQuiet) <= 1);
}

/** Since when the agent has given and used no promise under the membership, for good; null: it still may. */
function quietSince(membership: FormerFailsafe, state: GroupState, contact: AgentContact): number | null {
  const { report, arrivedAtMonoMs, firstAtMonoMs } = contact;
  const own = failsafeReportOf(report, state.id);
  if (membership.members === null) {
    // A process without a token has never promised. A version above this cluster's comes from another cluster.
    if (own === undefined || own.token === null) return firstAtMonoMs;
    return compareVersions(own.floor, failsafeOf(state).floor) === 0 ? arrivedAtMonoMs - own.quietMs : null;
  }
  if (own === undefined) return null;
  return compareVersions(own.floor, membership.number) > 0 ? arrivedAtMonoMs - own.quietMs : null;
}
