/** Validates `pointsman leave` against what the leader hears from the agents. */
import { type LeaveWrite, type Refusal, refuse } from "../../model/admin.js";
import type { AgentReport } from "../../model/agents/agent.js";
import { straysOf } from "../../model/agents/agent-faults.js";
import { holdersOf, siteInGroup } from "../../model/agents/lease.js";
import { hasLeftAsPrimary, leaveOf, roleIn, whyAgentStays } from "../../model/agents/leave.js";
import { findGroup, type GroupConfig } from "../../model/config.js";
import { lookup } from "../../model/group.js";
import type { Command } from "../../model/log/command.js";
import type { GroupState, State } from "../../model/state.js";
import { leaveRefusal } from "../../state-machine/apply-leave.js";

export interface HeardAgents {
  isSilent(agent: string): boolean;
  /** The last report that this leader has had. */
  reportOf(agent: string): AgentReport | undefined;
}

export function validateLeave(state: State, agents: HeardAgents, write: LeaveWrite): Command | Refusal {
  const refusal = leaveRefusal(state, write.groups);
  if (refusal !== null) return refuseByFreedHost(state, agents, write, refusal) ?? refusal;
  const { off } = write;
  const heard = off.find((agent) => !agents.isSilent(agent));
  if (heard !== undefined)
    return refuse(
      "not_ready",
      `the leader has just heard agent ${heard}, so its host does not count as off; nothing was done, try again`,
    );
  for (const { group: id } of write.groups) {
    const group = lookup(state.groups, id);
    const config = state.config === null ? undefined : findGroup(state.config, id);
    if (group === undefined || config === undefined || group.leave !== undefined) continue;
    const why = refuseByAgents(config, group, agents, off);
    if (why !== null) return why;
  }
  return { kind: "leave", groups: write.groups, off, by: write.by };
}

/** A cluster that has missed a leave cannot give the group a primary again, as the refusal would ask. */
function refuseByFreedHost(
  state: State,
  agents: HeardAgents,
  { groups }: LeaveWrite,
  { code }: Refusal,
): Refusal | null {
  for (const { group: id } of code === "not_eligible" ? groups : []) {
    const group = lookup(state.groups, id);
    const freed = (group === undefined ? [] : straysOf(group)).find(({ agent }) => {
      const report = agents.reportOf(agent);
      return report !== undefined && hasLeftAsPrimary(report, id);
    });
    if (freed !== undefined)
      return refuse(
        code,
        `${id} has already left at agent ${freed.agent}, which these witnesses have missed. Check which site serves, and remove ${id} with \`pointsman config apply\``,
      );
  }
  return null;
}

function refuseByAgents(
  config: GroupConfig,
  group: GroupState,
  agents: HeardAgents,
  off: readonly string[],
): Refusal | null {
  const cannot = (why: string): Refusal => refuse("not_eligible", `${group.id} cannot leave: ${why}`);
  const stray = straysOf(group).find(({ agent }) => {
    const report = agents.reportOf(agent);
    return report === undefined || !hasLeftAsPrimary(report, group.id);
  });
  if (stray !== undefined) return cannot(stray.message);
  const unlisted = config.fence.kind === "agent" ? [] : holdersOf(config, group.ticket);
  const holder = unlisted.find((agent) => !agents.isSilent(agent));
  if (holder !== undefined)
    return cannot(
      `agent ${holder} still holds its lease, although \`fence\` no longer says so: set \`fence: agent\` again`,
    );
  const leave = leaveOf(config, group);
  for (const agent of [...leave.standbys, ...leave.primaries]) {
    const role = roleIn(leave, agent) ?? "primary";
    if (role !== "primary" && off.includes(agent)) continue;
    if (agents.isSilent(agent)) {
      const remedy = role === "primary" ? "" : ", or power its host off and add --standby-off";
      return cannot(`agent ${agent} does not report: start it${remedy}`);
    }
    const report = agents.reportOf(agent);
    if (report === undefined)
      return refuse("not_ready", `the leader has not heard agent ${agent} yet; nothing was done, try again`);
    const why = whyAgentStays(report, { group: group.id, role }, siteInGroup(config, agent) !== null);
    if (why !== null) return cannot(`agent ${agent}: ${why}`);
  }
  return null;
}
