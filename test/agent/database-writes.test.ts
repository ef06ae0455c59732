/** What the agent makes of a server's answers about its writes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { WriteWatch } from "../../src/agent/database-writes.js";
import type { DataFacts } from "../../src/core/model/database/data.js";

const PRIMARY: DataFacts = { role: "primary", timeline: "1", position: 1 };

test("only the system's words make a storage error, and a refused agent makes no failure", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const isStorageAfter = async (whyNoWrites: () => Promise<string | null>): Promise<boolean | undefined> => {
    const watch = new WriteWatch({ whyNoWrites, directories: async () => ["/no/such/directory"] });
    watch.addTo(PRIMARY, false);
    await turn();
    nowMs += 2000;
    return watch.addTo(PRIMARY, false).writeFailure?.isStorage;
  };
  assert.equal(
    await isStorageAfter(async () => "MISCONF Errors writing to the AOF file: Disk quota exceeded"),
    true,
  );
  assert.equal(await isStorageAfter(async () => "MISCONF Redis is configured to save RDB snapshots"), false);
  assert.equal(await isStorageAfter(() => new Promise(() => {})), false);
  assert.equal(await isStorageAfter(() => Promise.reject(new Error("too many clients"))), undefined);
  assert.equal(await isStorageAfter(async () => null), undefined);
});

test("a server that refuses the agent is neither failing nor known to take writes", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const why = "commits hang in WALSync";
  const answers = [async () => why, () => Promise.reject(new Error("too many clients")), async () => null];
  const watch = new WriteWatch({
    whyNoWrites: () => (answers.shift() ?? assert.fail())(),
    directories: async () => [],
  });
  const problem = "its agent cannot check its writes: too many clients";
  for (const expected of [{ writeFailure: { why, isStorage: false } }, { problem }, {}]) {
    watch.addTo(PRIMARY, true);
    await turn();
    assert.deepEqual(watch.addTo(PRIMARY, true), { ...PRIMARY, ...expected });
    nowMs += 1000;
  }
});

test("a disk that never answers is unknown, and neither a failure nor a lack of room", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const watch = new WriteWatch({ whyNoWrites: async () => null, directories: () => new Promise(() => {}) });
  assert.deepEqual(watch.addTo(PRIMARY, true), PRIMARY);
  await turn();
  nowMs += 6000;
  assert.deepEqual(watch.addTo(PRIMARY, true), {
    ...PRIMARY,
    problem: "a disk of the database does not answer",
  });
});
