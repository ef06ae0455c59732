/** Heartbeats in virtual time: the target `api` of each site sends one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { watchHeartbeats } from "../../sim/checks/heartbeats.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { World } from "../../sim/world.js";

const EVERY_MS = 10_000;
const LIMIT_MS = 3.5 * EVERY_MS;

/** Site a serves. */
function settled(seed = 1): World {
  const plain = documentOf({ ...SMALL_CLUSTER, tickMs: 50, heartbeats: true });
  const groups = plain.groups.map((group) => ({
    ...group,
    sites: group.sites.map((at) => ({
      ...at,
      targets: at.targets.map((one) => (one.id === "api" ? { ...one, intervalMs: EVERY_MS } : one)),
    })),
  }));
  const world = new World({ seed, config: { ...plain, groups }, loss: 0, delayMs: [1, 2] });
  watchHeartbeats(world);
  world.run(11_000);
  assert.equal(epochOf(world), 1);
  return world;
}

function epochOf({ processes }: World): number {
  return Math.max(...processes.map(({ witness }) => witness?.state.groups["shop"]?.lastEpoch ?? 0));
}

function opinionsOf({ processes }: World, target: string): (string | undefined)[] {
  const records = processes[0]?.witness?.state.witnesses ?? {};
  return Object.values(records).map(({ observations }) => observations[target]?.opinion);
}

test("a site is left when three beats are missing, and the evidence names the heartbeat", () => {
  const world = settled();
  world.outside.set("shop/a/api", "silent");
  world.run(LIMIT_MS - 1500);
  assert.equal(epochOf(world), 1);
  world.run(2500);
  assert.equal(epochOf(world), 2);
  const evidence = world.processes[0]?.witness?.state.groups["shop"]?.plan?.evidence.join("\n");
  assert.match(evidence ?? "", /no beat of heartbeat shop-a for more than 35 s/);
});

test("every third beat, at one witness, is enough for all of them", () => {
  const world = settled();
  world.beats.sends = (witness, _, beat) => witness === "w-c" && beat % 3 === 1;
  for (let ms = 0; ms < 3 * LIMIT_MS; ms += 1000) {
    world.run(1000);
    assert.deepEqual(opinionsOf(world, "shop/a/api"), ["up", "up", "up"]);
  }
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

test("after a restart of all witnesses, nothing is known of a heartbeat until its next beat", () => {
  const world = settled();
  for (const process of world.processes) world.crash(process);
  // What was on its way is lost by then.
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
  for (const seed of [1, 2, 3, 4]) {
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
