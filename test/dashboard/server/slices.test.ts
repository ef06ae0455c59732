/** The dashboard's work in the main thread yields to the event loop. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Histogram } from "../../../src/core/base/histogram.js";
import { dashboardSlices } from "../../../src/dashboard/server/slices.js";
import { DASHBOARD_RARE_TURN_MS } from "../../../src/io/limits/dashboard.js";

test("the event loop gets a turn whenever a slice has used up its time, however many tasks wait", async () => {
  const slices = dashboardSlices({ elapsed: new Histogram([1]), cpu: new Histogram([1]) });
  const events: string[] = [];
  function* work(): Generator<void, void, void> {
    for (let piece = 0; piece < 2; piece++) {
      events.push("piece");
      setImmediate(() => events.push("turn"));
      const fromMs = performance.now();
      while (performance.now() - fromMs <= DASHBOARD_RARE_TURN_MS);
      yield;
    }
  }
  await Promise.all([slices.run(work()), slices.run(work())]);
  assert.deepEqual(events, ["piece", "turn", "piece", "turn", "piece", "turn", "piece", "turn"]);
});
