/** Readiness over many simulated rounds: every obstacle, and faults that a failover works around. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Fault } from "../../sim/faults/faults.js";
import { played, unable } from "./readiness-fixture.js";

const lacksKey = (witness: string): Fault => ({ atMs: 0, kind: "means", witness, lacks: "key" });
const crash = (witness: string): Fault => ({ atMs: 0, kind: "crash", witness });
const STANDBY_DOWN = { atMs: 0, kind: "service", target: "shop/b/web", state: "refused" } as const;

test("each obstacle is named while it holds, and the group is ready again after the repair", () => {
  const told = played({}, [
    [{ atMs: 0, kind: "ask", wish: "hold", group: "shop", at: "w-a", patient: true }],
    [STANDBY_DOWN],
    [crash("w-c")],
    [{ ...STANDBY_DOWN, seenBy: "w-c" }],
    [{ atMs: 0, kind: "names_edited", group: "shop" }],
    [{ atMs: 0, kind: "names_refuse" }],
    [lacksKey("w-b"), lacksKey("w-c")],
    [{ atMs: 0, kind: "hook", step: "promote", state: "fails" }],
  ]);
  const expected =
    "hold no_candidate no_majority standby_unseen foreign_change dns_refused dns_badsig hook_failed";
  assert.deepEqual(told, expected.split(" "));
});

test("a fault that the failover works around leaves the group ready, and the failover succeeds", () => {
  const drain = { atMs: 0, kind: "hook", step: "drain", state: "fails" } as const;
  const told = played({}, [[lacksKey("w-a"), lacksKey("w-c")], [], [drain]], "service");
  assert.deepEqual(
    told.filter((one) => one.startsWith("to")),
    ["to b", "to a", "to b"],
  );
});

test("a standby is passed over if only the witness at the lost site gives it a majority", () => {
  const blind = { ...STANDBY_DOWN, target: "shop/b/db", seenBy: "w-b" } as const;
  const shape = { sites: 3, agents: 1, promotionChecks: true };
  for (const fails of ["site", "service"] as const) assert.equal(played(shape, [[blind]], fails)[0], "to c");
  assert.equal(played(shape, [[blind, unable("c-1")]])[0], "standby_unseen");
});
