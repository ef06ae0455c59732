/** When the probes of a large document start. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ProbePace } from "../../../src/core/health/probe-pace.js";
import { Bench, configOf, targetOf } from "./fixture.js";

test("a busy thread starts fewer probes with each tick, but never none, and more again when it has time", () => {
  const pace = new ProbePace();
  pace.configure(100, [5000]);
  const allowed = [0, 0.8, 0.9, 1, 1, 1, 0.5, 0.5].map((busy) => pace.onTick(busy));
  assert.deepEqual(allowed, [75, 75, 57, 43, 32, 32, 37, 42]);
});

test("a document that asks for more than a burst gets it, as long as the thread has time", () => {
  const pace = new ProbePace();
  pace.configure(100, Array(4096).fill(1024));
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

/** A detector that has watched `web` for a while, and is given 500 more targets. */
function afterLargeChange(intervalMs: number): Bench {
  const bench = new Bench(configOf({ a: [targetOf("web")] }));
  bench.run(1000);
  const more = Array.from({ length: 500 }, (_, i) => targetOf(`t${i}`, { intervalMs }));
  bench.detector.reconfigure(configOf({ a: [targetOf("web"), ...more] }), bench.nowMs);
  return bench;
}

function begunEachSecond(bench: Bench, seconds: number): number[] {
  bench.tick(10);
  return Array.from({ length: seconds }, () => {
    bench.run(1000);
    const begun = new Set(bench.orders.map(({ target }) => target)).size - 1;
    return Math.round(begun / 100) * 100;
  });
}

test("targets that a change brings are begun a hundred each second, and all within their interval", () => {
  assert.deepEqual(begunEachSecond(afterLargeChange(300_000), 6), [100, 200, 300, 400, 500, 500]);
  assert.deepEqual(begunEachSecond(afterLargeChange(2000), 2), [300, 500]);
});

test("after a stall a witness evaluates health again without waiting for targets whose turn has not come", () => {
  const bench = afterLargeChange(300_000);
  assert.ok(bench.tick(600).stalled);
  bench.run(1100);
  assert.equal(bench.seen().opinion, "up");
  assert.equal(bench.seen("shop/a/t499").evidence.kind, "start");
  bench.run(6000);
  assert.equal(bench.seen("shop/a/t499").opinion, "up");
});
