/**
 * How a ticket becomes a lease that agents hold, and how a new configuration affects it.
 *
 * On a host that had no agent, traffic passes through no gate and never stops by itself. So a configuration that adds
 * agents to the ticket's site, whether its first or additional ones, marks them as `ungated` in the ticket, which then
 * cannot be revoked. `lease` clears the mark. The leader proposes it once each of them has requested a lease from
 * behind its gate. The command names the agents, because the configuration may have changed in between. If some are
 * missing, it only lets leases be granted, which a bypassed gate needs to take effect without an interruption.
 */

import {
  agentsAt,
  configuredLease,
  leaseAt,
  leaseTerms,
  leaseUnderDrift,
  newAgentsAt,
  widerLease,
} from "../model/agents/lease.js";
import { type ClusterConfig, findGroup, type GroupConfig } from "../model/config.js";
import { lookup } from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import { BYPASS_VERSION, logVersionOf } from "../model/log/log-version.js";
import type { State, Ticket, TicketLease } from "../model/state.js";
import { type Change, refused, withGroup } from "./change.js";

/** The agents of the site that holds the ticket hold it as a lease from now on. */
export function lease(state: State, command: CommandOf<"lease">): Change {
  const group = lookup(state.groups, command.group);
  const { config } = state;
  const configured = config === null ? undefined : findGroup(config, command.group);
  if (group === undefined || config === null || configured === undefined)
    return refused(`no group ${command.group} is configured`);
  const { ticket } = group;
  if (ticket.status !== "held" || ticket.site === null || ticket.epoch !== command.epoch)
    return refused(`epoch ${command.epoch} of ${group.id} is not held`);
  const first = leaseAt(config, configured, ticket.site);
  if (first === undefined) return refused(`${group.id} has no agents`);
  const { ungated, ...gated } = ticket;
  if (ungated === undefined) return refused(`agents hold the ticket of ${group.id} already`);
  const missing = ungated.agents.filter((agent) => !command.agents.includes(agent));
  if (missing.length > 0 && ticket.lease === undefined && logVersionOf(state) >= BYPASS_VERSION)
    return withGroup(state, { ...group, ticket: { ...ticket, lease: first } });
  if (missing.length > 0) return refused(`${missing.join(", ")} of ${ticket.site} did not run yet`);
  const message = `the agents of ${ticket.site} hold ${group.id} from now on, epoch ${ticket.epoch}: ${first.agents.join(", ")}`;
  const both = ticket.lease === undefined ? first : widerLease(ticket.lease, first);
  return withGroup(
    state,
    { ...group, ticket: { ...gated, lease: both } },
    { kind: "config", group: group.id, epoch: ticket.epoch, step: null, message, detail: [] },
  );
}

/**
 * The ticket under a new configuration. The agents that it lists may request a lease from now on, and leases granted
 * under the old one keep running. If it lists none, the agents continue with its timings. `old`: the previous
 * configuration.
 */
export function ticketUnderConfig(
  config: ClusterConfig,
  group: GroupConfig,
  ticket: Ticket,
  old: ClusterConfig | null,
): Ticket {
  const { ungated, ...rest } = ticket;
  const before = old === null ? undefined : findGroup(old, group.id);
  const { site } = ticket;
  const listed = site === null ? [] : agentsAt(group, site);
  const added = site === null || ticket.status !== "held" ? [] : newAgentsAt(group, before, site);
  const waiting = new Set([...(ungated?.agents ?? []), ...added]);
  const agents = listed.filter((agent) => waiting.has(agent));
  return leaseUnder(config, group, agents.length === 0 ? rest : { ...rest, ungated: { agents } }, old);
}

function leaseUnder(
  config: ClusterConfig,
  group: GroupConfig,
  ticket: Ticket,
  old: ClusterConfig | null,
): Ticket {
  const { site, lease: given } = ticket;
  if (given === undefined || site === null) return ticket;
  const running = runningUnder(config, given, old);
  if (ticket.status !== "held") return { ...ticket, lease: running };
  const next = configuredLease(config, group, site);
  return { ...ticket, lease: widerLease(running, next) };
}

/** A running lease under a new configuration, which may assume less accurate clocks than the previous one. */
function runningUnder(config: ClusterConfig, given: TicketLease, old: ClusterConfig | null): TicketLease {
  const { maxClockDrift } = leaseTerms(config.timings);
  const isWorse = old !== null && leaseTerms(old.timings).maxClockDrift < maxClockDrift;
  return isWorse ? leaseUnderDrift(given, maxClockDrift) : given;
}

/** The ticket of a group that this configuration removes: leases already granted keep running. */
export function ticketOfRetiredGroup(
  config: ClusterConfig,
  ticket: Ticket,
  old: ClusterConfig | null,
): Ticket {
  const { lease: given } = ticket;
  return given === undefined ? ticket : { ...ticket, lease: runningUnder(config, given, old) };
}
