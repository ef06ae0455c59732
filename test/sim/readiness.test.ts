/** Readiness under the simulator's checkers, in rounds that are chosen so that each obstacle occurs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Fault } from "../../sim/faults/faults.js";
import { played, unable } from "./readiness-fixture.js";

test("a site that could not hold the address is passed over, and is an obstacle only when no other one could", () => {
  const told = played({ sites: 3, agents: 1, witnesses: 5 }, [
    [unable("b-1"), unable("c-1")],
    [unable("b-1")],
  ]);
  assert.deepEqual(told.slice(0, 2), ["no_interface", "to c"]);
});

test("a site that would refuse clients is an obstacle if it is next or primary, and takes over all the same", () => {
  const refuses = (agent: string): Fault[] => [{ atMs: 0, kind: "host_refuses", agent }];
  // In turn: the primary, a standby that is not next, and the one that is.
  const told = played({ sites: 3, agents: 1 }, ["a-1", "c-1", "b-1"].map(refuses), "service");
  assert.deepEqual(
    told.filter((one) => one === "not_listening" || one.startsWith("to ")),
    ["not_listening", "to b", "to a", "not_listening", "to b"],
  );
});

test("a port outside the fence is an obstacle at any site, and the group fails over all the same", () => {
  // The primary, and a standby that is not next.
  for (const agent of ["a-1", "c-1"]) {
    const told = played({ sites: 3, agents: 1 }, [[{ atMs: 0, kind: "host_unfenced", agent }]], "service");
    assert.deepEqual(told.slice(0, 2), ["port_unfenced", "to b"]);
  }
});
