/** Which jobs of a long run share the machine. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { Load, Order } from "./job.js";
import { schedule } from "./schedule.js";

const orderOf = (load: Load): Order => ({
  job: { name: load, stage: "", load, command: [], isTestFile: false },
  cases: [],
});

/** What was running after each start. */
async function mixes(loads: readonly Load[], turns = (_at: number) => 1): Promise<Load[][]> {
  const running = new Set<Order>();
  const seen: Load[][] = [];
  const play = async (order: Order) => {
    running.add(order);
    seen.push([...running].map(({ job }) => job.load));
    for (let left = turns(seen.length); left > 0; left--) await new Promise(setImmediate);
    running.delete(order);
  };
  await schedule(loads.map(orderOf), play, () => true);
  return seen;
}

test("a timed job has one proof beside it, and two proofs run once no timed job is left", async () => {
  const seen = await mixes(["proof", "proof", "proof", "timed", "timed"], (at) => (at === 2 ? 20 : 1));
  assert.deepEqual(seen.slice(1, 4), [
    ["timed", "proof"],
    ["proof", "timed"],
    ["proof", "proof"],
  ]);
});

test("every job is played once, never two timed ones at once, and a benchmark alone", async () => {
  const loads = fc.array(fc.constantFrom<Load>("timed", "proof", "benchmark"));
  const property = fc.asyncProperty(loads, fc.func(fc.integer({ min: 1, max: 4 })), async (all, turns) => {
    const seen = await mixes(all, turns);
    assert.deepEqual(seen.map((mix) => mix.at(-1)).sort(), all.toSorted());
    for (const mix of seen) {
      const count = (load: Load) => mix.filter((one) => one === load).length;
      assert.ok(count("timed") <= 1 && mix.length <= 2, mix.join());
      assert.ok(count("benchmark") === 0 || mix.length === 1, mix.join());
    }
  });
  await fc.assert(property);
});

test("jobs that may no longer start are passed over, and what runs is waited for", async () => {
  const orders = Array.from({ length: 5 }, () => orderOf("timed"));
  const ended: number[] = [];
  let isLate = false;
  const play = async (order: Order) => {
    isLate = true;
    await new Promise(setImmediate);
    ended.push(orders.indexOf(order));
  };
  await schedule(orders, play, (order) => !isLate || order === orders[3]);
  assert.deepEqual(ended, [0, 3]);
});
