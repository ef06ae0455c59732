/** Work that comes faster than it can be done, and what else the event loop has to do. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Work, WorkQueue } from "../../../src/witness/name-server/work-queue.js";
import { stoppedClock } from "../../support/loop-clock.js";

const clock = stoppedClock();

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("a turn ends when its time is used up, and all is done in the order in which it came", async () => {
  const turns = new WorkQueue(2);
  const done: number[] = [];
  for (let id = 0; id < 9; id++) {
    turns.add(() => {
      clock.jump(1);
      done.push(id);
      return false;
    });
  }
  let most = done.length;
  while (done.length < 9) {
    const before = done.length;
    await nextTurn();
    most = Math.max(most, done.length - before);
  }
  assert.ok(most <= 2, `${most} in one turn`);
  assert.deepEqual(done, [0, 1, 2, 3, 4, 5, 6, 7, 8]);
  assert.equal(turns.waiting, 0);
});

test("who has much to ask waits for who has little", async () => {
  const turns = new WorkQueue(2);
  const done: string[] = [];
  const asker = (name: string, times: number): Work => {
    let left = times;
    return () => {
      clock.jump(2);
      done.push(name);
      return --left > 0;
    };
  };
  turns.add(asker("much", 5));
  turns.add(asker("little", 1));
  while (done.length < 6) await nextTurn();
  assert.ok(done.indexOf("little") <= 2, done.join(" "));
});

test("short work is done at once", () => {
  const turns = new WorkQueue(1000);
  let count = 0;
  for (let at = 0; at < 100; at++) turns.add(() => ++count % 2 === 1);
  assert.equal(count, 200);
});
