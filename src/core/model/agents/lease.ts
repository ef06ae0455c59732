/**
 * The arithmetic of a lease, and which agents may hold one: the numbers that holder and grantor must agree on.
 *
 * Both count on their own clocks, whose rates may be wrong by `maxClockDrift`: the holder counts less than the lease,
 * the grantor more, so that in true time the holder's ends first. Every rounding is away from overlap.
 * docs/internals/protocol.md has the proof.
 */
import type { SiteId } from "../../base/ids.js";
import { memoize } from "../../base/memoize.js";
import { type ClusterConfig, type GroupConfig, type TargetKey, type Timings, targetKey } from "../config.js";
import { DATA_STOP_MS, DATA_TARGET } from "../database/data.js";
import { balancerAgentsOf } from "../route.js";
import type { State, StepName, Ticket, TicketLease } from "../state.js";
import type { HostFault } from "../status/readiness.js";

/** The numbers of a lease, as a configuration gives them. */
export interface LeaseTerms {
  /** How long a ticket is valid without a renewal, in true time. Unit: ms. */
  readonly leaseMs: number;
  /** How often an agent reports, and asks for its next lease. Unit: ms. */
  readonly renewEveryMs: number;
  /** By how much the rate of any clock may differ from true time, as a fraction. */
  readonly maxClockDrift: number;
}

/** Default lease terms, by profile. The drift covers stock chrony, which corrects a clock by running it 8.3 % off. */
export const LEASE_DEFAULTS: { readonly [Name in Timings["profile"]]: LeaseTerms } = {
  wan: { leaseMs: 3000, renewEveryMs: 500, maxClockDrift: 0.1 },
  fast: { leaseMs: 1000, renewEveryMs: 150, maxClockDrift: 0.1 },
};

/** Before this log version, a configuration without a drift meant `FORMER_DRIFT`. */
const STOCK_CLOCKS_VERSION = 16;
const FORMER_DRIFT = 0.01;
/** After its timeout, a new leader needs four round trips until its first renewal arrives. Unit: ms, at 30 each. */
const ROUND_TRIPS_MS = 120;

/**
 * The lease of a configuration, with the defaults of the newest log version. Whatever grants or records a lease takes
 * `termsInForce` instead.
 *
 * The default drift must not cause gaps. If it would cut the holder's timer below what renewals need, the lease grows
 * instead, though never so far that the timer exceeds that of `FORMER_DRIFT`.
 */
export function leaseTerms(timings: Timings): LeaseTerms {
  const base = LEASE_DEFAULTS[timings.profile];
  const { leaseMs = base.leaseMs, renewEveryMs = base.renewEveryMs, maxClockDrift } = timings;
  if (maxClockDrift !== undefined) return { leaseMs, renewEveryMs, maxClockDrift };
  const neededMs = Math.max(timings.electionMaxMs, renewEveryMs) + renewEveryMs + ROUND_TRIPS_MS;
  const keptMs = Math.min(neededMs, holderTimerMs({ leaseMs, maxClockDrift: FORMER_DRIFT }));
  const leastMs = Math.ceil((keptMs + KERNEL_SLACK_MS) / (1 - base.maxClockDrift));
  return { leaseMs: Math.max(leaseMs, leastMs), renewEveryMs, maxClockDrift: base.maxClockDrift };
}

/** The lease of a configuration under the log version of `state`, on which every release agrees. */
export function termsInForce(state: Pick<State, "logVersion">, { timings }: ClusterConfig): LeaseTerms {
  const isFormer = (state.logVersion ?? 0) < STOCK_CLOCKS_VERSION && timings.maxClockDrift === undefined;
  return leaseTerms(isFormer ? { ...timings, maxClockDrift: FORMER_DRIFT } : timings);
}

/**
 * A kernel's timer may fire this much too late: two of its slowest ticks (100 a second), and five that it missed
 * because a hypervisor held back the processor that counts them (Linux, kernel/time/tick-sched.c, MAX_STALLED_JIFFIES).
 * Unit: ms.
 */
export const KERNEL_SLACK_MS = 70;

/** The duration of the holder's kernel timer, started before it asks. Unit: ms, whole, rounded down. */
export function holderTimerMs({ leaseMs, maxClockDrift }: Omit<LeaseTerms, "renewEveryMs">): number {
  return Math.max(0, Math.floor(leaseMs * (1 - maxClockDrift)) - KERNEL_SLACK_MS);
}

