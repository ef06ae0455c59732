/** Work for many, and what else the event loop has to do. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { mapInBatches } from "../../src/io/map-in-batches.js";

test("a hundred begin in many turns, and their results come in order", async () => {
  let inTurn = 0;
  let most = 0;
  const turns = setInterval(() => {
    inTurn = 0;
  }, 0);
  let isOver = false;
  const count = (): void => {
    inTurn = 0;
    if (!isOver) setImmediate(count);
  };
  count();
  const items = Array.from({ length: 100 }, (_, at) => at);
  const results = await mapInBatches(items, async (item) => {
    most = Math.max(most, ++inTurn);
    await sleep(1);
    return item * 2;
  });
  isOver = true;
  clearInterval(turns);
  assert.ok(most <= 5, `${most} in one turn`);
  assert.deepEqual(
    results,
    items.map((item) => item * 2),
  );
});

test("a failure while others still wait is the caller's, and ends the beginning", async () => {
  let begun = 0;
  const items = Array.from({ length: 1000 }, (_, at) => at);
  await assert.rejects(
    mapInBatches(items, (item) => {
      begun++;
      return item === 3 ? Promise.reject(new Error("the third")) : sleep(1);
    }),
    /the third/,
  );
  assert.ok(begun < 20, `${begun} began`);
});
