/** `withDeadline`, on a fake clock. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withDeadline } from "../../src/io/deadline.js";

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
