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
  type LeaseTerms,
  leaseAt,
  leaseUnderDrift,
  newAgentsAt,
  termsInForce,
  widerLease,
} from "../model/agents/lease.js";
import { type ClusterConfig, findGroup, type GroupConfig } from "../model/config.js";
import { lookup } from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import { BYPASS_VERSION, logVersionOf } from "../model/log/log-version.js";
import type { GroupState, State, Ticket } from "../model/state.js";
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
  const first = leaseAt(termsInForce(state, config), configured, ticket.site);
  if (first === undefined) return refused(`${group.id} has no agents`);
  const { ungated, ...gated } = ticket;
  if (ungated === undefined) return refused(`agents hold the ticket of ${group.id} already`);
  const missing = ungated.agents.filter((agent) => !command.agents.includes(agent));
  if (missing.length > 0 && ticket.lease === undefined && logVersionOf(state) >= BYPASS_VERSION)
    return withGroup(state, { ...group, ticket: { ...ticket, lease: first } });
  if (missing.length > 0) return refused(`${missing.join(", ")} of ${ticket.site} did not run yet`);
  const message = `the agents of ${ticket.site} hold ${group.id} from now on: ${first.agents.join(", ")}`;
  const both = ticket.lease === undefined ? first : widerLease(ticket.lease, first);
  return withGroup(
    state,
    { ...group, ticket: { ...gated, lease: both } },
    { kind: "config", group: group.id, epoch: ticket.epoch, step: null, message, detail: [] },
  );
}

/**
 * The ticket under a new configuration. The agents that it lists may request a lease from now on, and leases granted
 * under the old one keep running. If it lists none, the agents continue with its timings. `state` has the previous
 * configuration.
 */
export function ticketUnderConfig(
  state: State,
  config: ClusterConfig,
  group: GroupConfig,
  ticket: Ticket,
): Ticket {
  const old = state.config;
  const { ungated, ...rest } = ticket;
  const before = old === null ? undefined : findGroup(old, group.id);
  const { site } = ticket;
  const listed = site === null ? [] : agentsAt(group, site);
  const added = site === null || ticket.status !== "held" ? [] : newAgentsAt(group, before, site);
  const waiting = new Set([...(ungated?.agents ?? []), ...added]);
  const agents = listed.filter((agent) => waiting.has(agent));
  const gated = agents.length === 0 ? rest : { ...rest, ungated: { agents } };
  return leaseUnder(termsInForce(state, config), group, gated, state);
}

/** The ticket of a group that this configuration removes: leases already granted keep running. */
export function ticketOfRetiredGroup(state: State, config: ClusterConfig, ticket: Ticket): Ticket {
  return leaseUnder(termsInForce(state, config), undefined, ticket, state);
}

/** The state under a higher log version, whose default drift may be higher too: holders learn of that only later. */
export function withLeasesUnder(before: State, logVersion: number): State {
  const state = { ...before, logVersion };
  const { config, groups, retired } = state;
  if (config === null) return state;
  const terms = termsInForce(state, config);
  if (terms.maxClockDrift === termsInForce(before, config).maxClockDrift) return state;
  const widened = (all: State["groups"]): State["groups"] =>
    Object.fromEntries(
      Object.entries(all).map(([id, group]): [string, GroupState] => [
        id,
        { ...group, ticket: leaseUnder(terms, findGroup(config, id), group.ticket, before) },
      ]),
    );
  return { ...state, groups: widened(groups), ...(retired && { retired: widened(retired) }) };
}

/** The ticket under terms that may assume less accurate clocks than those of `before`. No `group`: it was removed. */
function leaseUnder(
  terms: LeaseTerms,
  group: GroupConfig | undefined,
  ticket: Ticket,
  before: State,
): Ticket {
  const { site, lease: given } = ticket;
  if (given === undefined || (site === null && group !== undefined)) return ticket;
  const { maxClockDrift } = terms;
  const isWorse = before.config !== null && termsInForce(before, before.config).maxClockDrift < maxClockDrift;
  const running = isWorse ? leaseUnderDrift(given, maxClockDrift) : given;
  if (ticket.status !== "held" || group === undefined || site === null) return { ...ticket, lease: running };
  const next = configuredLease(terms, group, site);
  return { ...ticket, lease: widerLease(running, next) };
}
