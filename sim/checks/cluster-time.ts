/**
 * Cluster time does not depend on wall clocks: it only grows, and never faster than the fastest monotonic clock among
 * the witnesses.
 */
import { Violation } from "../violation.js";
import type { World } from "../world.js";

/** Allows for rounding, and for a clock that was changed since its last tick. Unit: ms. */
const SLACK_MS = 200;

export function watchClusterTime(world: World): void {
  /** The most that any clock could have advanced by `atMs`. */
  let most = { atMs: 0, clusterMs: 0 };
  /** The first timestamped entry sets the start of cluster time: the uptime of the first leader. */
  let firstMs: number | null = null;
  let seen = { index: 0, clusterMs: 0 };
  world.watch({
    onStep: ({ id, witness }) => {
      const { nowMs } = world.agenda;
      if (nowMs > most.atMs) {
        let rate = 0;
        for (const { clock } of world.processes) rate = Math.max(rate, clock.rate);
        most = { atMs: nowMs, clusterMs: most.clusterMs + (nowMs - most.atMs) * rate };
      }
      const index = witness?.state.appliedIndex ?? 0;
      const clusterMs = witness?.state.clusterTimeMs ?? 0;
      if (index <= seen.index || clusterMs === 0) return;
      firstMs ??= clusterMs;
      if (clusterMs < seen.clusterMs || clusterMs > firstMs + most.clusterMs + SLACK_MS)
        throw new Violation(
          "S5 ClusterTime",
          `cluster time goes from ${seen.clusterMs} to ${clusterMs} at ${id}; it began at ${firstMs}, at most ${Math.round(most.clusterMs)} ms ago`,
        );
      seen = { index, clusterMs };
    },
  });
}
