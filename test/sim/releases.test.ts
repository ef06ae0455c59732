/** Clusters that get another release, one witness after the other, while everything else goes wrong. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SMALL_CLUSTER } from "../../sim/document.js";
import type { Plan } from "../../sim/fault-plan.js";
import type { Fault, ReleaseMove } from "../../sim/faults/faults.js";
import { drawPlan } from "../../sim/random-plan.js";
import { runSimulation } from "../../sim/run.js";
import { LOG_VERSION, PREVIOUS_RELEASE, THIS_RELEASE } from "../../src/core/model/log/log-version.js";
import { TEST_SEED } from "../support/rotation.js";
import { scaled } from "../support/scale.js";

const [OLD, NEW] = [PREVIOUS_RELEASE.logVersion, LOG_VERSION].map((version) =>
  [version, version, version].join(),
);

/** How many witnesses are not upgraded at the end, and which version each log has. */
function play(moves: readonly ReleaseMove[], more: readonly Fault[] = []): readonly [number, string] {
  const plan: Plan = {
    format: 1,
    seed: 1,
    cluster: SMALL_CLUSTER,
    loss: 0,
    delayMs: [5, 15],
    diskMs: [0, 5],
    stormMs: 15_000,
    faults: [...more, { atMs: 2000, kind: "release", everyMs: 1000, moves }],
    ending: { kind: "none" },
  };
  let seen = (): readonly [number, string] => [0, ""];
  const { violation } = runSimulation(
    { plan },
    {
      attach: ({ processes }) => {
        seen = () => [
          processes.filter(({ release }) => release !== THIS_RELEASE).length,
          processes.map(({ witness }) => witness?.state.logVersion ?? 0).join(),
        ];
      },
    },
  );
  assert.equal(violation, null, violation?.what);
  return seen();
}

test("clusters of two releases keep every promise under all faults", () => {
  for (let seed = TEST_SEED, left = scaled(8); left > 0; seed++) {
    const plan = drawPlan(seed);
    if (!plan.faults.some(({ kind }) => kind === "release")) continue;
    left--;
    const { violation } = runSimulation({ plan });
    assert.equal(violation, null, `seed ${seed}: ${violation?.what}`);
  }
});

test("the log gets a new version when the last witness has the new release, and none while one may go back", () => {
  assert.deepEqual(play(["on"]), [0, NEW]);
  assert.deepEqual(play(["on", "on", "back", "wait", "wait", "wait", "wait"])[1], OLD);
});

test("a witness that is down while the others are upgraded comes back with its release and goes on", () => {
  const crash: Fault = { atMs: 1500, forMs: 10_000, kind: "crash", witness: "w-c" };
  const rest = Array.from({ length: 20 }, () => "wait" as const);
  assert.deepEqual(play(["on", "on", ...rest], [crash]), [1, OLD]);
});
