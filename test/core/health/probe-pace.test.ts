/** When the probes of a large document start. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ProbePace } from "../../../src/core/health/probe-pace.js";
import { Bench, configOf, targetOf } from "./fixture.js";

test("late ticks halve the probes that a tick may start, and punctual ones bring them back", () => {
  const pace = new ProbePace(100);
  pace.configure(Array.from({ length: 1638 }, () => 1024));
  const allowed = [0, 100, 300, 500, 700, 900, 1000, 1100].map((nowMs) => pace.onTick(nowMs));
  assert.deepEqual(allowed, [200, 200, 100, 50, 32, 32, 50, 75]);
});

test("a document that asks for more than a burst gets it, as long as the ticks are punctual", () => {
  const pace = new ProbePace(100);
  pace.configure(Array.from({ length: 4096 }, () => 1024));
  assert.equal(pace.onTick(0), 500);
});

test("targets that were all asked in the first second are spread over their whole interval afterwards", () => {
  const targets = Array.from({ length: 500 }, (_, i) => targetOf(`t${i}`, { intervalMs: 5000 }));
  const bench = new Bench(configOf({ a: targets }));
  bench.run(10_000);
  bench.orders.length = 0;
  const perSecond = Array.from({ length: 5 }, () => {
    bench.run(1000);
    return bench.orders.splice(0).length;
  });
  assert.ok(
    perSecond.every((count) => count > 60 && count < 140),
    `${perSecond}`,
  );
});
