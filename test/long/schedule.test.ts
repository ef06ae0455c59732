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
  await schedule(loads.map(orderOf), play, new AbortController().signal);
  return seen;
}

test("two clusters and a proof run at once", async () => {
  const seen = await mixes(["cluster", "cluster", "cluster", "proof", "proof"]);
  assert.deepEqual(seen[2], ["cluster", "cluster", "proof"]);
});

test("every job is played once, never beside two clusters unless it is a proof, and a benchmark alone", async () => {
  const loads = fc.array(
    fc.constantFrom<Load>("cluster", "large cluster", "component", "proof", "benchmark"),
  );
  const property = fc.asyncProperty(loads, fc.func(fc.integer({ min: 1, max: 4 })), async (all, turns) => {
    const seen = await mixes(all, turns);
    assert.deepEqual(seen.map((mix) => mix.at(-1)).sort(), all.toSorted());
    for (const mix of seen) {
      const count = (load: Load) => mix.filter((one) => one === load).length;
      assert.ok(
        4 * count("large cluster") + 2 * count("cluster") + count("component") <= 4 && count("proof") <= 2,
        mix.join(),
      );
      assert.ok(count("benchmark") === 0 || mix.length === 1, mix.join());
    }
  });
  await fc.assert(property);
});

test("an interrupted run starts nothing more, and waits for what runs", async () => {
  const interruption = new AbortController();
  let ended = 0;
  const play = async () => {
    await new Promise(setImmediate);
    interruption.abort();
    ended++;
  };
  await schedule(
    Array.from({ length: 5 }, () => orderOf("cluster")),
    play,
    interruption.signal,
  );
  assert.equal(ended, 2);
});
