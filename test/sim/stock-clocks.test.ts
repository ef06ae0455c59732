/** Leases under the default drift while a stock chrony corrects the clocks: the holder is slow, the leader fast. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CHRONY_SLEW } from "../../sim/document.js";
import type { Fault } from "../../sim/faults/faults.js";
import { play } from "./leases-fixture.js";

/** The primary's service fails while its agent is frozen, so that only the lease keeps the standby waiting. */
function failsWhileSlewed(atMs: number, more: readonly Fault[] = []): void {
  const faults: Fault[] = [
    ...more,
    { atMs, kind: "host_rate", agent: "a-1", rate: 1 - CHRONY_SLEW },
    ...["w-a", "w-b", "w-c"].map(
      (witness): Fault => ({ atMs, kind: "clock_rate", witness, rate: 1 + CHRONY_SLEW }),
    ),
    { atMs, forMs: 9000, kind: "agent_pause", agent: "a-1" },
    { atMs, forMs: 9000, kind: "service", target: "shop/a/web", state: "refused" },
  ];
  const { violation, outcomes } = play(faults, { clockError: 0, leaseMs: 2500 });
  assert.equal(violation, null, violation?.what);
  assert.match(outcomes[0] ?? "", /has run out/);
}

test("with clocks as wrong as stock chrony's, a lease has ended before another site gets one", () => {
  failsWhileSlewed(6900);
});

test("a holder that misses the upgrade keeps its longer timer, and the leader waits for it", () => {
  // The last witness returns with this release at 7 s.
  failsWhileSlewed(6900, [{ atMs: 4000, kind: "release", everyMs: 1000, moves: ["on"] }]);
});
