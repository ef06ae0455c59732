/** A new leader renews the primary's lease in time, with the default timings and 15 ms between any two places. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { scaled } from "../support/scale.js";
import { loseLeader } from "./lost-leader-fixture.js";

const CASES = {
  "the tie-breaker is preferred": {},
  "neither survivor is preferred": { leaders: ["w-b"] },
  "the preferred survivor is behind": { isBehind: true },
};

for (const profile of ["wan", "fast"] as const)
  for (const [name, more] of Object.entries(CASES))
    test(`${profile}: the primary outlives the leader and the standby's agent when ${name}`, () => {
      const seeds = Array.from({ length: scaled(100, 5) }, (_, at) => at + 1);
      assert.deepEqual(
        seeds.filter((seed) => loseLeader({ seed, profile, ...more }).hasShut),
        [],
      );
    });
