/** Writes to the log how an agent's part of a leave has ended (model/agents/leave.ts). Only the leader does. */
import type { AgentReport } from "../../model/agents/agent.js";
import { anyGroup, type DepartureReport, type Leave, remarkOf, roleIn } from "../../model/agents/leave.js";
import type { WitnessContext } from "../witness-context.js";

/** An obstacle's text may change with every attempt, which must not flood the history. Unit: ms. */
const OBSTACLE_EVERY_MS = 60_000;

type Context = Pick<WitnessContext, "state" | "isReady" | "propose" | "isProposed" | "monoMs">;

export class LeaveRecords {
  readonly #context: Context;
  /** By key: when a remark was last proposed. */
  readonly #remarkedAtMonoMs = new Map<string, number>();

  constructor(context: Context) {
    this.#context = context;
  }

  onReport(report: AgentReport): void {
    const context = this.#context;
    const { agent, left = [] } = report;
    for (const departure of context.isReady ? left : []) {
      const { group, role, isDone } = departure;
      const leave = anyGroup(context.state, group)?.leave;
      if (leave === undefined || leave.done.includes(agent)) continue;
      const expected = roleIn(leave, agent);
      // A host that left earlier, in whatever role, has nothing to do for a group that only observed since.
      if (expected !== role && expected !== "observed") continue;
      // The remark goes first, so that whoever waits for the departure finds it.
      this.#proposeRemark(report, departure, leave);
      const key = `left ${group} ${agent}`;
      if (!isDone || context.isProposed(key)) continue;
      context.propose(key, { kind: "left", group, agent });
    }
  }

  #proposeRemark(
    { agent, groups }: AgentReport,
    { group, isDone, remark }: DepartureReport,
    leave: Leave,
  ): void {
    const context = this.#context;
    const key = `leave_remark ${group} ${agent} ${isDone}`;
    let text = remark ?? null;
    if (!isDone) {
      const trouble = groups.find((one) => one.group === group)?.trouble ?? null;
      const isDue = context.monoMs >= (this.#remarkedAtMonoMs.get(key) ?? -Infinity) + OBSTACLE_EVERY_MS;
      // The command and the status show the obstacles of the agents that the leave waits for.
      if (trouble === null || !isDue || !leave.off.includes(agent)) return;
      text = `it cannot leave yet, so its gate stays shut, and it keeps trying: ${trouble}`;
    }
    if (text === remarkOf(leave, agent) || context.isProposed(key)) return;
    if (context.propose(key, { kind: "leave_remark", group, agent, text }))
      this.#remarkedAtMonoMs.set(key, context.monoMs);
  }
}
