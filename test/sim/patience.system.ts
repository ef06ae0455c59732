/** A group moves when waiting will not help, and only then. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterShape } from "../../sim/document.js";
import { PATIENCE_ROUNDS, type PatienceRound } from "../../sim/fault-plan.js";
import { drawPatiencePlan, PATIENT_CLUSTER } from "../../sim/patience-rounds.js";
import { runSimulation } from "../../sim/run.js";
import { Violation } from "../../sim/violation.js";
import { DataScene, LOSS } from "./data-fixture.js";
import { withGroups } from "./failsafe-fixture.js";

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
