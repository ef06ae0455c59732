/**
 * Lets the leader put consecutive commands of a plan into one log entry, where nothing has to happen between them. A
 * failover then commits twice before the new site may serve: up to the fence's `begin`, and from its `finish` on.
 *
 * The predicted state only chooses the next command, which keeps its compare-and-set. Nothing is run, sent to an agent,
 * or considered fenced before it is committed.
 */
import { logIndex } from "../../base/ids.js";
import { currentStep, runningPlan } from "../../model/group.js";
import { type Command, groupOfCommand } from "../../model/log/command.js";
import type { GroupState } from "../../model/state.js";
import { isPlanned } from "../../model/together.js";
import { apply } from "../../state-machine/apply.js";
import { ANY_REQUEST } from "../replica/proposals.js";
import type { WitnessContext } from "../witness-context.js";

/** The group's state after the command, if its plan can continue without waiting for the commit; otherwise null. */
export function lookAhead(
  context: Pick<WitnessContext, "state" | "moment" | "self" | "isProposed">,
  group: GroupState,
  command: Command,
): GroupState | null {
  if (groupOfCommand(command) !== group.id) return null;
  // A pending abort, or a switchover with the same epoch, would make the prediction wrong without failing the commands.
  if (context.isProposed(ANY_REQUEST)) return null;
  const { state, moment, self } = context;
  const applied = apply(
    { ...state, groups: { [group.id]: group }, history: [] },
    { index: logIndex(state.appliedIndex + 1), term: state.appliedTerm },
    { atMs: moment.nowMs, wallMs: 0, leader: self, request: null, command },
  );
  const after = applied.state.groups[group.id];
  return applied.accepted && after !== undefined && canContinue(after) ? after : null;
}

function canContinue(group: GroupState): boolean {
  const plan = runningPlan(group);
  if (plan === null || plan.aborted !== null) return false;
  const record = currentStep(plan);
  if (record === null || record.status === "pending") return true;
  // Only a planned move's precheck does more than read the verdicts.
  return record.status === "begun" && record.step === "precheck" && !isPlanned(plan);
}
