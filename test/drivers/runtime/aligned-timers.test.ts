/** Beats of a process: none is doubled because a timer fired early, and after the end there is none. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { everyBeat } from "../../../src/drivers/runtime/aligned-timers.js";

test("there is one beat an interval at most, however early or late timers fire, and none after the end", async () => {
  let beats = 0;
  const beganAt = performance.now();
  const stop = everyBeat(5, () => void beats++);
  while (beats < 100) await sleep(5);
  stop();
  const seen = beats;
  assert.ok(seen <= (performance.now() - beganAt) / 5 + 2, `${seen} beats`);
  await sleep(50);
  assert.equal(beats, seen);
});
