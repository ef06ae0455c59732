/** Answers a witness that asks what leaving would do on this host. */
import type { AgentReport } from "../core/model/agents/agent.js";
import { type HostLeavePlan, whyAgentStays } from "../core/model/agents/leave.js";
import type { LeaveAnswer, LeaveQuery } from "../protocol/transport/wire/agent-stream.js";
import type { Departures } from "./leave/departures.js";

/** `report`: the agent's last one. */
export async function answerLeave(
  departures: Pick<Departures, "describe">,
  report: AgentReport,
  query: LeaveQuery,
): Promise<LeaveAnswer> {
  const together = query.departures.map(({ group, role }) => ({ group, role }));
  const plans: HostLeavePlan[] = [];
  // One at a time: each starts a process, on a host that must go on renewing its leases.
  for (const { group, role, isListed } of query.departures) {
    const plan = await departures.describe(group, together);
    const why = whyAgentStays(report, { group, role }, isListed);
    plans.push({ group, role, ...plan, obstacles: [...(why === null ? [] : [why]), ...plan.obstacles] });
  }
  return { plans };
}
