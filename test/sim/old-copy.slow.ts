/**
 * A whole data directory restored from an older copy, which nothing in it reveals (docs/internals/decisions.md, "The
 * disk"). The others protect what was decided, as long as the old copy is not needed for a majority.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SMALL_CLUSTER } from "../../sim/document.js";
import type { Plan } from "../../sim/fault-plan.js";
import type { Fault } from "../../sim/faults/faults.js";
import { runSimulation } from "../../sim/run.js";
import { seeds } from "./seeds.js";

function planOf(seed: number, faults: readonly Fault[]): Plan {
  return {
    format: 1,
    seed,
    cluster: { ...SMALL_CLUSTER, smallLogs: seed % 2 === 0 },
    loss: 0,
    delayMs: [5, 15],
    diskMs: [0, 5],
    stormMs: 12_000,
    faults,
    ending: { kind: "none" },
  };
}

const ask = (atMs: number, wish: "hold" | "resume"): Fault => ({
  atMs,
  kind: "ask",
  wish,
  group: "shop",
  at: "w-b",
  patient: true,
});

test("an old copy that is put back beside two sound witnesses loses nothing, and is brought up to date", () => {
  for (const seed of seeds(12, 0)) {
    const questions = Array.from({ length: 8 }, (_, i) =>
      ask(4000 + 700 * i, i % 2 === 0 ? "hold" : "resume"),
    );
    const faults: Fault[] = [
      { atMs: 3000, forMs: 3000 + 400 * seed, kind: "disk_old", witness: "w-c" },
      ...questions,
    ];
    let logs: (number | undefined)[] = [];
    const { violation } = runSimulation(
      { plan: planOf(seed, faults) },
      {
        attach: (world) =>
          world.watch({
            onStep: () => {
              logs = world.processes.map(({ witness }) => witness?.state.appliedIndex);
            },
          }),
      },
    );
    assert.equal(violation, null, violation?.what);
    assert.equal(new Set(logs).size, 1, `seed ${seed}: ${logs}`);
  }
});

test("an old copy that is needed for a majority forgets what was decided, and the simulator sees it", () => {
  const { violation } = runSimulation({
    plan: planOf(1, [
      { atMs: 3000, forMs: 4000, kind: "isolate", place: "w-a" },
      { atMs: 3100, forMs: 3800, kind: "disk_old", witness: "w-c" },
      ask(5000, "hold"),
      { atMs: 6800, kind: "crash", witness: "w-b" },
    ]),
  });
  assert.equal(violation?.checker, "I6 LeaderCompleteness");
});
