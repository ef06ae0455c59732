/** Replays the stored plans of bugs that the simulator has found. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { parsePlan } from "../../sim/fault-plan.js";
import { runSimulation } from "../../sim/run.js";

test("no bug that the simulator once found is back", () => {
  const directory = new URL("../../../sim/regressions/", import.meta.url);
  for (const name of readdirSync(directory)) {
    const { violation } = runSimulation({ plan: parsePlan(readFileSync(new URL(name, directory), "utf8")) });
    assert.equal(violation, null, `${name}: ${violation?.what}`);
  }
});
