/** The preview of `pointsman leave`. Any witness can give it, because every agent is connected to all of them. */
import type { AdminRequest, AdminResponse, Refusal } from "../../core/model/admin.js";
import { siteInGroup } from "../../core/model/agents/lease.js";
import { anyGroup, type HostLeavePlan, leaveOf, roleIn } from "../../core/model/agents/leave.js";
import { type ClusterConfig, findGroup } from "../../core/model/config.js";
import { lookup } from "../../core/model/group.js";
import type { State } from "../../core/model/state.js";
import { NO_GROUPS } from "../../core/model/status/status-filter.js";
import { setOf } from "../../core/model/together.js";
import { leaveRefusal } from "../../core/state-machine/apply-leave.js";
import { unknownGroup } from "../../core/witness/requests/validate-write.js";
import type {
  AgentLeavePreview,
  GroupLeavePreview,
  LeavePreview,
  PlanLeaveQuery,
} from "../../protocol/admin/wire-leave.js";
import type { AskToLeave } from "../../protocol/transport/agent-inbound.js";
import type { LeaveQuery } from "../../protocol/transport/wire/agent-stream.js";

interface Backend {
  request(request: AdminRequest, signal: AbortSignal): Promise<AdminResponse>;
  state(): State;
  readonly askToLeave?: AskToLeave;
}

/** Maximum wait for an agent to inspect its host. */
const ANSWER_MS = 25_000;

const TOO_SLOW = `the agent did not answer within ${ANSWER_MS / 1000} s: see its log, or name fewer groups`;

export async function planLeave(
  backend: Backend,
  query: PlanLeaveQuery,
  signal: AbortSignal,
): Promise<LeavePreview | Refusal> {
  const confirmed = await backend.request({ kind: "status", linearizable: true, filter: NO_GROUPS }, signal);
  if (confirmed.kind === "refused") return confirmed;
  const state = backend.state();
  const { config } = state;
  // A command that was interrupted at its very end may be repeated too.
  const isKnown = (id: string): boolean =>
    Object.hasOwn(state.groups, id) || anyGroup(state, id)?.leave !== undefined;
  const unknown = query.groups.find((id) => !isKnown(id));
  if (config === null || unknown !== undefined) return unknownGroup(config, unknown ?? "");
  const groups = previewGroups(state, config, query.groups);
  const refusal = leaveRefusal(state, groups);
  if (refusal !== null) return refusal;
  const agents = [...queriesFor(config, groups)].map(([agent, departures]) =>
    previewAgent(backend, agent, { departures }, signal),
  );
  return { groups, agents: await Promise.all(agents) };
}

function previewGroups(state: State, config: ClusterConfig, named: readonly string[]): GroupLeavePreview[] {
  const linked = new Set(named.flatMap((id) => [id, ...setOf(config, id).map((one) => one.id)]));
  return config.groups.flatMap((group) => {
    const current = lookup(state.groups, group.id);
    if (current === undefined || (named.length > 0 && !linked.has(group.id))) return [];
    const hasBegun = current.leave !== undefined;
    return [{ group: group.id, epoch: current.lastEpoch, leave: leaveOf(group, current), hasBegun }];
  });
}

/** By agent, the standbys first. */
function queriesFor(
  config: ClusterConfig,
  groups: readonly GroupLeavePreview[],
): ReadonlyMap<string, LeaveQuery["departures"]> {
  const queries = new Map<string, LeaveQuery["departures"]>();
  for (const { group, leave } of groups) {
    const configured = findGroup(config, group);
    for (const agent of [...leave.standbys, ...leave.primaries]) {
      const role = roleIn(leave, agent);
      if (configured === undefined || role === null || [...leave.done, ...leave.off].includes(agent))
        continue;
      const isListed = siteInGroup(configured, agent) !== null;
      queries.set(agent, [...(queries.get(agent) ?? []), { group, role, isListed }]);
    }
  }
  return queries;
}

async function previewAgent(
  { askToLeave }: Backend,
  agent: string,
  query: LeaveQuery,
  signal: AbortSignal,
): Promise<AgentLeavePreview> {
  const answer = (await askToLeave?.(agent, query, { timeoutMs: ANSWER_MS, signal })) ?? "silent";
  if (typeof answer !== "string") return { agent, isSilent: false, plans: answer.plans };
  const obstacles = answer === "silent" ? [] : [TOO_SLOW];
  const plans = query.departures.map(
    ({ group, role }): HostLeavePlan => ({ group, role, steps: [], settings: [], warnings: [], obstacles }),
  );
  return { agent, isSilent: answer === "silent", plans };
}
