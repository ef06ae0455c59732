/** Sites whose servers elect their own leader (docs/internals/protocol.md, C7). */
import assert from "node:assert/strict";
import { DataScene, LOSS } from "./data-fixture.js";
import { type Edit, scenario, withGroups, withLease } from "./failsafe-fixture.js";

const pairs = (seed: number, edit?: Edit): DataScene =>
  new DataScene(seed, LOSS, { agents: 2, anyAgent: true }, edit).settlesAt("a");

/** It outlasts an election. */
const LONG_LEASE = withLease(4000);

function assertLeads(scene: DataScene, agent: string): void {
  scene.until(`${agent} leads`, () => scene.host(agent).databases.get("shop")?.isLeader === true);
}

const LOSSES: Record<string, (scene: DataScene) => void> = {
  server: (scene) => scene.at("a").kill(),
  agent: (scene) => scene.host("a-1").kill(),
  host: (scene) => scene.host("a-1").powerOff(),
};

for (const [what, lose] of Object.entries(LOSSES))
  scenario(`the loss of the leader's ${what} moves nothing, and planned moves still work`, (seed) => {
    const scene = pairs(seed);
    const before = scene.group()?.lastEpoch;
    lose(scene);
    assertLeads(scene, "a-2");
    scene.settlesAt("a").stays();
    assert.equal(scene.group()?.lastEpoch, before);
    scene.switchover("b");
    scene.settlesAt("b").switchover("a");
    scene.settlesAt("a");
  });

scenario("a site that can elect nobody is left", (seed) => {
  const scene = pairs(seed);
  scene.host("a-2").databases.get("shop")?.faults.set("promote", "fails");
  scene.at("a").wipe();
  scene.writesAt("b");
});

scenario("no spare is elected at a site that is cut off", (seed) => {
  const scene = pairs(seed);
  scene.isolate("a");
  scene.writesAt("b");
  scene.stays();
});

scenario("a standby site takes over after its own election", (seed) => {
  const scene = pairs(seed);
  scene.host("b-1").powerOff();
  assertLeads(scene, "b-2");
  scene.settlesAt("a").isolate("a");
  scene.writesAt("b");
});

scenario("a spare does not vouch for the drain of a leader that falls silent", (seed) => {
  const scene = pairs(seed);
  scene.switchover("b");
  scene.at("b").ailments.add("stalled");
  scene.host("a-1").kill();
  scene.until("the move is given up", () => scene.group()?.plan?.kind === "rollback");
  scene.writesAt("a");
});

scenario("a spare that has not heard of the drain does not undo it", (seed) => {
  const scene = pairs(seed, LONG_LEASE);
  scene.deaf("a-2");
  scene.switchover("b");
  scene.writesAt("b");
});

scenario("a server that is elected in the middle of a move is not promoted", (seed) => {
  const scene = pairs(seed);
  scene.switchover("b");
  scene.untilFence();
  scene.jobs("a").faults.set("start", "fails");
  Object.assign(scene.host("b-2").databases.get("shop") ?? assert.fail(), { lag: 5 });
  scene.host("b-1").powerOff();
  scene.until("the move is given up", () => scene.group()?.plan?.kind === "rollback");
  scene.writesAt("a");
});

scenario("a failover takes every spare's right to be elected", (seed) => {
  const scene = pairs(seed, LONG_LEASE);
  scene.jobs("a").faults.set("rejoin", "fails");
  scene.world.outside.set("shop/a/web", "refused");
  scene.writesAt("b");
  scene.stays();
});

scenario("`loss: none` is refused with its reason, and the primary goes on", (seed) => {
  const scene = pairs(seed);
  scene.apply(
    withGroups((group) => (group.data ? { ...group, data: { lossBytes: null, applyMs: 1000 } } : group)),
  );
  scene.until("the history says why", () =>
    /`loss: none` is refused.*elects its own/.test(JSON.stringify(scene.state.history)),
  );
  scene.stays();
  assert.deepEqual([scene.at("a").mayAcknowledge, scene.at("a").waitsFor], [true, []]);
});