/** How long the grantor waits for a lease to expire, counted from after the request. Unit: ms, whole, rounded up. */
export function grantorWaitMs({ leaseMs, maxClockDrift }: Omit<LeaseTerms, "renewEveryMs">): number {
  return Math.ceil(leaseMs * (1 + maxClockDrift));
}

/** Delay before an agent repeats a failed start or stop of its services. */
export const SERVICES_RETRY_MS = 3000;

/** The group's `stop`: how long its agents' services and database may outlast a lease. Unit: ms. */
export function stopMsOf(group: GroupConfig | undefined): number {
  if (group?.fence.kind !== "agent") return 0;
  return Math.max(group.fence.stopMs ?? 0, group.data === undefined ? 0 : DATA_STOP_MS);
}

/** How much longer the grantor waits for services. Their host counts all of `stopMs`, on a clock that may be slow. */
export function stopWaitMs(stopMs: number, { maxClockDrift }: Pick<LeaseTerms, "maxClockDrift">): number {
  return Math.ceil((stopMs * (1 + maxClockDrift)) / (1 - maxClockDrift));
}

/** Null if services that take `needMs` to stop fit into the group's `stop`. */
export function shortStopFault(needMs: number, stopMs: number): HostFault | null {
  if (needMs <= stopMs) return null;
  const need = `${Math.ceil(needMs / 1000)}s`;
  const message = `the services may take ${need} to stop, but a failover waits only ${stopMs / 1000}s for them: set \`fence.agent.stop\` to at least ${need} in the witnesses' configuration`;
  return { code: "stop_too_short", message, blocks: true };
}

/** The agents that hold what belongs to the group's ticket at `site`; none where no agent fences. */
export function agentsAt(group: GroupConfig, site: SiteId): readonly string[] {
  if (group.fence.kind !== "agent") return [];
  const at = group.sites.find((candidate) => candidate.site === site);
  return at === undefined ? [] : (at.agents ?? [at.site]);
}

/** Whether one of the site's agents is enough for it to serve. */
export function needsOneAgent(group: GroupConfig, site: SiteId): boolean {
  return group.sites.some((at) => at.site === site && at.anyAgent === true);
}

/** How long the agents' own hook for that step may take; null: they have none, or the group has no agents. Unit: ms. */
export function agentHookMs(group: GroupConfig, step: StepName): number | null {
  if (group.fence.kind !== "agent") return null;
  return step === "drain" ? group.fence.drainMs : step === "promote" ? group.fence.promoteMs : null;
}

/** How long a planned move waits for the requests that run behind the old site's gates; 0: not at all. Unit: ms. */
export function requestsMsOf(group: GroupConfig): number {
  return group.fence.kind === "agent" ? (group.fence.requestsMs ?? 0) : 0;
}

/** Whether the step waits for an order to the agents. */
export function hasOrder(group: GroupConfig, step: StepName): boolean {
  return agentHookMs(group, step) !== null || (step === "drain" && requestsMsOf(group) > 0);
}

/** The agents that `group` lists at `site` and did not list `before`, if there was such a group. */
export function newAgentsAt(
  group: GroupConfig,
  before: GroupConfig | undefined,
  site: SiteId,
): readonly string[] {
  const known = before === undefined ? [] : agentsAt(before, site);
  return agentsAt(group, site).filter((agent) => !known.includes(agent));
}

/** What a ticket that `site` holds under these terms remembers of its lease; undefined: no agent holds it. */
export function leaseAt(terms: LeaseTerms, group: GroupConfig, site: SiteId): TicketLease | undefined {
  return group.fence.kind === "agent" ? configuredLease(terms, group, site) : undefined;
}

/** The same whatever the fence is, for a ticket that agents hold already. */
export function configuredLease(terms: LeaseTerms, group: GroupConfig, site: SiteId): TicketLease {
  return {
    agents: agentsAt(group, site),
    leaseMs: terms.leaseMs,
    waitMs: grantorWaitMs(terms),
    ...stopField(stopMsOf(group)),
  };
}

/** Absent for a group without services, so that its state is the same in every release. */
export function stopField(stopMs: number): { readonly stopMs?: number } {
  return stopMs === 0 ? {} : { stopMs };
}

