/** Degraded sites in virtual time: failbacks, holds, approvals, failed moves and linked groups. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ask, degrade, groupOf, hostStatusOf, LONG_MS, settled } from "./degraded-fixture.js";

test("a failure shorter than the stability moves nothing", () => {
  const world = settled();
  world.outside.set("shop/a/db", "refused");
  world.run(800);
  world.outside.set("shop/a/db", "up");
  world.run(LONG_MS);
  assert.equal(groupOf(world).lastEpoch, 1);
});

test("a failback waits until the preferred site is healthy again", () => {
  const world = settled({ failbackMs: 2000 });
  degrade(world, "a");
  world.run(LONG_MS);
  assert.equal(groupOf(world).lastEpoch, 2);
  assert.match(hostStatusOf(world), /^failback_waits: .*site a is degraded/);
  world.outside.set("shop/a/db", "up");
  world.run(LONG_MS);
  assert.equal(groupOf(world).ticket.site, "a");
});

test("a failover prefers a healthy standby, and takes a degraded one if there is no other", () => {
  for (const [sites, to] of [
    [3, "c"],
    [2, "b"],
  ] as const) {
    const world = settled({ sites });
    degrade(world, "b");
    world.outside.set("shop/a/web", "refused");
    world.run(LONG_MS);
    assert.deepEqual([groupOf(world).lastEpoch, groupOf(world).ticket.site], [2, to]);
  }
});

test("a hold stops the move", () => {
  const world = settled();
  ask(world, "hold");
  degrade(world, "a");
  assert.match(hostStatusOf(world), /^hold_blocks: .*the hold prevents a switchover to b/);
});

test("in mode `approve` the move waits for a person", () => {
  const world = settled({ approve: true });
  degrade(world, "a");
  assert.deepEqual([groupOf(world).ticket.site, groupOf(world).proposal?.plan], ["a", "switchover"]);
  ask(world, "approve");
  assert.equal(groupOf(world).ticket.site, "b");
});

test("a move that fails is rolled back, and not tried again", () => {
  const world = settled();
  world.outside.groupHooks.set("shop drain", "fails");
  degrade(world, "a");
  world.run(2 * LONG_MS);
  const { lastEpoch, ticket, failedSites } = groupOf(world);
  assert.deepEqual([lastEpoch, ticket.site, failedSites], [3, "a", ["b"]]);
});

test("groups that move together leave a site that is degraded for one of them", () => {
  const world = settled({ groups: 2, together: "with" });
  degrade(world, "a");
  assert.deepEqual([groupOf(world).ticket.site, groupOf(world, "mail").ticket.site], ["b", "b"]);
});
