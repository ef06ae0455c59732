/** A primary database that crashes or freezes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterShape } from "../../sim/document.js";
import { Violation } from "../../sim/violation.js";
import { DataScene, LOSS } from "./data-fixture.js";
import { scenario, withGroups, withLease } from "./failsafe-fixture.js";
import { seeds } from "./seeds.js";

const CONFIRM_MS = 2500;
const INTERVAL_MS = 1000;
const FROZEN_MS = 20_000;

/** Unlike an HTTP check, it keeps no connection whose end would show the crash. */
const PORT = { kind: "tcp", host: "192.0.2.1", port: 5432 } as const;

const withRareProbes = withGroups((group) => ({
  ...group,
  sites: group.sites.map((at) => ({
    ...at,
    targets: at.targets.map((target) => ({ ...target, intervalMs: INTERVAL_MS, probe: PORT })),
  })),
}));

function sceneOf(seed: number, loss: number | "none" = "none", shape: Partial<ClusterShape> = {}): DataScene {
  const settings = { confirmMs: CONFIRM_MS, ...shape };
  const scene = new DataScene(seed, loss, settings, withRareProbes).settlesAt("a");
  scene.world.network.strayShare = 0;
  scene.world.run(5 * INTERVAL_MS);
  return scene;
}

/** The first site is down for nobody in that time. */
function staysUp(scene: DataScene, forMs: number): void {
  const down = (): string | undefined =>
    Object.values(scene.state.witnesses)
      .flatMap(({ observations }) => Object.entries(observations))
      .find(([target, { opinion }]) => target.startsWith("shop/a/") && opinion === "down")?.[1].evidence.text;
  if (scene.world.runUntil(() => down() !== undefined, forMs))
    throw new Violation("S5 NoFalseAlarm", `${down()}`);
  assert.equal(scene.group()?.lastEpoch, 1);
}

function failsOver(scene: DataScene, withinMs: number, why: RegExp): void {
  scene.until("the failover is decided", () => scene.group()?.plan?.kind === "failover", withinMs);
  assert.match(scene.group()?.plan?.reason ?? "", why);
  scene.settlesAt("b");
}

/** A freeze takes long to simulate. */
function longScenario(name: string, play: (seed: number) => void): void {
  test(name, () => seeds(2).forEach(play));
}

function loseStandby(scene: DataScene): void {
  scene.at("b").ailments.add("broken");
  scene.untilSynced("");
}

scenario("a reported crash waits neither for `confirm` nor for the next probe", (seed) => {
  const scene = sceneOf(seed);
  let isReported = false;
  scene.world.watch({
    onInput: (_, input) => {
      isReported ||= input.kind === "agent_report" && input.report.groups[0]?.data?.hasCrashed === true;
    },
  });
  scene.at("a").crash();
  scene.until("the crash is reported", () => isReported, 300);
  failsOver(scene, 150, /the database has crashed/);
});

scenario("a crash keeps `confirm` with `confirmCrash`, and so do a restart and a clean stop", (seed) => {
  for (const cause of ["confirmCrash", "restart", "stop"]) {
    const scene = sceneOf(seed, "none", { dataConfirmsCrash: cause === "confirmCrash" });
    if (cause === "stop") scene.at("a").shutDown();
    else scene.at("a").crash(cause === "restart");
    staysUp(scene, CONFIRM_MS - 100);
  }
});

scenario("a crash keeps `confirm` under a hold, and without a synced standby", (seed) => {
  for (const prepare of [(scene: DataScene) => scene.hold(), loseStandby]) {
    const scene = sceneOf(seed);
    prepare(scene);
    scene.world.run(500);
    scene.at("a").crash();
    staysUp(scene, CONFIRM_MS - 100);
  }
});

scenario("a crash that no check confirms moves nothing", (seed) => {
  const scene = sceneOf(seed);
  scene.world.outside.whileStopped = () => null;
  scene.at("a").crash();
  staysUp(scene, 6000);
  scene.settlesAt("a");
});

scenario("a crash at both sites moves nothing at once", (seed) => {
  const scene = sceneOf(seed);
  scene.at("a").crash();
  scene.at("b").crash();
  scene.world.run(CONFIRM_MS);
  assert.equal(scene.group()?.lastEpoch, 1);
});

longScenario("a frozen primary gives way to a synced standby, and rejoins", (seed) => {
  const scene = sceneOf(seed, "none", { dataConfirmsCrash: true });
  scene.at("a").ailments.add("frozen");
  staysUp(scene, FROZEN_MS - 1500);
  failsOver(scene, 4000, /its database is frozen/);
});

longScenario("separate freezes do not add up, and a primary that only refuses its agent stays", (seed) => {
  const scene = sceneOf(seed);
  const { ailments } = scene.at("a");
  ailments.add("unreadable");
  for (const isFrozen of [true, false, true]) {
    if (isFrozen) ailments.add("frozen");
    staysUp(scene, isFrozen ? 15_000 : 25_000);
    ailments.delete("frozen");
  }
});

longScenario("a frozen primary stays if its standby is asynchronous or not synced", (seed) => {
  for (const loss of [LOSS, "none"] as const) {
    const scene = sceneOf(seed, loss);
    if (loss === "none") loseStandby(scene);
    scene.at("a").ailments.add("frozen");
    staysUp(scene, FROZEN_MS + 5000);
  }
});

longScenario("the time that an agent was paused is no silence of its server", (seed) => {
  const scene = new DataScene(seed, "none", {}, withLease(12_000)).settlesAt("a");
  scene.at("a").ailments.add("frozen");
  scene.world.run(14_000);
  scene.host("a-1").freeze();
  scene.world.run(7000);
  scene.host("a-1").thaw();
  staysUp(scene, 3000);
  scene.at("a").ailments.clear();
  scene.writesAt("a");
});

longScenario("a primary that thaws just as it gives way loses no write", (seed) => {
  const scene = sceneOf(seed);
  scene.at("a").ailments.add("frozen");
  scene.until("the failover is decided", () => scene.group()?.plan?.kind === "failover", FROZEN_MS + 5000);
  scene.at("a").ailments.clear();
  scene.settlesAt("b");
});
