/**
 * Nothing that comes from outside stops a witness: half a minute of what `npm run hostile` does for ten.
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
    const report = await playHostile(30_000, 20_000, (line) => t.diagnostic(line), tls);
    const { leaderChanges, leasesLost, failovers } = report;
    assert.deepEqual(
      { leaderChanges, leasesLost },
      { leaderChanges: 0, leasesLost: 0 },
      JSON.stringify(report),
    );
    // Finds memory that grows without a limit; `npm run hostile` checks the real figure.
    assert.ok(report.peakMb < 250, JSON.stringify(report));
    assert.ok(failovers > 0 && report.longestFailoverMs <= report.boundMs, JSON.stringify(report));
  });
