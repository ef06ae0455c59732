/** A slice waits for an imminent garbage collection, but not for ever. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Histogram } from "../../../src/core/base/histogram.js";
import { Slices } from "../../../src/dashboard/server/slices.js";

/** Runs one piece of work, which returns the free space that it finds. */
function freeBytesSeenByWork(isCollected: boolean): Promise<number> {
  let free = 1000;
  const slices = new Slices({ elapsed: new Histogram([1]), cpu: new Histogram([1]) }, () => free);
  const seen = slices.call(() => free);
  setImmediate(() => {
    if (isCollected) free = 1_000_000;
  });
  return seen;
}

test("a slice starts after the collection when the space for young objects is nearly full", async () => {
  assert.equal(await freeBytesSeenByWork(true), 1_000_000);
});

test("a slice also waits for a collection that comes many turns later", async () => {
  let checks = 0;
  const free = (): number => (++checks > 20 ? 1_000_000 : 1000);
  const slices = new Slices({ elapsed: new Histogram([1]), cpu: new Histogram([1]) }, free);
  assert.equal(await slices.call(free), 1_000_000);
});

test("a slice starts anyway when no collection comes", async () => {
  assert.equal(await freeBytesSeenByWork(false), 1000);
});

test("a long task begins at the start of a slice, never after other work in the same slice", async () => {
  const events: string[] = [];
  // Asked once before each slice.
  const free = (): number => {
    events.push("slice");
    return 1_000_000;
  };
  const slices = new Slices({ elapsed: new Histogram([1]), cpu: new Histogram([1]) }, free);
  function* work(): Generator<void, void, void> {
    events.push("begin");
    yield;
  }
  const request = (): Promise<void> => {
    events.push("request");
    return slices.run(work());
  };
  await Promise.all([slices.call(request), slices.call(request)]);
  const beforeEachBegin = events.filter((_, at) => events[at + 1] === "begin");
  assert.deepEqual(beforeEachBegin, ["slice", "slice"]);
});
