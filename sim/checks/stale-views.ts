/**
 * The opinions of a dead witness soon stop counting (S5): under a stable leader, the replicated state marks it as
 * stale.
 */
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

/** Far more than any configuration's `viewTimeout`, with slow disks and clocks. Unit: ms. */
const SOON_MS = 15_000;

export function watchStaleViews(world: World): void {
  const goneSinceMs = new Map<Process, number>();
  const leadsSinceMs = new Map<Process, number>();
  world.watch({
    onStart: (process) => void goneSinceMs.delete(process),
    onCrash: (process) => void goneSinceMs.set(process, world.agenda.nowMs),
    onInput: (process, input) => {
      if (input.kind !== "tick") return;
      const { nowMs } = world.agenda;
      const leads = process.witness?.leaderContactAgeMs(Number.MAX_SAFE_INTEGER) === 0;
      if (!leads) return void leadsSinceMs.delete(process);
      const sinceMs = leadsSinceMs.get(process) ?? nowMs;
      leadsSinceMs.set(process, sinceMs);
      if (nowMs - sinceMs < SOON_MS) return;
      for (const [gone, atMs] of goneSinceMs) {
        const record = process.witness?.state.witnesses[gone.id];
        if (nowMs - atMs < SOON_MS || record === undefined || record.stale) continue;
        throw new Violation(
          "S5 TheSilentAreUnknown",
          `${gone.id} has been down for ${nowMs - atMs} ms, but the leader ${process.id} still counts its observations`,
        );
      }
    },
  });
}
