/** Heartbeats over many periods of virtual time: lost beats, and senders that stop and return. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EVERY_MS, epochOf, LIMIT_MS, opinionsOf, settled } from "./heartbeats-fixture.js";
import { seeds } from "./seeds.js";

test("every third beat, at one witness, is enough for all of them", () => {
  const world = settled();
  world.beats.sends = (witness, _, beat) => witness === "w-c" && beat % 3 === 1;
  for (let ms = 0; ms < 3 * LIMIT_MS; ms += 1000) {
    world.run(1000);
    assert.deepEqual(opinionsOf(world, "shop/a/api"), ["up", "up", "up"]);
  }
});

test("after a restart of all witnesses, a heartbeat is unknown until its next beat", () => {
  const world = settled();
  for (const process of world.processes) world.crash(process);
  // By then no beat is still in flight.
  world.run(2500);
  for (const process of world.processes) world.start(process);
  world.run(5000);
  assert.deepEqual(opinionsOf(world, "shop/a/api"), ["unknown", "unknown", "unknown"]);
  world.run(EVERY_MS);
  assert.deepEqual(opinionsOf(world, "shop/a/api"), ["up", "up", "up"]);
  assert.equal(epochOf(world), 1);
});

test("a failover for another reason does not wait for the standby's next beat", () => {
  const world = settled();
  world.outside.set("shop/a/web", "refused");
  world.run(2000);
  assert.equal(epochOf(world), 2);
});

test("nothing moves when the beats of both sites stop together", () => {
  for (const seed of seeds(4)) {
    const world = settled(seed);
    world.beats.sends = () => false;
    world.run(LIMIT_MS + EVERY_MS);
    assert.equal(epochOf(world), 1, `seed ${seed}`);
  }
});

test("nor when they come back, and the standby's first beat is long before the primary's", () => {
  const world = settled();
  world.beats.sends = () => false;
  world.run(LIMIT_MS + EVERY_MS);
  // Both jobs beat in the same second of each period.
  world.beats.sends = (_, site) => site === "b";
  world.run(EVERY_MS);
  assert.deepEqual(opinionsOf(world, "shop/b/api"), ["up", "up", "up"]);
  world.beats.sends = () => true;
  world.run(2 * EVERY_MS);
  assert.equal(epochOf(world), 1);
});

test("but the group moves if only the standby's beats come back", () => {
  const world = settled();
  world.beats.sends = () => false;
  world.run(LIMIT_MS + EVERY_MS);
  world.beats.sends = (_, site) => site === "b";
  world.run(3 * EVERY_MS);
  assert.equal(epochOf(world), 2);
});
