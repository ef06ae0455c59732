/**
 * Builds the reply to an agent for one group. It depends only on the replicated state, not on who the leader is.
 *
 * `over` is a permanent guarantee on which agents base their own: no leader grants a lease on a revoked ticket, or for
 * an epoch before the one that is held.
 */

import { type Epoch, epoch } from "../../base/ids.js";
import type { AgentGroupReply, AgentReport, Order } from "../../model/agents/agent.js";
import { hasUnknownFailsafe, involves } from "../../model/agents/failsafe.js";
import {
  agentHookMs,
  agentsAt,
  hasOrder,
  holdersOf,
  requestsMsOf,
  stopField,
  stopMsOf,
} from "../../model/agents/lease.js";
import { awaitedAgents } from "../../model/agents/leave.js";
import { findGroup, type GroupConfig } from "../../model/config.js";
import type { DataReply } from "../../model/database/data.js";
import { currentStep, isGranted, lookup, runningPlan } from "../../model/group.js";
import type { GroupState, Plan, State, StepName } from "../../model/state.js";

const NONE: Epoch = epoch(0);

/** The reply to `agent` about `group`, without the answer to its lease request. */
export function replyTo(state: State, agent: string, group: string): AgentGroupReply {
  const current = lookup(state.groups, group);
  const config = state.config === null ? undefined : findGroup(state.config, group);
  const nothing = { held: null, over: NONE, renewed: null, serve: false, coming: null, primary: null };
  const { failsafe } = current ?? lookup(state.retired ?? {}, group) ?? {};
  const floor = failsafe === undefined ? {} : { floor: failsafe.floor };
  if (current === undefined || config === undefined) return { group, ...nothing, orders: [], ...floor };
  const isHolder = mayHold(current, config, agent);
  const { ticket } = current;
  const plan = runningPlan(current);
  const isComing = plan !== null && !isGranted(current, plan) && agentsAt(config, plan.to).includes(agent);
  const isNewHolder = isHolder && ticket.ungated?.agents.includes(agent) === true;
  const isObserved = current.observed !== undefined && current.observed.isRestored !== true;
  const isUngated = isObserved || isNewHolder;
  return {
    group,
    held: isHolder ? ticket.epoch : null,
    over: ticket.status === "held" ? epoch(ticket.epoch - 1) : ticket.epoch,
    renewed: null,
    serve: ticket.unpromoted !== true,
    coming: isComing ? plan.epoch : null,
    primary: ticket.status === "held" ? ticket.site : null,
    orders: plan === null ? [] : ordersTo(current, config, plan, agent),
    ...stopField(isHolder ? (ticket.lease?.stopMs ?? stopMsOf(config)) : stopMsOf(config)),
    ...(isHolder && plan !== null && requestsField(current, config, plan)),
    ...floor,
    ...(isUngated && { ungated: true }),
    ...(ticket.lease !== undefined && ticket.ungated === undefined && { gated: true }),
    ...(isHolder && failsafe?.panel !== undefined ? { panel: failsafe.panel } : {}),
    ...(config.data && { data: dataReply(current, config, agent) }),
  };
}

/**
 * For an agent that reports a bypass. A group that returns to a restored cluster after a leave opens no shut gate, but
 * `pointsman add` must not interrupt it either, so the bypass stays (H6). Other restored groups are on hold.
 */
export function keepingBypass(state: State, reply: AgentGroupReply): AgentGroupReply {
  const { mode, observed } = lookup(state.groups, reply.group) ?? {};
  return mode === "observe" && observed?.isRestored === true ? { ...reply, ungated: true } : reply;
}

/**
 * For an agent that reports a bypass, which it keeps for as long as its own site is named as the primary. A restored
 * ticket gives it no lease that would end the bypass, so the site is not named (H6).
 */
