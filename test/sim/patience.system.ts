/** A group moves when waiting will not help, and only then. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterShape } from "../../sim/document.js";
import { PATIENCE_ROUNDS, type PatienceRound } from "../../sim/fault-plan.js";
import { drawPatiencePlan, PATIENT_CLUSTER } from "../../sim/patience-rounds.js";
import { runSimulation } from "../../sim/run.js";
import { Violation } from "../../sim/violation.js";
import { leads } from "../../sim/world.js";
import type { ServiceState } from "../../src/core/model/agents/service-change.js";
import { DataScene, LOSS } from "./data-fixture.js";
import { Scene, withGroups } from "./failsafe-fixture.js";

function play(round: PatienceRound, shape: Partial<ClusterShape>): void {
  const cluster = { ...PATIENT_CLUSTER, ...shape };
  const ending = { kind: "patience", rounds: [round] } as const;
  const { violation } = runSimulation({
    plan: { ...drawPatiencePlan(1), cluster, stormMs: 1, faults: [], ending },
  });
  if (violation !== null) throw new Violation(violation.checker, violation.what);
  assert.equal(violation, null);
}

const LOSSY = { dataLoss: 100_000, stopMs: 20_000 };

for (const round of PATIENCE_ROUNDS.filter((one) => one !== "blip" && one !== "late return"))
  test(`a web service: ${round}`, () => play(round, { client: true, allowsWitnesses: true }));

for (const round of ["crash", "blip", "lost site", "late return"] as const)
  test(`a database that can lose writes: ${round}`, () => play(round, LOSSY));

for (const round of ["restart", "late return"] as const)
  test(`groups that move together: ${round}`, () => play(round, { ...LOSSY, groups: 2, together: "chain" }));

test("the agent leaves a database to systemd while that restarts it, but not for ever", () => {
  const scene = new DataScene(1, LOSS).settlesAt("a");
  scene.at("a").beginRestart();
  scene.world.run(50_000);
  assert.equal(scene.at("a").state, "stopped");
  scene.writesAt("a");
  assert.equal(scene.group()?.lastEpoch, 1);
});

test("a group that can lose writes rides out a frozen agent, and one blip after another", () => {
  const scene = new DataScene(1, LOSS).settlesAt("a");
  scene.host("a-1").freeze();
  scene.world.run(6000);
  scene.host("a-1").thaw();
  scene.writesAt("a");
  for (let blip = 0; blip < 2; blip++) {
    scene.world.run(4000);
    const reconnect = scene.isolate("a");
    scene.world.run(6000);
    reconnect();
  }
  scene.writesAt("a");
  assert.equal(scene.group()?.lastEpoch, 1);
});

/** Whether the group has left its first epoch within that time. */
function movesWithin(scene: Scene, forMs: number): boolean {
  return scene.world.runUntil(() => scene.group()?.lastEpoch !== 1, forMs);
}

function setUnit(scene: Scene, group: string, state: ServiceState | null): void {
  scene.host("a-1").setUnit(group, state && { state, what: "unit web.service" });
  scene.world.outside.set(`${group}/a/web`, state === null ? "up" : "refused");
}

const WAITING = { tickMs: 50, confirmMs: 2000, oneCheck: true };

test("a partner's restart neither renews the wait nor hides a crash", () => {
  const linked = (): Scene => new Scene(1, { ...WAITING, groups: 2, together: "with" }).begin();
  const [late, crashing] = [linked(), linked()];
  setUnit(late, "shop", "restarting");
  assert.ok(!movesWithin(late, 80_000));
  setUnit(late, "mail", "restarting");
  assert.ok(movesWithin(late, 15_000));
  setUnit(crashing, "mail", "restarting");
  assert.ok(!movesWithin(crashing, 4000));
  setUnit(crashing, "shop", "crashed");
  assert.ok(movesWithin(crashing, 4000));
});

test("a leader that is elected between two restarts does not renew the wait", () => {
  const scene = new Scene(1, WAITING).begin();
  setUnit(scene, "shop", "restarting");
  assert.ok(!movesWithin(scene, 70_000));
  setUnit(scene, "shop", null);
  scene.world.run(2000);
  const leader = scene.world.processes.find(leads) ?? assert.fail();
  scene.world.crash(leader);
  scene.world.run(3000);
  setUnit(scene, "shop", "restarting");
  assert.ok(movesWithin(scene, 22_000));
});

/** Its failover begins as soon as the site is down, and then waits 20 s for the services. */
function impatientScene(shape: Partial<ClusterShape> = {}): DataScene {
  const longHoldDown = withGroups((group) => ({ ...group, holdDownMs: 60_000 }));
  return new DataScene(1, LOSS, { dataWaitMs: 0, stopMs: 20_000, ...shape }, longHoldDown).settlesAt("a");
}

function returnsDuringFence(scene: DataScene, decide = (): void => undefined): void {
  const reconnect = scene.isolate("a");
  decide();
  scene.untilFence();
  reconnect();
}

test("an old site regains the ticket under a new epoch, once in a hold-down", () => {
  const scene = impatientScene();
  returnsDuringFence(scene);
  scene.settlesAt("a");
  assert.deepEqual([scene.group()?.ticket.epoch, scene.group()?.plan?.kind], [3, "rollback"]);
  assert.ok(scene.state.history.some(({ message }) => /failover of shop to b was called off/.test(message)));
  returnsDuringFence(scene);
  scene.writesAt("b");
});

test("the group fails over after all, without a hold, if the old site cannot be promoted again", () => {
  const scene = impatientScene();
  returnsDuringFence(scene);
  scene.until("a is given the ticket back", () => scene.group()?.plan?.kind === "rollback");
  scene.jobs("a").faults.set("promote", "fails");
  scene.until("b is primary", () => scene.group()?.routed?.site === "b", 120_000);
  assert.equal(scene.group()?.mode, "automatic");
});

test("a failover that is called off pages nobody", () => {
  const scene = impatientScene({ notify: true });
  const events: string[] = [];
  scene.world.watch({
    onEffect: (_, effect) => {
      if ("receiver" in effect && effect.kind !== "alarm")
        events.push(...effect.message.notices.map(({ event }) => event));
    },
  });
  returnsDuringFence(scene);
  scene.settlesAt("a");
  scene.world.run(10_000);
  assert.ok(events.includes("switch_done") && !events.includes("switch_failed"), events.join());
});

test("an old site that returns with a failing check delays the fence by at most 10 s", () => {
  // Without a `data.wait`, the fence waits for no returning site.
  const scene = impatientScene({ dataWaitMs: 3000 });
  returnsDuringFence(scene);
  scene.world.outside.set("shop/a/web", "silent");
  assert.equal(scene.group()?.plan?.cause, "silence");
  scene.movesTo("b", "shop", 14_000);
});

test("an old site regains nothing from a person's move, or where a hook may have powered it off", () => {
  const ordered = impatientScene();
  ordered.hold();
  returnsDuringFence(ordered, () => {
    ordered.world.run(3000);
    ordered.switchover("b", { primaryDown: true });
  });
  ordered.writesAt("b");
  const hooked = impatientScene({ powerOff: true });
  returnsDuringFence(hooked);
  hooked.writesAt("b");
});
