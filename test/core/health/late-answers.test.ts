/** A check without a `timeout`: slow is not dead, and dead is still found soon. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TargetConfig } from "../../../src/core/model/config.js";
import { Bench, configOf, ok, silence, targetOf } from "./fixture.js";

const KEY = "shop/a/web";

function benchOf(options: Partial<TargetConfig> = {}): Bench {
  const target = targetOf("web", { intervalMs: 1000, timeoutMs: 500, lateMs: 5000, ...options });
  const bench = new Bench(configOf({ a: [target] }));
  bench.run(5000);
  return bench;
}

function answersAfter(bench: Bench, rttMs: number): void {
  bench.answer = ({ timeoutMs }) =>
    rttMs < timeoutMs
      ? { result: { kind: "ok", rttMs, text: "" }, delayMs: rttMs }
      : { result: silence, delayMs: timeoutMs };
}

const goesDown = (bench: Bench, ms: number): boolean => bench.run(ms, () => bench.seen().opinion !== "up");

test("a site that needs 4.9 s stays up, is called slow, and gets no burst of probes", () => {
  const bench = benchOf({ confirmMs: 300 });
  answersAfter(bench, 4900);
  const before = bench.orders.length;
  assert.equal(goesDown(bench, 60_000), false);
  assert.ok(bench.orders.length - before <= 2 * Math.ceil(60_000 / 4900));
  assert.equal(bench.detector.isSlow(KEY), true);
  bench.answer = () => ({ result: ok, delayMs: 5 });
  bench.run(25_000);
  assert.equal(bench.detector.isSlow(KEY), false);
});

test("a silent site is down after 5 s and a run at the usual pace, and a slow answer brings it back", () => {
  for (const [options, withinMs] of [
    [{}, 13_000],
    [{ confirmMs: 300 }, 8000],
  ] as const) {
    const bench = benchOf(options);
    answersAfter(bench, Number.POSITIVE_INFINITY);
    assert.equal(goesDown(bench, 5000), false);
    assert.equal(goesDown(bench, withinMs - 5000), true);
    answersAfter(bench, 3000);
    assert.ok(bench.run(12_000, () => bench.seen().opinion === "up"));
  }
});

test("one lost probe does not hold up the next", () => {
  const bench = benchOf();
  const before = bench.orders.length;
  bench.answer = (order) =>
    bench.orders.length === before + 1
      ? { result: silence, delayMs: order.timeoutMs }
      : { result: ok, delayMs: 5 };
  bench.run(4000);
  assert.equal(bench.orders.length - before, 4);
});

test("a stated timeout keeps its meaning", () => {
  const bench = new Bench(configOf({ a: [targetOf("web", { intervalMs: 1000, timeoutMs: 1000 })] }));
  bench.run(5000);
  answersAfter(bench, 1200);
  assert.equal(goesDown(bench, 12_000), true);
});
