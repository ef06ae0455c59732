/** Plays chosen readiness rounds under the checkers of the simulator. */

import assert from "node:assert/strict";
import { type ClusterShape, SMALL_CLUSTER } from "../../sim/document.js";
import type { ReadinessRound } from "../../sim/fault-plan.js";
import type { Fault } from "../../sim/faults/faults.js";
import { runSimulation } from "../../sim/run.js";
import { isNote } from "../../src/core/model/record.js";

export const unable = (agent: string): Fault => ({ atMs: 0, kind: "host_unable", agent });
/** Plays the rounds, which begin with site a as the primary; returns the obstacles and the failovers in the history. */
export function played(
  shape: Partial<ClusterShape>,
  rounds: readonly (readonly Fault[])[],
  fails: ReadinessRound["fails"] = "site",
): string[] {
  const told: string[] = [];
  const { violation } = runSimulation(
    {
      plan: {
        format: 1,
        seed: 1,
        cluster: { ...SMALL_CLUSTER, tickMs: 50, ...shape },
        loss: 0,
        delayMs: [1, 2],
        diskMs: [0, 5],
        stormMs: 1000,
        faults: [],
        ending: { kind: "readiness", rounds: rounds.map((faults) => ({ faults, fails })) },
      },
    },
    {
      attach: (world) => {
        let index = 0;
        world.watch({
          onEffect: (_, effect) => {
            if (
              effect.kind !== "publish" ||
              effect.event.kind !== "audit" ||
              effect.event.record.index <= index
            )
              return;
            const { record } = effect.event;
            const found = /is not ready for a failover: .* \[(\w+)\]$|^failover of shop .*?(to \w)\b/.exec(
              record.message,
            );
            if (found === null || (!isNote(record) && record.kind !== "decision")) return;
            index = record.index;
            told.push(found[1] ?? found[2] ?? "");
          },
        });
      },
    },
  );
  assert.equal(violation, null);
  return told;
}
