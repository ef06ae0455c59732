/** Leases under the default drift while a stock chrony corrects the clocks: the holder is slow, the leader fast. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CHRONY_SLEW } from "../../sim/document.js";
import type { Fault } from "../../sim/faults/faults.js";
import { play } from "./leases-fixture.js";

function slewedFrom(atMs: number): Fault[] {
  return [
    { atMs, kind: "host_rate", agent: "a-1", rate: 1 - CHRONY_SLEW },
    ...["w-b", "w-c"].map((witness): Fault => ({ atMs, kind: "clock_rate", witness, rate: 1 + CHRONY_SLEW })),
  ];
}

test("with clocks as wrong as stock chrony's, a cut-off site and its services stop before the other starts", () => {
  const cut: Fault = { atMs: 6000, forMs: 12_000, kind: "isolate", place: "site a" };
  const { violation, log } = play([...slewedFrom(5000), cut], { clockError: 0, stopMs: 4000 });
  assert.equal(violation, null, violation?.what);
  assert.deepEqual(
    log.map(({ open }) => open),
    ["", "a", "", "b"],
  );
});

test("a holder that misses the upgrade keeps its longer timer, and the leader waits for it", () => {
  // The last witness returns with this release at 7 s.
  const upgrade: Fault = { atMs: 4000, kind: "release", everyMs: 1000, moves: ["on"] };
  const atMs = 6900;
  const faults: Fault[] = [
    upgrade,
    { atMs, kind: "clock_rate", witness: "w-a", rate: 1 + CHRONY_SLEW },
    ...slewedFrom(atMs),
    { atMs, forMs: 9000, kind: "agent_pause", agent: "a-1" },
    { atMs, forMs: 9000, kind: "service", target: "shop/a/web", state: "refused" },
  ];
  const { violation, outcomes } = play(faults, { clockError: 0, leaseMs: 2500 });
  assert.equal(violation, null, violation?.what);
  assert.match(outcomes[0] ?? "", /has run out/);
});
