/**
 * The history of moves is kept (S7): from log version 3 on, every witness lists each finished plan, as it ended, among
 * its group's moves until twenty later ones have finished. Before that version no group has any moves (S9).
 */
import { MOVES_MAX, type Move, movesOf } from "../../src/core/model/move.js";
import type { GroupState, Plan, State } from "../../src/core/model/state.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

const NAME = "S7 MovesAreKept";

export function watchMoves(world: World): void {
  const seen = new Map<Process, State>();
  world.watch({
    onState: (process) => {
      const state = process.witness?.state;
      if (state === undefined) return;
      const before = seen.get(process);
      seen.set(process, state);
      // After a restart a witness may begin at an earlier index.
      if (before === undefined || before.appliedIndex > state.appliedIndex || before.groups === state.groups)
        return;
      for (const group of Object.values(state.groups)) {
        const earlier = before.groups[group.id];
        if (earlier === undefined || earlier === group) continue;
        const error = lostMove(earlier, group) ?? missingMove(earlier, group);
        if (error !== null) throw new Violation(NAME, `at ${process.id}, ${group.id} ${error}`);
      }
    },
  });
}

/** Only a full list drops a move, and only its oldest ones. */
function lostMove(earlier: GroupState, group: GroupState): string | null {
  if (earlier.moves === group.moves) return null;
  const last = movesOf(earlier).at(-1)?.epoch ?? 0;
  const epochs = movesOf(group).map(({ epoch }) => epoch);
  const due = [...movesOf(earlier).map(({ epoch }) => epoch), ...epochs.filter((epoch) => epoch > last)];
  const [has, should] = [epochs.join(), due.slice(-MOVES_MAX).join()];
  return has === should ? null : `keeps the moves of epochs [${has}], not [${should}]`;
}

/** A plan that has ended since is the last move. */
function missingMove(earlier: GroupState, group: GroupState): string | null {
  const { plan } = group;
  if (plan === null || plan.status === "running") return null;
  if (earlier.plan?.epoch === plan.epoch && earlier.plan.status !== "running") return null;
  const last = movesOf(group).at(-1);
  const [has, should] = [last === undefined ? "nothing" : factsOf(last), factsOf(plan)];
  return has === should ? null : `keeps ${has} of ${should}`;
}

function factsOf({ epoch, kind, from, to, status, startedAtMs, endedAtMs, steps }: Move | Plan): string {
  const ms = (atMs: number | null): number | null => (atMs === null ? null : Math.round(atMs));
  const ran = steps.map((one) => [
    one.step,
    one.status,
    one.attempt,
    ms(one.begunAtMs),
    ms(one.finishedAtMs),
  ]);
  return JSON.stringify([epoch, kind, from, to, status, ms(startedAtMs), ms(endedAtMs), ran]);
}
