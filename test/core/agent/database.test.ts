/** What an agent reports about its database. The simulated clusters are in test/sim/data.system.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Database } from "../../../src/core/agent/database/database.js";
import { siteId } from "../../../src/core/base/ids.js";

test("C5: a reading that waited for a frozen agent is reported with its age", () => {
  const site = siteId("a");
  const database = new Database({ group: "shop", site, incarnation: 1 }, 10_000, {} as never);
  database.onReply({ data: { source: { site, epoch: 1, synced: [] } } } as never, 0);
  const ageOnArrival = (monoMs: number) => {
    database.onRead({ role: "primary", timeline: "1", position: monoMs }, monoMs);
    return database.reading(monoMs)?.ageMs;
  };
  assert.deepEqual([100, 300, 5300, 5500].map(ageOnArrival), [0, 0, 4750, 0]);
});

test("a server that somebody stops under a hold stays stopped, even if its upkeep was running", () => {
  const [site, primary] = [siteId("b"), siteId("a")];
  const jobs: string[] = [];
  const emit = (effect: { job?: { kind: string } }) => effect.job && jobs.push(effect.job.kind);
  const context = { emit, nextRun: () => jobs.length } as never;
  const database = new Database({ group: "shop", site, incarnation: 1 }, -Infinity, context);
  const data = { isOnHold: true, source: { site: primary, epoch: 1, synced: [] } };
  const lease = { leaseEndMonoMs: null, serving: null, own: 0, leaseMs: 3000 } as never;
  const place = { timeline: "1", position: 0 };
  database.onReply({ primary, over: 0, held: null, coming: null, data } as never, 0);
  const standby = { ...place, role: "standby", following: primary, needsUpkeep: true } as const;
  database.onRead(standby, 0);
  const done = { kind: "done", message: "" } as never;
  // A starting agent first makes sure that the server is read-only.
  database.update(0, lease);
  database.onDone(0, done, standby, 0);
  database.update(0, lease);
  database.onDone(1, done, { ...place, role: "stopped" }, 100);
  for (const monoMs of [100, 10_000]) database.update(monoMs, lease);
  assert.deepEqual(jobs, ["stop", "upkeep"]);
});
