/** Time limits that hold whatever the work and the garbage collector do. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { abortAfter, withDeadline } from "../../src/io/deadline.js";
import { until } from "../support/until.js";

test("work that settles in time gives its result or error, and leaves no timer", async () => {
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
  const before = timers();
  assert.equal(await withDeadline(Promise.resolve(1), 60_000, "late"), 1);
  await assert.rejects(withDeadline(Promise.reject(new Error("broken")), 60_000, "late"), /broken/);
  assert.equal(timers(), before);
});

test("work that hangs is late at the deadline, and may still fail without harm", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  let fail = (_: Error) => {};
  const work = new Promise((_, reject) => {
    fail = reject;
  });
  const result = withDeadline(work, 1000, "late");
  t.mock.timers.tick(999);
  assert.equal(await Promise.race([result, new Promise((resolve) => setImmediate(resolve, "open"))]), "open");
  t.mock.timers.tick(1);
  assert.equal(await result, "late");
  fail(new Error("too late"));
});

test("a time limit that only AbortSignal.any refers to fires after a garbage collection", async () => {
  setFlagsFromString("--expose-gc");
  const collect: () => void = runInNewContext("gc");
  const signal = AbortSignal.any([abortAfter(200), new AbortController().signal]);
  // A weak reference holds its target until the end of the turn.
  await nextTurn();
  collect();
  await until("the signal fires", () => signal.aborted);
  assert.equal(signal.reason.name, "TimeoutError");
});
