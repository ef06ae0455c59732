/** Clocks that know of a machine's sleep. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { boottimeClock, sleepClock } from "../../src/runtime/sleep-clock.js";

test("a witness's clock goes on through a sleep, and is not moved by a wall clock that is set", (t) => {
  let [sleptMs, wallMs] = [40_000, 0];
  t.mock.method(performance, "now", () => 100);
  t.mock.method(Date, "now", () => wallMs);
  const clock = boottimeClock(() => sleptMs);
  const before = clock();
  wallMs += 3_600_000;
  assert.equal(clock(), before, "somebody set the time");
  sleptMs += 5000;
  wallMs += 5000;
  assert.equal(clock(), before + 5000);
});

test("a pause of this process between two clocks is not taken for sleep of the machine", (t) => {
  let [monoMs, napMs, pauseMs] = [100_000, 0, 0];
  t.mock.method(process.hrtime, "bigint", () => BigInt(monoMs) * 1_000_000n);
  const asleep = sleepClock(() => {
    monoMs += pauseMs;
    const text = `${(monoMs + napMs) / 1000} 1.00\n`;
    monoMs += pauseMs;
    return text;
  });
  assert.equal(asleep(), 0);
  pauseMs = 1000;
  assert.equal(asleep(), 0, "the process stood still while it read the clocks");
  pauseMs = 0;
  napMs = 5000;
  assert.equal(asleep(), 5000, "the machine slept");
  napMs = 0;
  assert.equal(asleep(), 5000, "sleep never shrinks");
});
