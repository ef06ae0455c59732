/** The rate limiter that listeners and providers share. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { TokenBucket } from "../../src/io/token-bucket.js";

test("a burst passes at once, then one event per interval; idle time earns no more than a burst", () => {
  const bucket = new TokenBucket({ perSecond: 4, burst: 3 });
  const passed = (nowMs: number) => Array.from({ length: 10 }).filter(() => bucket.take(nowMs)).length;
  assert.equal(passed(0), 3);
  assert.equal(bucket.waitMs(100), 150);
  assert.deepEqual([249, 250, 750, 60_000].map(passed), [0, 1, 2, 3]);
});
