/** Beats of a process: none is doubled because a timer fired early, and after the end there is none. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { everyBeat } from "../../src/io/aligned-timers.js";

test("there is one beat an interval at most, however early or late timers fire, and none after the end", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const beats: number[] = [];
  const stop = everyBeat(20, () => void beats.push(Math.round(nowMs / 20)));
  for (let timerMs = 1; timerMs <= 210; timerMs++) {
    // Timers and the clock disagree by a millisecond, in either direction.
    nowMs = timerMs + (timerMs % 40 < 10 || timerMs % 40 > 30 ? 1 : -1);
    t.mock.timers.tick(1);
  }
  stop();
  t.mock.timers.tick(1000);
  assert.deepEqual(beats, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
});
