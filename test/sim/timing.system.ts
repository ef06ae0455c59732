/** What the tests of real clusters cannot assert on a busy machine: time limits, and that nothing happens. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { watchOnePrimary } from "../../sim/checks/one-primary.js";
import { Clients } from "../../sim/clients.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { Hosts } from "../../sim/hosts/hosts.js";
import { leads, World } from "../../sim/world.js";
import { failoverBound } from "../../src/core/witness/status/failover-bound.js";
import { PROFILES } from "../../src/schema/defaults.js";

const CONFIG = documentOf({ ...SMALL_CLUSTER, agents: 1 });

/** A cluster in which site a serves. */
function scene(config = CONFIG) {
  const world = new World({ seed: 3, config, loss: 0, delayMs: [1, 2] });
  const hosts = new Hosts(world);
  watchOnePrimary(world, hosts);
  const serves = (site: string): boolean => hosts.open("shop").join() === site;
  assert.ok(world.runUntil(() => serves("a"), 30_000));
  world.run(2 * (config.timings.leaseMs ?? 3000) + 1000);
  const leader = () => world.processes.find(leads) ?? assert.fail("nobody leads");
  const group = () => leader().witness?.state.groups["shop"];
  /** The site serves without a gap, under the same leader and in the same epoch. */
  const staysAt = (site: string, forMs = 3000): void => {
    const [first, epoch] = [leader(), group()?.lastEpoch];
    world.runUntil(() => !serves(site) || !leads(first), forMs);
    assert.deepEqual([serves(site), leads(first), group()?.lastEpoch], [true, true, epoch]);
  };
  return { world, hosts, serves, leader, group, staysAt };
}

test("a group does not move back to a site that has recovered", () => {
  const { world, serves, staysAt } = scene();
  world.outside.set("shop/a/api", "refused");
  assert.ok(world.runUntil(() => serves("b"), 10_000));
  world.run(3000);
  world.outside.set("shop/a/api", "up");
  staysAt("b", 8000);
});

test("a follower that is cut from the leader, paused, or has a stalled disk causes no election and no move", () => {
  const { world, leader, group, staysAt } = scene();
  const follower = world.processes.find((process) => !leads(process)) ?? assert.fail("nobody follows");
  world.pause(follower);
  staysAt("a");
  world.resume(follower);
  staysAt("a");

  const clients = new Clients(world);
  world.stallDisk(follower);
  clients.ask({ wish: "hold", group: "shop", at: leader().id, patient: true });
  staysAt("a");
  assert.equal(group()?.mode, "hold");
  world.unstallDisk(follower);
  clients.ask({ wish: "resume", group: "shop", at: leader().id, patient: true });
  staysAt("a");
  assert.equal(group()?.mode, "automatic");

  world.network.impose(follower.id, leader().id, { cut: true });
  world.network.impose(leader().id, follower.id, { cut: true });
  staysAt("a");
});

test("a leader that is stopped has a successor well within an election timeout", () => {
  const { world, leader } = scene();
  const old = leader();
  world.stop(old);
  const hasSuccessor = (): boolean => world.processes.some((process) => process !== old && leads(process));
  assert.ok(world.runUntil(hasSuccessor, CONFIG.timings.electionMinMs / 2));
});

test("setting the wall clock of the primary's host forward and back moves nothing", () => {
  const { world, hosts, serves, group } = scene();
  for (const ms of [3_600_000, -7_200_000, 3_600_000]) {
    hosts.host("a-1").setWallClock(ms);
    world.run(3000);
    assert.deepEqual([serves("a"), group()?.lastEpoch], [true, 1]);
  }
});

test("a site that needs only one of its agents stays primary when the other is killed", () => {
  const { hosts, staysAt } = scene(documentOf({ ...SMALL_CLUSTER, agents: 2, anyAgent: true }));
  hosts.host("a-1").kill();
  staysAt("a");
});

for (const profile of ["fast", "wan"] as const)
  test(`a site with a slow gate is left within the bound that config check prints, profile: ${profile}`, () => {
    const config = { ...CONFIG, timings: PROFILES[profile].timings };
    const { world, hosts, serves } = scene(config);
    const { totalWithSlowGateMs = 0 } = failoverBound(config, config.groups[0] ?? assert.fail("no group"));
    hosts.host("a-1").tools = "too slow";
    assert.ok(world.runUntil(() => serves("b"), totalWithSlowGateMs));
  });
