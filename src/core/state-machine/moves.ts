/**
 * Each group keeps its own last moves, so that no other group can push them out, and keeping one costs the same however
 * many groups there are. Before log version 3 nothing is kept: an older release would come to another state.
 */
import { keepsMoves, MOVES_MAX, readMove, writeMove } from "../model/move.js";
import type { GroupState, State } from "../model/state.js";

/** The group with its plan among its moves, if that has ended. `wallMs`: now. */
export function withMove(state: State, group: GroupState, wallMs: number): GroupState {
  const { plan, moves = [] } = group;
  if (!keepsMoves(state) || plan === null || plan.status === "running" || plan.endedAtMs === null)
    return group;
  // A restore calls off the rollback that an ended plan owed: the same move then has another result.
  const last = readMove(moves.at(-1) ?? "");
  const known = last?.epoch === plan.epoch ? last : null;
  const endedWallMs = known?.endedWallMs ?? wallMs;
  const move = writeMove({
    ...plan,
    status: plan.status,
    endReason: plan.status === "done" ? null : plan.endReason,
    endedAtMs: plan.endedAtMs,
    startedWallMs: plan.startedWallMs ?? Math.max(0, endedWallMs - (plan.endedAtMs - plan.startedAtMs)),
    endedWallMs,
    steps: plan.steps.map((step) => ({
      ...step,
      code: step.outcome === null || step.outcome.kind === "done" ? null : step.outcome.code,
    })),
  });
  const earlier = known === null ? moves : moves.slice(0, -1);
  return { ...group, moves: [...earlier, move].slice(-MOVES_MAX) };
}
