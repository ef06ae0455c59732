/**
 * Nothing that comes from outside stops a witness, costs a lease or causes an election. The longer run also shows a
 * slow leak.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PLAYS_ALL } from "../support/rotation.js";
import { playHostile } from "./harness/hostile/play.js";
import { skipTickets } from "./harness/tickets/scene.js";
import { PATIENT_PROBES, STEADY_LEADER } from "./ordeals/patience.js";

const MEMORY_MB = 150;
const LENGTH = PLAYS_ALL ? { failovers: 12, quietMs: 40_000 } : { failovers: 2, quietMs: 20_000 };

for (const tls of [false, true])
  test(`hostile services, a name server that answers garbage and strangers at every port stop no failover, TLS: ${tls}`, {
    skip: skipTickets(),
  }, async (t) => {
    const options = { ...LENGTH, tls, timings: STEADY_LEADER, probes: PATIENT_PROBES };
    const { peakMb, ...harm } = await playHostile(options, (line) => t.diagnostic(line));
    assert.deepEqual(harm, { overlapMs: 0, leaderChanges: 0, leasesLost: 0 });
    assert.ok(peakMb < MEMORY_MB, `a witness took ${peakMb} MB`);
  });
