/** Refused starts that need a mounted disk or a second witness. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { expectRefused, idle, run } from "../e2e/harness/refused-start.js";
import { mountSmallDisk } from "../support/small-disk.js";
import { until } from "../support/until.js";

test("one start under a wrong name does not spoil the directory for the right one", {
  timeout: 300_000,
}, async (t) => {
  const cluster = await idle(t);
  const { data } = cluster.place("w-a");
  // As on w-a's machine, w-b's address cannot be had.
  await cluster.startWitness("w-b");
  await until("w-b runs", () => cluster.status("w-b"));
  expectRefused(await run(cluster.configFile, "w-b", data), 69, "TRANSPORT_PORT_IN_USE", /port/);
  await cluster.startWitness("w-a");
  await until("w-a runs", () => cluster.status("w-a"));
});

test("a read-only disk and a full one are named", { timeout: 300_000 }, async (t) => {
  const cluster = await idle(t);
  const readOnly = mountSmallDisk(t, "4m");
  const full = mountSmallDisk(t, "1m");
  if (readOnly === null || full === null) return;
  mkdirSync(join(readOnly.path, "data"));
  readOnly.readOnly();
  const first = await run(cluster.configFile, "w-a", join(readOnly.path, "data"));
  expectRefused(first, 74, "STORAGE_READ_ONLY", /read-only/);
  full.fill(0);
  const second = await run(cluster.configFile, "w-a", join(full.path, "data"));
  expectRefused(second, 74, "STORAGE_FULL", /full/);
});
