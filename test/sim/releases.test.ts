/** Clusters that get another release, one witness after the other, while everything else goes wrong. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SMALL_CLUSTER } from "../../sim/document.js";
import type { Plan } from "../../sim/fault-plan.js";
import type { Fault, ReleaseMove } from "../../sim/faults/faults.js";
import { isFirstRelease } from "../../sim/releases.js";
import { runSimulation } from "../../sim/run.js";
import { LOG_VERSION } from "../../src/core/model/log/log-version.js";
import { playDrawn } from "./mixed-releases.js";

/** How many witnesses run the first release at the end, and which version each log has. */
function play(moves: readonly ReleaseMove[], more: readonly Fault[] = []): readonly [number, string] {
  const plan: Plan = {
    format: 1,
    seed: 1,
    cluster: SMALL_CLUSTER,
    firstRelease: true,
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
          processes.filter(({ release }) => isFirstRelease(release)).length,
          processes.map(({ witness }) => witness?.state.logVersion ?? 0).join(),
        ];
      },
    },
  );
  assert.equal(violation, null, violation?.what);
  return seen();
}

test("clusters of two releases keep every promise under all faults", playDrawn);

test("the log gets a new version when the last witness has the new release, and none while one may go back", () => {
  assert.deepEqual(play(["on"]), [0, [LOG_VERSION, LOG_VERSION, LOG_VERSION].join()]);
  assert.deepEqual(play(["on", "on", "back", "wait", "wait", "wait", "wait"])[1], "0,0,0");
});

test("a witness that is down while the others are upgraded comes back with the first release and goes on", () => {
  const crash: Fault = { atMs: 1500, forMs: 10_000, kind: "crash", witness: "w-c" };
  const rest = Array.from({ length: 20 }, () => "wait" as const);
  assert.deepEqual(play(["on", "on", ...rest], [crash]), [1, "0,0,0"]);
});
