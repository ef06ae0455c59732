/**
 * How a group leaves Pointsman (docs/internals/protocol.md, "Leaving"). The order is what keeps two sites from serving:
 *
 * 1. The command `leave` marks the group. No plan of it starts again.
 * 2. Each standby's agent stops its services for good, and the command `left` records that.
 * 3. Only then are the primary's agents told to let the service run without a lease.
 *
 * The mark stays when the group is removed from the configuration, for a standby that was off and returns.
 */
import type { Epoch, SiteId } from "../../base/ids.js";
import { shortened } from "../../base/shortened.js";
import type { GroupConfig } from "../config.js";
import type { DataStatus } from "../database/data.js";
import { lookup } from "../group.js";
import { balancerAgentsOf } from "../route.js";
import type { GroupState, State } from "../state.js";
import type { AgentReport } from "./agent.js";
import { agentsAt } from "./lease.js";

/** `observed`: the group never had a primary, so nothing is started or stopped. */
export const LEAVE_ROLES = ["primary", "standby", "observed"] as const;
export type LeaveRole = (typeof LEAVE_ROLES)[number];

export interface Leave {
  /** Who asked for it. Absent below log version 16. */
  readonly by?: string;
  /** The site that keeps serving; null: the group has no primary. */
  readonly site: SiteId | null;
  /** The agents that leave first. Without a primary, all of them. */
  readonly standbys: readonly string[];
  /** The primary's agents, and those that only run a balancer. */
  readonly primaries: readonly string[];
  readonly done: readonly string[];
  /** The standbys that nothing waits for. */
  readonly off: readonly string[];
  /** At most one for each agent. */
  readonly remarks?: readonly LeaveRemark[];
}

/** What an operator must know of one host: what stays there, or why a standby that was off cannot leave. */
export interface LeaveRemark {
  readonly agent: string;
  readonly text: string;
}

/** A group, with its `lastEpoch` as the operator saw it. */
export interface LeavingGroup {
  readonly group: string;
  readonly epoch: Epoch;
}

export type LeaveCommand =
  /** For a group that is leaving already, it only adds to `off`. */
  | {
      readonly kind: "leave";
      readonly groups: readonly LeavingGroup[];
      /** The agents whose hosts an operator has declared off. */
      readonly off: readonly string[];
      readonly by: string;
    }
  /** Replaces the agent's remark; null removes it. */
  | {
      readonly kind: "leave_remark";
      readonly group: string;
      readonly agent: string;
      readonly text: string | null;
    }
  | { readonly kind: "left"; readonly group: string; readonly agent: string };

export interface Departure {
  readonly group: string;
  readonly role: LeaveRole;
}

/** What an agent reports of a group that it has begun to let go of. `isDone`: that also holds after a reboot. */
export interface DepartureReport extends Departure {
  readonly isDone: boolean;
  /** What stays on the host, such as a shut port. */
  readonly remark?: string;
}

/** `wait`: a standby may still serve. `over`: the leave needs this agent no longer. */
export const LEAVE_STAGES = ["wait", "go", "over"] as const;

export interface LeaveOrder {
  readonly role: LeaveRole;
  readonly stage: (typeof LEAVE_STAGES)[number];
  /** The group's `lastEpoch`. An agent that has seen a later one ignores the order. */
  readonly epoch: Epoch;
}

/** What leaving does on one host, in the operator's words. */
export interface HostLeavePlan extends Departure {
  readonly steps: readonly string[];
  /** What the operator must add to the host's own configuration; each has several lines. */
  readonly settings: readonly string[];
  readonly warnings: readonly string[];
  /** Why the group cannot leave, each with its remedy. */
  readonly obstacles: readonly string[];
}

const NAMED_MAX = 5;

/** The group's leave as it stands, or as it would begin now. */
export function leaveOf(config: GroupConfig, { leave, ticket }: GroupState): Leave {
  if (leave !== undefined) return leave;
  const site = ticket.status === "held" ? ticket.site : null;
  const others = config.sites.flatMap((at) => (at.site === site ? [] : agentsAt(config, at.site)));
  const all = new Set([
    ...others,
    ...(site === null ? [] : agentsAt(config, site)),
    ...balancerAgentsOf([config]),
  ]);
  const standbys = site === null ? [...all] : others;
  return { site, standbys, primaries: [...all].filter((one) => !standbys.includes(one)), done: [], off: [] };
}

/** Null: the agent has no part in it. */
export function roleIn({ site, standbys, primaries }: Leave, agent: string): LeaveRole | null {
  if (standbys.includes(agent)) return site === null ? "observed" : "standby";
  return primaries.includes(agent) ? "primary" : null;
}

