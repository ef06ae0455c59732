/**
 * Nothing that comes from outside stops a witness: a short run of `npm run bench -- hostile`, without its limits on
 * time.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { playHostile } from "./harness/hostile/play.js";
import { skipTickets } from "./harness/tickets/scene.js";

for (const tls of [false, true])
  test(`hostile services, a name server that answers garbage and strangers at every port stop no failover, TLS: ${tls}`, {
    skip: skipTickets(),
    timeout: 300_000,
  }, async (t) => {
    const report = await playHostile(20_000, 20_000, (line) => t.diagnostic(line), tls);
    assert.equal(report.overlapMs, 0, "two hosts served at once");
    // Finds memory that grows without a limit; `npm run bench -- hostile` checks the real figure.
    assert.ok(report.peakMb < 250, JSON.stringify(report));
    assert.ok(report.failovers > 0, JSON.stringify(report));
  });
