/** What an agent reports about its database. The simulated clusters are in test/sim/data.test.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Database } from "../../../src/core/agent/database.js";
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
