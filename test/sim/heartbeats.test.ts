/** Heartbeats in virtual time: the target `api` of each site sends one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epochOf, LIMIT_MS, opinionsOf, settled } from "./heartbeats-fixture.js";

test("a site is left when three beats are missing, and the evidence names the heartbeat", () => {
  const world = settled();
  world.outside.set("shop/a/api", "silent");
  world.run(LIMIT_MS - 1500);
  assert.equal(epochOf(world), 1);
  world.run(3500);
  assert.equal(epochOf(world), 2);
  const evidence = world.processes[0]?.witness?.state.groups["shop"]?.plan?.evidence.join("\n");
  assert.match(evidence ?? "", /no beat of heartbeat shop-a for more than 35 s/);
});

test("a restarted witness learns of the last beat from the others", () => {
  const world = settled();
  world.beats.sends = () => false;
  world.crash(world.process("w-b"));
  world.run(2000);
  world.start(world.process("w-b"));
  world.run(4000);
  assert.deepEqual(opinionsOf(world, "shop/a/api"), ["up", "up", "up"]);
});