export function remarkOf({ remarks = [] }: Leave, agent: string): string | null {
  return remarks.find((one) => one.agent === agent)?.text ?? null;
}

function awaitedStandbys({ standbys, done, off }: Leave): readonly string[] {
  return standbys.filter((agent) => !done.includes(agent) && !off.includes(agent));
}

/** The agents whose turn it is; none: the leave is over. */
export function awaitedAgents(leave: Leave): readonly string[] {
  const standbys = awaitedStandbys(leave);
  return standbys.length > 0 ? standbys : leave.primaries.filter((agent) => !leave.done.includes(agent));
}

/** The state of a group, even if it was removed from the configuration. */
export function anyGroup({ groups, retired = {} }: State, id: string): GroupState | undefined {
  return lookup(groups, id) ?? lookup(retired, id);
}

export function leaveOrderTo({ leave, lastEpoch }: GroupState, agent: string): LeaveOrder | null {
  const role = leave === undefined ? null : roleIn(leave, agent);
  if (leave === undefined || role === null) return null;
  const mustWait = role === "primary" && awaitedStandbys(leave).length > 0;
  // While a standby can still take a lease, only this agent's reports keep a restored cluster from giving it one.
  const mustReport = role === "primary" && leave.off.some((one) => !leave.done.includes(one));
  const stage = mustWait ? "wait" : mustReport || awaitedAgents(leave).length > 0 ? "go" : "over";
  return { role, stage, epoch: lastEpoch };
}

/** Where the leave stands, and what the operator does next. */
export function describeLeave({ id, ticket, agentFaults = [] }: GroupState, leave: Leave): string {
  const awaited = awaitedAgents(leave);
  if (awaited.length === 0)
    return `it has left Pointsman, and no longer fails over: \`pointsman leave ${id}\` removes it from the configuration`;
  if (ticket.unconfirmed === true)
    return `it was leaving Pointsman before a restore or takeover: check that site ${leave.site} is still its primary, run \`pointsman resume ${id}\`, and repeat \`pointsman leave ${id}\``;
  const fault = agentFaults.find(({ agent }) => awaited.includes(agent));
  if (fault !== undefined) return `it is leaving Pointsman, and no longer fails over, but ${fault.message}`;
  const off = awaitedStandbys(leave).length > 0 ? ", with --standby-off if that host is powered off" : "";
  return `it is leaving Pointsman, no longer fails over, and waits for agent ${shortened(awaited, NAMED_MAX)}: repeat \`pointsman leave ${id}\`${off}`;
}

/** Continues `describeLeave` if the primary's database keeps it from serving, and so from leaving. Otherwise empty. */
export function whyDatabaseHoldsUp(leave: Leave, data: DataStatus["sites"][number] | undefined): string {
  if (data === undefined || leave.primaries.every((agent) => leave.done.includes(agent))) return "";
  const stopped = data.facts?.role === "stopped" ? ["its database is not running: start it"] : [];
  const reasons = [...stopped, ...(data.unfit === null ? [] : [data.unfit])];
  return reasons.length === 0
    ? ""
    : `. Site ${data.site} leaves only while it serves, but ${reasons.join("; ")}`;
}

/**
 * Why the agent that sent this report cannot begin its departure, with the remedy; null: it can, or has begun.
 * `isListed`: it holds the group's gate, and does not just run a balancer.
 */
export function whyAgentStays(
  report: AgentReport,
  { group, role }: Departure,
  isListed: boolean,
): string | null {
  const begun = report.left?.find((one) => one.group === group);
  if (begun !== undefined)
    return begun.role === role || role === "observed"
      ? null
      : `it has already left ${group} as ${begun.role}, which these witnesses have missed. Check which site serves, and remove ${group} with \`pointsman config apply\``;
  const claim = report.groups.find((one) => one.group === group);
  if (claim === undefined)
    return isListed && role !== "observed"
      ? `${group} is missing from its file: add it, and reload the agent`
      : null;
  if (role === "observed" && claim.ungated !== true)
    return `its gate is in effect, and opening it could let two sites serve: first run \`pointsman enable ${group}\``;
  if (role === "primary" && claim.serving === null && claim.ungated !== true)
    return `it does not serve ${group}: repair what \`pointsman status\` shows, or switch over first`;
  return null;
}

/** Whether the report shows a host that serves the group without a lease, for good. */
export function hasLeftAsPrimary({ left }: AgentReport, group: string): boolean {
  return left?.some((one) => one.group === group && one.role === "primary") === true;
}