export function endingBypass(state: State, agent: string, reply: AgentGroupReply): AgentGroupReply {
  const { ticket, leave } = lookup(state.groups, reply.group) ?? {};
  const config = state.config === null ? undefined : findGroup(state.config, reply.group);
  if (ticket?.unconfirmed !== true || leave !== undefined || config === undefined || reply.gated !== true)
    return reply;
  return reply.primary !== null && agentsAt(config, reply.primary).includes(agent)
    ? { ...reply, primary: null }
    : reply;
}

/**
 * The reply to a copy of the agent: it holds nothing, runs nothing, and does not follow the source's database. Once
 * there is a ticket, it may not bypass its gate either, not even at the ticket's site.
 */
export function replyToCopy(state: State, agent: string, group: string): AgentGroupReply {
  const { panel: _, requestsMs: _requestsMs, data, ungated, ...reply } = replyTo(state, agent, group);
  const hasTicket = reply.primary !== null || reply.over > NONE;
  const gate = hasTicket ? { primary: null, gated: true } : { ...(ungated && { ungated }) };
  const unled = data && {
    data: { isSynchronous: data.isSynchronous, isLeaving: false, isOnHold: data.isOnHold },
  };
  return { ...reply, held: null, coming: null, orders: [], ...gate, ...unled };
}

/**
 * What a witness without a leader tells an agent that bypasses a gate which the log says must be in effect (H6). Its
 * state may be old, but no later one allows the bypass again.
 */
export function repliesWithoutLeader(
  state: State,
  { agent, groups }: AgentReport,
): readonly AgentGroupReply[] {
  return groups.flatMap(({ group, ungated, serving, renew }) => {
    const config = ungated && state.config !== null ? findGroup(state.config, group) : undefined;
    if (config === undefined || serving !== null || renew !== null) return [];
    const isListed = config.sites.some(({ site }) => agentsAt(config, site).includes(agent));
    const { panel: _, requestsMs: _requestsMs, ...reply } = replyTo(state, agent, group);
    const hasTicket = reply.primary !== null || reply.over > NONE;
    return isListed && hasTicket && reply.ungated !== true
      ? [endingBypass(state, agent, { ...reply, coming: null, orders: [] })]
      : [];
  });
}

/** The agents that the group lists at sites other than this agent's. */
export function peersOf({ config }: State, agent: string, id: string): readonly string[] {
  const group = config === null ? undefined : findGroup(config, id);
  const bySite = group?.sites.map(({ site }) => agentsAt(group, site)) ?? [];
  return bySite.filter((agents) => !agents.includes(agent)).flat();
}

/**
 * New connections are held back from the drain until the fence. If the move is called off, and a drain hook or a
 * database's drain may have stopped the service, they wait until the old site has been promoted again.
 */
function requestsField(
  state: GroupState,
  config: GroupConfig,
  plan: Plan,
): Pick<AgentGroupReply, "requestsMs"> {
  const requestsMs = requestsMsOf(config);
  const isDraining =
    !isGranted(state, plan) && plan.steps.some(({ step, attempt }) => step === "drain" && attempt > 0);
  const mayHaveStopped = config.drain !== null || agentHookMs(config, "drain") !== null;
  const isResuming =
    mayHaveStopped &&
    plan.kind === "rollback" &&
    plan.from === null &&
    plan.steps.some(({ step, status }) => step === "promote" && status !== "done");
  return requestsMs > 0 && (isDraining || isResuming) ? { requestsMs } : {};
}

function dataReply(state: GroupState, config: GroupConfig, agent: string): DataReply {
  const { source, rejoins, ticket, mode } = state;
  const plan = runningPlan(state);
  const rejoin = rejoins?.find(({ site }) => agentsAt(config, site).includes(agent));
  return {
    isSynchronous: config.data?.lossBytes === null,
    ...(config.data?.isStrict && { isStrict: true }),
    isLeaving: plan !== null && plan.to !== ticket.site,
    isOnHold: mode === "hold",
    ...(source && { source }),
    ...(rejoin && { rejoin }),
  };
}

