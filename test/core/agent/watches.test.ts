/** When a process that is absent makes an agent report trouble. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Watches } from "../../../src/core/agent/watches.js";

function troubleAt(watches: Watches, monoMs: number, isServing = false): string | null {
  watches.evaluate(monoMs, isServing);
  return watches.trouble;
}

test("an absence counts when it has lasted for `confirm`, also if its words change, and two do not add up", () => {
  const watches = new Watches([{ confirmMs: 500, isOnlyAtPrimary: false }]);
  watches.onWatched(0, "it has ended", 0);
  watches.onWatched(0, null, 400);
  watches.onWatched(0, "it has ended", 1000);
  watches.onWatched(0, "it is failed", 1200);
  assert.deepEqual([troubleAt(watches, 1499), troubleAt(watches, 1500)], [null, "it is failed"]);
  watches.onWatched(0, null, 1600);
  assert.deepEqual(
    [watches.evaluate(1600, false), watches.trouble, watches.evaluate(1700, false)],
    [true, null, false],
  );
});

test("what runs only at the primary is not missed at a standby, nor in the first seconds of serving", () => {
  const watches = new Watches([{ confirmMs: 0, isOnlyAtPrimary: true }]);
  watches.onWatched(0, "it is inactive", 0);
  assert.equal(troubleAt(watches, 60_000), null);
  const serving = [61_000, 63_999, 64_000].map((monoMs) => troubleAt(watches, monoMs, true));
  assert.deepEqual(serving, [null, null, "it is inactive"]);
  assert.equal(troubleAt(watches, 64_100), null);
});

test("a new primary has all of `confirm` to start it", () => {
  const watches = new Watches([{ confirmMs: 60_000, isOnlyAtPrimary: true }]);
  watches.onWatched(0, "it is activating", 0);
  const serving = [100_000, 159_999, 160_000].map((monoMs) => troubleAt(watches, monoMs, true));
  assert.deepEqual(serving, [null, null, "it is activating"]);
});
