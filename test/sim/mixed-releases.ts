/** Random runs in which a cluster begins with the first release and is upgraded under faults. */
import assert from "node:assert/strict";
import { drawPlan } from "../../sim/random-plan.js";
import { runSimulation } from "../../sim/run.js";
import { TEST_SEED } from "../support/rotation.js";
import { scaled } from "../support/scale.js";

export function playDrawn(): void {
  let left = scaled(8);
  for (let seed = TEST_SEED; left > 0; seed++) {
    const plan = drawPlan(seed);
    if (plan.firstRelease !== true) continue;
    left--;
    const { violation } = runSimulation({ plan });
    assert.equal(violation, null, `seed ${seed}: ${violation?.what}`);
  }
}
