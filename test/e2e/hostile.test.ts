/**
 * Nothing that comes from outside stops a witness: twenty seconds of what `npm run hostile` does for ten minutes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { playHostile } from "./hostile/play.js";
import { skipTickets } from "./tickets/scene.js";

for (const tls of [false, true])
  test(`hostile services, a name server that answers garbage and strangers at every port cost no lease, TLS: ${tls}`, {
    skip: skipTickets(),
    timeout: 300_000,
  }, async (t) => {
    const report = await playHostile(20_000, 20_000, (line) => t.diagnostic(line), tls);
    const { leaderChanges, leasesLost, failovers } = report;
    assert.deepEqual(
      { leaderChanges, leasesLost },
      { leaderChanges: 0, leasesLost: 0 },
      JSON.stringify(report),
    );
    assert.ok(failovers > 0 && report.longestFailoverMs <= report.boundMs, JSON.stringify(report));
  });
