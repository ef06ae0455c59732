/** Degraded sites in virtual time: the target `db` has the weight 10 at site a, 15 at b and 20 at c. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { degrade, groupOf, hostStatusOf, settled } from "./degraded-fixture.js";

test("a degraded primary is left by a planned move, which drains it and counts against the budget", () => {
  const world = settled({ budget: 1 });
  degrade(world, "a");
  const { plan, ticket, automaticAtMs } = groupOf(world);
  assert.deepEqual([plan?.kind, plan?.by, plan?.status, ticket.site], ["switchover", "policy", "done", "b"]);
  assert.equal(plan?.reason, "site a is primary and degraded: db (weight 10) is down; site b is healthier");
  assert.ok(plan?.steps.some(({ step }) => step === "drain"));
  assert.equal(automaticAtMs?.length, 1);
});

test("a degraded primary stays if the standby is worse, and says so", () => {
  const world = settled();
  degrade(world, "a", "b");
  assert.equal(groupOf(world).lastEpoch, 1);
  assert.equal(
    hostStatusOf(world),
    "primary_degraded: site a is primary and degraded: db (weight 10) is down; site b is degraded: db (weight 15) must be up for 1 s first",
  );
});
