/** The output of `pointsman history GROUP --moves`: each move's time, kind, reason and steps. */

import { describeLoss } from "../../core/model/data-text.js";
import { reworded } from "../../core/model/legacy-text.js";
import type { Move, MoveStep } from "../../core/model/move.js";
import { instant, span } from "../../text/format.js";
import { columns, indent } from "../../text/table.js";
import { type Paint, printable } from "../../text/terminal.js";

/** The lines of the moves, oldest first. */
export function renderMoves(moves: readonly Move[], paint: Paint): string[] {
  return printable(moves).flatMap((move, at) => {
    const { kind, from, to, epoch, by, reason, endReason, steps } = move;
    const what = reworded(`${kind} ${from ?? "(none)"} → ${to}, epoch ${epoch}, by ${by}`);
    return [
      ...(at === 0 ? [] : [""]),
      `${paint.dim(instant(move.startedWallMs))}  ${what}: ${formatResult(move, paint)}`,
      `  because ${reason}`,
      ...(move.loss === undefined ? [] : [`  ${describeLoss(move.loss)}`]),
      ...(endReason === null ? [] : [paint.red(`  ${endReason}`)]),
      ...indent(columns(steps.map((step) => stepCells(step, move.startedAtMs))), 2),
    ];
  });
}

function formatResult({ status, startedAtMs, endedAtMs }: Move, paint: Paint): string {
  const took = span(endedAtMs - startedAtMs);
  if (status === "done") return `${paint.green("done")} in ${took}`;
  return `${paint.red(status === "rolled_back" ? "rolled back" : status)} after ${took}`;
}

function stepCells(record: MoveStep, startedAtMs: number): string[] {
  const { step, status, attempt, begunAtMs, finishedAtMs, code } = record;
  if (begunAtMs === null) return [step, "not begun"];
  const outcome = `${status === "begun" ? "no outcome" : status}${code === null ? "" : ` [${code}]`}`;
  const begun = `${attempt > 1 ? `attempt ${attempt} ` : ""}began after ${span(begunAtMs - startedAtMs)}`;
  return [step, outcome, finishedAtMs === null ? begun : `${begun}, took ${span(finishedAtMs - begunAtMs)}`];
}
