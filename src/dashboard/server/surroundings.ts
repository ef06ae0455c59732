/** What a group's problems depend on, from the witness's own state. */
import type { AgentFailsafe } from "../../core/model/agents/failsafe-status.js";
import type { State } from "../../core/model/state.js";
import type { Surroundings } from "../../text/problems/problem.js";

/** `heard`: what the group's agents tell this witness. */
export function surroundingsIn(
  { witnesses, members }: State,
  nowMs: number,
  heard: readonly AgentFailsafe[] = [],
): Surroundings {
  return { nowMs, witnesses: Object.values(witnesses), members, agentsOf: () => heard };
}
