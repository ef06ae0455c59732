/** Trials raise no false alarm, and cost little. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { withTrial } from "../../../src/kinds/checks/trial.js";

test("a finding needs two failures in a row, and stands until a trial passes", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const check = {};
  const passed = { kind: "ok", rttMs: 1, text: "" } as const;
  const isBlindAfter = async (...outcomes: (string | null | Error)[]): Promise<boolean> => {
    const trial = t.mock.fn(async (): Promise<string | null> => {
      const outcome = outcomes.shift() ?? null;
      if (outcome instanceof Error) throw outcome;
      return outcome;
    });
    const runs = outcomes.length;
    nowMs += 30_000;
    for (let probe = 0; probe < 3; probe++) withTrial(passed, check, trial);
    await setImmediate();
    const result = withTrial(passed, check, trial);
    assert.equal(trial.mock.callCount(), runs);
    return "blind" in result;
  };
  assert.equal(await isBlindAfter("slow", null), false);
  assert.equal(await isBlindAfter("slow", "slow"), true);
  assert.equal(await isBlindAfter(new Error("busy")), true);
  assert.equal(await isBlindAfter(null), false);
});
