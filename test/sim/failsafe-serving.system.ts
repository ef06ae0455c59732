/**
 * The failsafe keeps a healthy primary serving without a gap, and stops it only where docs/internals/protocol.md says
 * so.
 */
import assert from "node:assert/strict";
import { LEASE_MS, Scene, scenario, withoutAgent } from "./failsafe-fixture.js";

scenario("a primary outlives all witnesses, and keeps its ticket when they return", (seed) => {
  const scene = new Scene(seed, { sites: 3, agents: 2 }).begin();
  const start = scene.stopWitnesses();
  scene.serves("a");
  start();
  scene.serves("a");
  assert.equal(scene.group()?.lastEpoch, 1);
});

scenario("the last witness relays promises between agents that have no direct path", (seed) => {
  const scene = new Scene(seed).begin();
  scene.cut("site a", "site b");
  for (const id of ["w-a", "w-b"]) scene.world.crash(scene.world.process(id));
  scene.serves("a");
});

scenario("without a leader, planned restarts of the holder and of a member leave no gap", (seed) => {
  const scene = new Scene(seed).begin();
  scene.stopWitnesses();
  for (const agent of ["a-1", "b-1", "a-1", "a-1", "b-1"]) {
    scene.reload(agent);
    scene.serves("a", 1.5 * LEASE_MS);
  }
});

scenario(
  "without a leader, a restarted primary stops while a member is unreachable, and then resumes",
  (seed) => {
    const scene = new Scene(seed).begin();
    scene.stopWitnesses();
    scene.reload("a-1");
    scene.serves("a", LEASE_MS);
    const heal = scene.cut("site a", "site b");
    scene.untilOpen("");
    scene.world.run(2 * LEASE_MS);
    heal();
    scene.untilOpen("a");
    scene.serves("a");
  },
);

scenario("a holder that crashes and restarts within its lease adopts the open gate", (seed) => {
  const scene = new Scene(seed).begin();
  scene.crash("a-1");
  scene.serves("a");
  scene.stopWitnesses();
  scene.serves("a");
});

for (const agent of ["a-1", "b-1"])
  for (const how of ["kill", "stop"] as const)
    scenario(`after a ${how} of ${agent}, the failsafe needs a leader once`, (seed) => {
      const scene = new Scene(seed).begin();
      const start = scene.stopWitnesses();
      scene.host(agent)[how]();
      scene.host(agent).start();
      scene.untilOpen("");
      assert.equal(
        scene.world.runUntil(() => scene.hosts.open("shop").length > 0, 2 * LEASE_MS),
        false,
      );
      start();
      scene.untilOpen("a");
      scene.serves("a", LEASE_MS);
      scene.stopWitnesses();
      scene.serves("a");
    });

scenario("a dead member leaves the failsafe membership, so that the others' promises are enough", (seed) => {
  const scene = new Scene(seed, { sites: 3 }).begin();
  scene.host("b-1").powerOff();
  scene.serves("a");
  scene.stopWitnesses();
  scene.serves("a");
});

scenario("an added agent joins the failsafe membership, and a removed one leaves it", (seed) => {
  const scene = new Scene(seed, { agents: 2 }, withoutAgent("b-2")).begin();
  scene.apply(() => withoutAgent("b-1")(scene.whole));
  scene.serves("a", LEASE_MS);
  scene.stopWitnesses();
  scene.host("b-1").powerOff();
  scene.serves("a");
});

scenario("with `always`, losing the standby site and the majority costs nothing", (seed) => {
  const scene = new Scene(seed, { failsafe: "always" }).begin();
  scene.host("b-1").powerOff();
  for (const id of ["w-b", "w-c"]) scene.world.crash(scene.world.process(id));
  scene.serves("a");
});

scenario("with `always`, a cut link of any length does not cost the primary its ticket", (seed) => {
  const scene = new Scene(seed, { failsafe: "always" }).begin();
  for (const cutMs of [400, 700, 1000, 1300, 4000]) {
    const heal = scene.cut("site a", "*");
    scene.serves("a", cutMs);
    heal();
    scene.serves("a", 2 * LEASE_MS);
  }
  assert.equal(scene.group()?.lastEpoch, 1);
});

scenario("with `always`, a powerOff hook that fails leaves the primary serving", (seed) => {
  const scene = new Scene(seed, { failsafe: "always", powerOff: true }).begin();
  const heal = scene.cut("site a", "*");
  scene.serves("a", 6 * LEASE_MS);
  heal();
  scene.serves("a");
  scene.stopWitnesses();
  scene.serves("a");
});
