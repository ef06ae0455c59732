/** Writes to the log that an agent has finished its part of a leave (model/leave.ts). Only the leader does. */
import type { AgentReport } from "../../model/agent.js";
import { anyGroup, roleIn } from "../../model/leave.js";
import type { WitnessContext } from "../witness-context.js";

export function proposeDepartures(
  context: Pick<WitnessContext, "state" | "isReady" | "propose" | "isProposed">,
  { agent, left = [] }: AgentReport,
): void {
  for (const { group, role, isDone } of context.isReady ? left : []) {
    const leave = anyGroup(context.state, group)?.leave;
    if (!isDone || leave === undefined || leave.done.includes(agent)) continue;
    const expected = roleIn(leave, agent);
    const key = `left ${group} ${agent}`;
    // A host that left earlier, in whatever role, has nothing to do for a group that only observed since.
    if ((expected === role || expected === "observed") && !context.isProposed(key))
      context.propose(key, { kind: "left", group, agent });
  }
}
