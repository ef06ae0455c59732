/**
 * Each group keeps its own latest moves, so that no other group can push them out, and recording one costs the same
 * however many groups there are. Nothing is kept before log version 3: an older release would reach a different state.
 */

import { findGroup } from "../model/config.js";
import { keepsMoves, MOVES_MAX, readMove, writeMove } from "../model/move.js";
import { primaryChecks } from "../model/primary-checks.js";
import type { GroupState, State } from "../model/state.js";

/** The group with its plan added to its moves, if the plan has ended. `wallMs`: now. */
export function withMove(state: State, group: GroupState, wallMs: number): GroupState {
  const { plan, moves = [] } = group;
  if (!keepsMoves(state) || plan === null || plan.status === "running" || plan.endedAtMs === null)
    return group;
  // A restore cancels the pending rollback of an ended plan, which changes the result of the same move.
  const last = readMove(moves.at(-1) ?? "");
  const known = last?.epoch === plan.epoch ? last : null;
  const endedWallMs = known?.endedWallMs ?? wallMs;
  const config = state.config === null ? undefined : findGroup(state.config, group.id);
  const move = writeMove({
    ...plan,
    coldStart: config !== undefined && primaryChecks(config, plan.to).length > 0,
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