/** Whether a plan of the group is under way, and the agent's site is one of its ends. */
export function isMovingFor(state: State, agent: string, group: string): boolean {
  const current = lookup(state.groups, group);
  const config = state.config === null ? undefined : findGroup(state.config, group);
  const plan = current === undefined ? null : runningPlan(current);
  if (plan === null || config === undefined) return false;
  return [plan.from, plan.to].some((site) => site !== null && agentsAt(config, site).includes(agent));
}

/** Whether the ticket is held and the agent is allowed a lease on it. */
export function mayHold(state: GroupState, config: GroupConfig, agent: string): boolean {
  const { ticket } = state;
  if (ticket.status !== "held" || ticket.unconfirmed === true || hasUnknownFailsafe(state)) return false;
  return holdersOf(config, ticket).includes(agent);
}

/** The agents whose own hook the step waits for. */
export function agentsOf(
  state: GroupState,
  config: GroupConfig,
  plan: Plan,
  step: StepName,
): readonly string[] {
  if (!hasOrder(config, step)) return [];
  return step === "drain" ? holdersOf(config, state.ticket) : agentsAt(config, plan.to);
}

function ordersTo(state: GroupState, config: GroupConfig, plan: Plan, agent: string): readonly Order[] {
  const record = currentStep(plan);
  if (record?.status !== "begun" || !agentsOf(state, config, plan, record.step).includes(agent)) return [];
  const deadlineMs = agentHookMs(config, record.step) ?? 0;
  const { kind, from, to, reason, leavesDownSite } = plan;
  const key = { group: plan.group, epoch: plan.epoch, step: record.step, attempt: record.attempt };
  // Without a database, a rollback would not know that clients have been served, and would not drain the site.
  const isSole =
    record.step === "promote" &&
    config.data !== undefined &&
    config.promote === null &&
    agentsAt(config, to).length === 1;
  const flags = { ...(isSole && { isSole }), ...(leavesDownSite && { leavesDownSite }) };
  return [{ key, plan: kind, from, to, reason, deadlineMs, ...flags }];
}

/** The groups in an agent's reply: each that it reports, lists it, or awaits its membership version or departure. */
export function groupsOf(
  { config, groups, retired = {} }: State,
  agent: string,
  reported: readonly string[],
): readonly string[] {
  const awaiting = [...Object.values(groups), ...Object.values(retired)].filter(
    (group) =>
      involves(group, agent) || (group.leave !== undefined && awaitedAgents(group.leave).includes(agent)),
  );
  const listing = (config?.groups ?? []).filter((group) =>
    group.sites.some(({ site }) => agentsAt(group, site).includes(agent)),
  );
  return [...new Set([...reported, ...[...listing, ...awaiting].map(({ id }) => id)])];
}

/** Unit: UTF-16 units. A longer list would be truncated in transit, and a holder would look like an unknown host. */
const HARDWARE_TEXT_MAX = 4000;

/** `holderHardware` of a reply with these groups; null: it has none. */
export function hardwareOfHolders(
  state: State,
  groups: readonly AgentGroupReply[],
  reportOf: (agent: string) => AgentReport | undefined,
): string | null {
  const holders = new Set<string>();
  for (const { group, held, primary } of groups) {
    if (held !== null || primary === null) continue;
    const config = state.config === null ? undefined : findGroup(state.config, group);
    const ticket = lookup(state.groups, group)?.ticket;
    // A host whose agent has not run yet has no gate, and may answer for the address.
    if (config === undefined || ticket?.lease === undefined) return null;
    for (const agent of holdersOf(config, ticket)) holders.add(agent);
  }
  const lists = [...holders].map((agent) => reportOf(agent)?.hardware);
  const text = lists.join(" ").trim();
  return lists.includes(undefined) || text === "" || text.length > HARDWARE_TEXT_MAX ? null : text;
}
