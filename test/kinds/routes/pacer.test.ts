/** Many groups that have the same work for one server at the same moment. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Pacer } from "../../../src/kinds/routes/pacer.js";

test("no more run at a server than it takes, also after failures, and another server does not wait", async () => {
  const pacer = new Pacer(3, 60_000);
  const begun: string[] = [];
  let [running, most] = [0, 0];
  const all = Array.from({ length: 20 }, (_, at) =>
    pacer.run("one", async () => {
      begun.push(`${at}`);
      most = Math.max(most, ++running);
      await nextTurn();
      await nextTurn();
      running--;
      if (at % 2 === 0) throw new Error("refused");
    }),
  );
  await pacer.run("other", async () => begun.push("other"));
  await Promise.allSettled(all);
  assert.deepEqual([most, begun.length, begun[3], begun.at(-1)], [3, 21, "other", "19"]);
});

test("work at a server that never answers does not keep the rest from beginning", async () => {
  const pacer = new Pacer(1, 10);
  void pacer.run("dead", () => new Promise(() => {}));
  assert.equal(await pacer.run("dead", async () => "begun"), "begun");
});
