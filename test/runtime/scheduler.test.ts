/** Whether a process is short of CPU, from the time that it waits for a processor. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { threadTimes, watchCpu } from "../../src/runtime/scheduler.js";

test("waiting for a processor is a shortage for a while, and being stopped is none", () => {
  let waitMs = 90_000;
  const isShort = watchCpu(() => ({ runMs: 0, waitMs }));
  const after = (monoMs: number, waitedMs: number) => {
    waitMs += waitedMs;
    return isShort(monoMs);
  };
  assert.deepEqual(
    [after(0, 0), after(1000, 100), after(9000, 0), after(13_000, 3500), after(15_000, 0), after(19_000, 0)],
    [false, false, false, true, true, false],
  );
});

test("the kernel's figures are read, and their absence is no shortage", () => {
  const times = threadTimes();
  assert.ok(times === null || (times.runMs > 0 && times.waitMs >= 0));
  const isShort = watchCpu(() => null);
  assert.deepEqual([isShort(0), isShort(5000)], [false, false]);
});
