/** A primary database that is restarted under a hold. */
import assert from "node:assert/strict";
import { test } from "node:test";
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

scenario("a restart raises no alarm, even if the resume overtakes the start", (seed) => {
  const scene = stopped(seed);
  staysQuiet(scene, 20_000);
  scene.resume();
  staysQuiet(scene, 500);
  scene.at("a").start();
  scene.world.outside.set(clientKey("shop"), "up");
  staysQuiet(scene, 15_000);
  scene.writesAt("a");
});

scenario("a server that is still down when the hold ends is replaced", (seed) => {
  const scene = stopped(seed);
  staysQuiet(scene, 5000);
  scene.resume();
  scene.writesAt("b");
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
