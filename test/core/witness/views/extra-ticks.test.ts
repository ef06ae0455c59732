/** The limit on ticks between the regular ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Effect } from "../../../../src/core/witness/contract.js";
import { ExtraTicks } from "../../../../src/core/witness/views/extra-ticks.js";

test("targets that fail together share a tick, and thousands get only a few each second", () => {
  const effects: Effect[] = [];
  const context = { monoMs: 0, emit: (effect: Effect) => void effects.push(effect) };
  const ticks = new ExtraTicks(context);
  ticks.request(0);
  ticks.request(0);
  assert.deepEqual(effects, [{ kind: "wake", atMonoMs: 1 }]);
  for (; context.monoMs < 3000; context.monoMs++) ticks.request(context.monoMs + 300);
  assert.equal(effects.length, 36);
});
