/** Readiness under the simulator's checkers, in rounds that are chosen so that each obstacle occurs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { played, unable } from "./readiness-fixture.js";

test("a site that could not hold the address is passed over, and is an obstacle only when no other one could", () => {
  const told = played({ sites: 3, agents: 1, witnesses: 5 }, [
    [unable("b-1"), unable("c-1")],
    [unable("b-1")],
  ]);
  assert.deepEqual(told.slice(0, 2), ["no_interface", "to c"]);
});
