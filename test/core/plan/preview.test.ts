/** What a switchover would do, from the document and from what the log remembers of earlier ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { previewSteps } from "../../../src/core/plan/plan.js";
import { A, B, config, DONE, group, withPrimary } from "../model/fixture.js";
import { SmallWorld } from "./small-world.js";

test("each step is there with its longest time and, once it ran, its usual one", () => {
  const never = { deadlineMs: null, retry: null, onFailure: "retry" } as const;
  const shop = group({ steps: { route: never } });
  const world = new SmallWorld(withPrimary(config([shop])));
  const ask = () => previewSteps(shop, world.log.group, B, world.log.state.history);
  const before = ask();
  assert.equal(before.from, A);
  assert.deepEqual(
    before.steps.map(({ step, usualMs }) => `${step} ${usualMs}`),
    ["precheck 1", "drain null", "fence null", "promote 1", "route 1", "verify null", "announce null"],
    "the first primary had no more",
  );
  const fence = before.steps.find(({ step }) => step === "fence");
  // Three attempts of six seconds, with pauses of 100 and 200 ms.
  assert.deepEqual([fence?.deadlineMs, fence?.longestMs], [6_000, 18_300]);
  assert.equal(
    before.steps.find(({ step }) => step === "route")?.longestMs,
    null,
    "it is tried until it succeeds",
  );
  world.switchover(B);
  world.end(() => DONE);
  const after = previewSteps(shop, world.log.group, A, world.log.state.history);
  assert.ok(after.steps.every(({ usualMs }) => usualMs === 1));
  assert.match(
    after.steps.find(({ step }) => step === "fence")?.what ?? "",
    /^keep b from serving: run \/bin\/true$/,
  );
});
