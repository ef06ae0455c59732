/** Degraded sites in virtual time: the target `db` has the weight 10 at site a, 15 at b and 20 at c. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Clients } from "../../sim/clients.js";
import { type ClusterShape, documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { leads, World } from "../../sim/world.js";
import type { GroupState } from "../../src/core/model/state.js";
import { reportOf } from "../../src/core/witness/report.js";

/** Longer than the stability, the hold-down, the wait for a failback and a switch. */
const LONG_MS = 12_000;
const CLIENTS = new WeakMap<World, Clients>();

/** Site a serves. */
function settled(shape: Partial<ClusterShape> = {}): World {
  const config = documentOf({ ...SMALL_CLUSTER, tickMs: 50, weights: true, ...shape });
  const world = new World({ seed: 1, config, loss: 0, delayMs: [1, 2] });
  world.run(5000);
  if (shape.approve === true) ask(world, "approve");
  assert.equal(groupOf(world).ticket.site, "a");
  return world;
}

function groupOf(world: World, id = "shop"): GroupState {
  return world.processes.find(leads)?.witness?.state.groups[id] ?? assert.fail("no leader");
}

function ask(world: World, wish: "approve" | "hold"): void {
  const clients = CLIENTS.get(world) ?? new Clients(world);
  CLIENTS.set(world, clients);
  clients.ask({ wish, group: "shop", at: "w-c", patient: true });
  world.run(5000);
}

function degrade(world: World, ...sites: string[]): void {
  for (const site of sites) world.outside.set(`shop/${site}/db`, "refused");
  world.run(LONG_MS);
}

function standingOf(world: World): string {
  const leader = world.processes.find(leads)?.witness ?? assert.fail("nobody leads");
  const { code, message } = reportOf(leader.state, "shop", leader.present())?.standing ?? {};
  return `${code}: ${message}`;
}

test("a degraded primary is left by a planned move, which drains it and counts against the budget", () => {
  const world = settled({ budget: 1 });
  degrade(world, "a");
  const { plan, ticket, automaticAtMs } = groupOf(world);
  assert.deepEqual([plan?.kind, plan?.by, plan?.status, ticket.site], ["switchover", "policy", "done", "b"]);
  assert.equal(plan?.reason, "site a is primary and degraded: db (weight 10) is down; site b is healthier");
  assert.ok(plan?.steps.some(({ step }) => step === "drain"));
  assert.equal(automaticAtMs?.length, 1);
});

test("a failure shorter than the stability moves nothing", () => {
  const world = settled();
  world.outside.set("shop/a/db", "refused");
  world.run(800);
  world.outside.set("shop/a/db", "up");
  world.run(LONG_MS);
  assert.equal(groupOf(world).lastEpoch, 1);
});

test("a degraded primary stays if the standby is worse, and says so", () => {
  const world = settled();
  degrade(world, "a", "b");
  assert.equal(groupOf(world).lastEpoch, 1);
  assert.equal(
    standingOf(world),
    "primary_degraded: site a is primary and degraded: db (weight 10) is down; site b is degraded: db (weight 15) must be up for 1 s first",
  );
});

test("a failback waits until the preferred site is healthy again", () => {
  const world = settled({ failbackMs: 2000 });
  degrade(world, "a");
  world.run(LONG_MS);
  assert.equal(groupOf(world).lastEpoch, 2);
  assert.match(standingOf(world), /^failback_waits: .*site a is degraded/);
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
  assert.match(standingOf(world), /^hold_blocks: .*without the hold: switchover to b/);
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
