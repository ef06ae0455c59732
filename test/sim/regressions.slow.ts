/** Replays the stored plans of bugs that the simulator has found. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { parsePlan } from "../../sim/fault-plan.js";
import { runSimulation } from "../../sim/run.js";

const DIRECTORY = new URL("../../../sim/regressions/", import.meta.url);

// A test for each plan, so that one failure hides no other.
for (const name of readdirSync(DIRECTORY)) {
  test(`the bug of ${name} is not back`, () => {
    const { violation } = runSimulation({ plan: parsePlan(readFileSync(new URL(name, DIRECTORY), "utf8")) });
    assert.equal(violation, null, violation?.what);
  });
}