/**
 * The agents that may have a lease of the ticket now: those that its site had when it was granted or later, and still
 * has in the configuration. Without agents in the configuration the site keeps those that it had. If it has had none
 * yet, they are the ones in the configuration, which may request a lease to show that they are running
 * (state-machine/apply-lease.ts).
 */
export function holdersOf(group: GroupConfig, { lease, site }: Ticket): readonly string[] {
  if (site === null) return [];
  if (group.fence.kind !== "agent") return lease?.agents ?? [];
  const listed = agentsAt(group, site);
  return lease === undefined ? listed : lease.agents.filter((agent) => listed.includes(agent));
}

/**
 * An agent was recently added at the site that holds the ticket, and the site still serves as it did before: only its
 * agents can stop that, once they run.
 */
export function isUngated(group: GroupConfig, { status, ungated }: Ticket): boolean {
  return group.fence.kind === "agent" && status === "held" && ungated !== undefined;
}

/**
 * The same lease after the configured clock drift was raised: the holder's timer was set for the smaller drift, and the
 * grantor's clock is assumed to have the larger. A holder never sets more than the lease itself.
 */
export function leaseUnderDrift(lease: TicketLease, maxClockDrift: number): TicketLease {
  const waitMs = Math.ceil((lease.leaseMs * (1 + maxClockDrift)) / (1 - maxClockDrift));
  return { ...lease, waitMs: Math.max(lease.waitMs, waitMs) };
}

/** Both leases at once: whoever could hold either, for as long as the longer one. */
export function widerLease(a: TicketLease, b: TicketLease): TicketLease {
  return {
    agents: [...new Set([...a.agents, ...b.agents])],
    leaseMs: Math.max(a.leaseMs, b.leaseMs),
    waitMs: Math.max(a.waitMs, b.waitMs),
    ...stopField(Math.max(a.stopMs ?? 0, b.stopMs ?? 0)),
  };
}

/** The site at which the group lists that agent; null: at none. */
export function siteInGroup(group: GroupConfig, agent: string): SiteId | null {
  return group.sites.find(({ site }) => agentsAt(group, site).includes(agent))?.site ?? null;
}

/** The site of an agent, by whichever group lists it; null: none does. An agent is at one site. */
export function siteOfAgent(config: ClusterConfig, agent: string): SiteId | null {
  for (const group of config.groups) {
    const site = siteInGroup(group, agent);
    if (site !== null) return site;
  }
  return null;
}

/** The `stop` of each group that has one and lists the agent. */
export function stopsOfAgent(
  { groups }: ClusterConfig,
  agent: string,
): readonly { group: string; stopMs: number }[] {
  return groups
    .filter((group) => stopMsOf(group) > 0 && siteInGroup(group, agent) !== null)
    .map((group) => ({ group: group.id, stopMs: stopMsOf(group) }));
}

/** Every agent that any group lists. */
export function allAgents(config: ClusterConfig): readonly string[] {
  return [
    ...new Set([
      ...config.groups.flatMap((group) => group.sites.flatMap(({ site }) => agentsAt(group, site))),
      ...balancerAgentsOf(config.groups),
    ]),
  ];
}

/**
 * The name under which a site's agent is watched beside its targets: a site whose agent is not heard cannot hold the
 * ticket. No target of a configuration has a name with a space.
 */
export function agentTarget(agent: string): string {
  return `agent ${agent}`;
}

/** A target or an agent: something that witnesses have an opinion on. */
export interface Watched {
  readonly key: TargetKey;
  readonly group: GroupConfig;
  readonly site: SiteId;
  readonly name: string;
}

/** Everything watched in one group, site by site: targets, agents, then data. */
export const watchedOf = memoize((group: GroupConfig): readonly Watched[] =>
  group.sites.flatMap(({ site, targets }) =>
    [
      ...targets.map(({ id }) => id),
      ...agentsAt(group, site).map(agentTarget),
      ...(group.data === undefined ? [] : [DATA_TARGET]),
    ].map((name) => ({
      key: targetKey(group.id, site, name),
      group,
      site,
      name,
    })),
  ),
);

/** Everything watched in all groups, in the order of the configuration. */
export const allWatched = memoize((config: ClusterConfig): readonly Watched[] =>
  config.groups.flatMap((group) => watchedOf(group)),
);
