/** A witness refuses a data directory that belongs to another process, witness or cluster. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../support/until.js";
import type { Cluster } from "./harness/cluster.js";
import { expectRefused, idle, run } from "./harness/refused-start.js";

test("a data directory that is not its own is refused and left as it is", { timeout: 300_000 }, async (t) => {
  const cluster = await idle(t);
  const { data } = cluster.place("w-a");
  for (const id of ["w-a", "w-b", "w-c"]) await cluster.startWitness(id);
  await until("w-a takes part", async () => (await cluster.status("w-a")).configVersion !== null);
  for (const id of ["w-b", "w-c"]) await cluster.stop(id);

  await t.test("in use by another process", async () => {
    expectRefused(await run(other(cluster), "w-b", data), 74, "STORAGE_IN_USE", /in use/);
    assert.ok(cluster.isRunning("w-a"), "the one that has it goes on");
  });
  await cluster.stop("w-a");
  await t.test("of another witness", async () => {
    const start = await run(cluster.configFile, "w-b", data);
    expectRefused(start, 74, "STORAGE_OTHER_WITNESS", /w-a/);
  });
  await t.test("of another cluster", async () => {
    const start = await run(other(cluster), "w-a", data);
    expectRefused(start, 74, "STORAGE_OTHER_CLUSTER", /e2e/);
  });
  await t.test("and it is still w-a's", async () => {
    await cluster.startWitness("w-a");
    await until("w-a runs again", () => cluster.status("w-a"));
  });
});

/** The same document under another cluster's name. */
function other(cluster: Cluster): string {
  const file = join(cluster.directory, "other.yaml");
  writeFileSync(file, readFileSync(cluster.configFile, "utf8").replace("cluster: e2e", "cluster: other"));
  return file;
}
