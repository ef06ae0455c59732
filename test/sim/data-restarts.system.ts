/** A database that is restarted or restored, and what people are told of it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isRestart, watchRestarts } from "../../sim/checks/data-restarts.js";
import { backUp } from "../../sim/faults/data.js";
import { siteId } from "../../src/core/base/ids.js";
import { clientKey } from "../../src/core/model/status/clients.js";
import { DataScene } from "./data-fixture.js";
import { scenario } from "./failsafe-fixture.js";

function stopped(seed: number): DataScene {
  const scene = new DataScene(seed, "none", { client: true }).settlesAt("a");
  scene.hold();
  scene.at("a").shutDown();
  scene.world.outside.set(clientKey("shop"), "refused");
  return scene;
}

function staysQuiet(scene: DataScene, ms: number): void {
  const isAlarmed = (): boolean => {
    const { notedCode, notServed, plan } = scene.group() ?? assert.fail();
    return notedCode !== null || notServed !== undefined || plan?.kind !== "initial";
  };
  assert.ok(!scene.world.runUntil(isAlarmed, ms), scene.state.history.at(-1)?.message);
}

function pages(scene: DataScene): void {
  scene.until(
    "it pages",
    () => scene.group()?.notedCode === "hold_blocks" && scene.group()?.notServed !== undefined,
  );
}

function restartsOf(scene: DataScene): string[] {
  return scene.state.history.filter(isRestart).map(({ message }) => message);
}

function outageOf(scene: DataScene): string {
  scene.until("it is not served", () => scene.group()?.notServed !== undefined);
  return scene.group()?.notServed?.text ?? "";
}

scenario("a restart raises no alarm, even if the resume overtakes the start", (seed) => {
  const scene = stopped(seed);
  staysQuiet(scene, 20_000);
  scene.resume();
  staysQuiet(scene, 500);
  scene.at("a").start();
  scene.world.outside.set(clientKey("shop"), "up");
  staysQuiet(scene, 15_000);
  scene.writesAt("a");
  assert.deepEqual(restartsOf(scene), [], "the operator has started it");
});

scenario("a server that is still down when the hold ends is started again", (seed) => {
  const scene = stopped(seed);
  staysQuiet(scene, 5000);
  scene.resume();
  scene.writesAt("a");
  assert.equal(scene.group()?.lastEpoch, 1);
});

scenario("damage, a lost host or unserved clients are no restart", (seed) => {
  const troubles: ((scene: DataScene) => void)[] = [
    (scene) => scene.at("a").ailments.add("full"),
    (scene) => scene.at("a").wipe(),
    (scene) => scene.host("a-1").powerOff(),
  ];
  for (const cause of troubles) {
    const scene = stopped(seed);
    staysQuiet(scene, 2000);
    cause(scene);
    pages(scene);
  }
  const scene = stopped(seed);
  scene.at("a").start();
  scene.until("it is not served", () => scene.group()?.notServed !== undefined);
});

test("a server that stays down under a hold pages after five minutes", () => {
  const scene = stopped(1);
  staysQuiet(scene, 290_000);
  pages(scene);
});

scenario("the agent completes a start that fails on a lowered setting, and the history says why", (seed) => {
  const scene = stopped(seed);
  scene.at("a").ailments.add("lowered");
  staysQuiet(scene, 5000);
  assert.equal(scene.at("a").state, "stopped");
  scene.at("a").start();
  scene.world.outside.set(clientKey("shop"), "up");
  staysQuiet(scene, 5000);
  assert.ok(scene.at("a").mayAcknowledge);
  assert.deepEqual(restartsOf(scene), [
    "the agent at a has restarted the database of shop, which had stopped (a setting is too low)",
  ]);
});

scenario("a crashed standby's restart is in the history once, and the agent's own stops are not", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  watchRestarts(scene.world, scene.hosts);
  scene.at("b").crash();
  scene.world.run(6000);
  scene.settlesAt("a");
  scene.stopWitnesses()();
  scene.settlesAt("a");
  scene.switchover("b");
  scene.settlesAt("b");
  assert.deepEqual(restartsOf(scene), [
    "the agent at b has restarted the database of shop, which had stopped (it has crashed)",
  ]);
});

function restored(seed: number): DataScene {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const restore = backUp(scene.host("a-1"), scene.at("a"), false);
  scene.world.run(3000);
  scene.hold();
  scene.at("a").shutDown();
  staysQuiet(scene, 2000);
  restore();
  scene.at("a").start();
  staysQuiet(scene, 30_000);
  assert.notEqual(scene.at("a").state, "primary");
  return scene;
}

scenario("a restore under a hold raises no alarm, from its start to its acceptance", (seed) => {
  const scene = restored(seed);
  scene.insist({ kind: "rejoin", group: "shop", site: siteId("a"), acceptRestore: true, by: "ann" });
  staysQuiet(scene, 20_000);
  assert.ok(scene.at("a").mayAcknowledge);
});

test("a restore that nobody accepts pages after five minutes, and says why", () => {
  const scene = restored(1);
  staysQuiet(scene, 260_000);
  pages(scene);
  assert.match(outageOf(scene), /gone back in time/);
});

scenario("commits that hang because a job fails are blamed on that job, not on the witnesses", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.jobs("a").faults.set("sync", "fails");
  scene.host("b-1").powerOff();
  assert.equal(outageOf(scene), "its agent cannot end the wait of commits for a standby: its tool failed");
});

scenario("the page about a primary that does not come back has the failed job's error", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.host("b-1").powerOff();
  scene.untilSynced("");
  for (const job of ["inspect", "promote"] as const) scene.jobs("a").faults.set(job, "fails");
  scene.at("a").crash();
  assert.equal(outageOf(scene), "it is not running: its tool failed");
});

scenario("a server that its host restarts after a crash is in the history once", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  watchRestarts(scene.world, scene.hosts);
  scene.hold();
  scene.at("b").crash();
  scene.world.run(600);
  scene.at("b").start();
  scene.world.run(6000);
  assert.deepEqual(restartsOf(scene), [
    "the database of shop at b has recovered from a crash (it has crashed)",
  ]);
});
