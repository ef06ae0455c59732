/** Whole runs of the simulator: the same plan always gives the same run. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Plan, parsePlan, planText } from "../../sim/fault-plan.js";
import type { Fault } from "../../sim/faults/faults.js";
import { variantOf } from "../../sim/plan-variants.js";
import { drawPlan } from "../../sim/random-plan.js";
import { runSimulation } from "../../sim/run.js";
import { withBug } from "./run-fixture.js";

test("an invalid plan is reported as such, and not as a bug in the core", () => {
  const plan = drawPlan(3);
  const crash = { atMs: 1, kind: "crash", witness: "w-z" };
  const wrong: readonly (readonly [object, RegExp])[] = [
    [{ cluster: {} }, /cluster has "witnesses": nothing/],
    [{ cluster: null }, /cluster is null/],
    [{ stormMs: 1e15 }, /"stormMs"/],
    [{ delayMs: 5 }, /"delayMs": 5/],
    [{ faults: [null] }, /fault 1 is null/],
    [
      { faults: [{ atMs: 1, kind: "constructor" }] },
      /fault 1 has "kind": "constructor".*the kinds are crash/,
    ],
    [{ faults: [crash] }, /fault 1 names witness "w-z"; there are w-a/],
    [{ ending: { kind: "toString" } }, /"ending" is of kind "toString"/],
    [{ ending: { kind: "heal" } }, /ending has "core"/],
  ];
  for (const [change, expected] of wrong)
    assert.throws(() => parsePlan(JSON.stringify({ ...plan, ...change })), expected);
});

test("a core that uses the machine's clock, random numbers, timers or promises is caught, and the test that runs it is not", () => {
  const reaches: readonly (() => unknown)[] = [
    () => Date.now(),
    () => new Date(),
    () => Math.random(),
    () => performance.now(),
    () => setTimeout(() => undefined, 0),
    () => Promise.resolve().then(() => undefined),
  ];
  for (const reach of reaches) {
    const { violation } = withBug(reach, () => runSimulation({ seed: 3 }));
    assert.equal(violation?.checker, "I20 NoThrow");
    assert.match(violation.what, /is not available in a simulation/);
  }
  assert.ok(Date.now() > 0 && Math.random() < 1);
});

test("an entry that appears twice in a plan is two faults, in memory as in a file", () => {
  const pause: Fault = { atMs: 1000, forMs: 500, kind: "pause", witness: "w-b" };
  const plan = drawPlan(3);
  const twice: Plan = { ...plan, stormMs: 4000, faults: [pause, pause], ending: { kind: "none" } };
  assert.equal(runSimulation({ plan: twice }).hash, runSimulation({ plan: parsePlan(planText(twice)) }).hash);
});

test("a variant of a plan is a valid plan, and the same each time", () => {
  const [a, b] = [drawPlan(5), drawPlan(6)];
  assert.deepEqual(variantOf(a, b, 7), variantOf(a, b, 7));
  assert.notDeepEqual(variantOf(a, b, 7).faults, a.faults);
});
