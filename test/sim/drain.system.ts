/** A planned move holds back new connections, and lets the running requests finish. */
import assert from "node:assert/strict";
import { watchDrains } from "../../sim/checks/drains.js";
import type { ClusterShape } from "../../sim/document.js";
import { Violation } from "../../sim/violation.js";
import { HOLD_BACK_MS } from "../../src/core/agent/drain.js";
import { currentStep } from "../../src/core/model/group.js";
import { movesOf } from "../../src/core/model/move.js";
import { DataScene } from "./data-fixture.js";
import { type Edit, Scene, scenario, withFailsafe, withGroups } from "./failsafe-fixture.js";

const PATIENT_HOOK = { command: ["/bin/true"], timeoutMs: 30_000 };

function begin(seed: number, shape: Partial<ClusterShape> = {}, edit?: Edit): Scene {
  const scene = new Scene(seed, { requests: "only", ...shape }, edit);
  watchDrains(scene.world, scene.hosts);
  return scene.begin();
}

function withPromoteHook(promote: typeof PATIENT_HOOK | null): Edit {
  return withGroups((group) => ({ ...group, promote }));
}

function holdsBack(scene: Scene, agent = "a-1"): boolean {
  const host = scene.host(agent);
  const { nowMs } = scene.world.agenda;
  return host.gates.get("shop")?.holdsBackSince(host.clock.monoMs(nowMs), nowMs) === true;
}

function untilStep(scene: Scene, step: string): void {
  scene.until(`${step} runs`, () => {
    const plan = scene.group()?.plan;
    const record = plan?.status === "running" ? currentStep(plan) : null;
    return record?.step === step && record.status === "begun";
  });
}

const moves = (scene: Scene) => movesOf(scene.group() ?? assert.fail()).slice(1);
const drains = (scene: Scene) =>
  moves(scene).map(({ kind, steps }) => `${kind} ${steps.find(({ step }) => step === "drain")?.status}`);

/** New connections stay held back until the old site's gate is shut. */
function holdsBackUntilShut(scene: Scene, agent = "a-1"): void {
  scene.until("new connections are held back", () => holdsBack(scene, agent));
  scene.until("that ends", () => !holdsBack(scene, agent));
  scene.world.run(20);
  if (scene.host(agent).passes("shop"))
    throw new Violation("S6 RequestsFinish", `${agent} lets new connections in before the fence`);
}

for (const requests of ["only", "with_hooks"] as const)
  scenario(`new connections are held back from the drain until the fence (${requests})`, (seed) => {
    const scene = begin(seed, { requests, fence: true });
    assert.ok(!holdsBack(scene));
    scene.switchover("b");
    holdsBackUntilShut(scene);
    scene.movesTo("b");
    assert.deepEqual(drains(scene), ["switchover done"]);
  });

scenario("they stay held back while a hook takes longer than the kernel's timer", (seed) => {
  const scene = begin(
    seed,
    {},
    withGroups((group) => ({ ...group, drain: PATIENT_HOOK })),
  );
  scene.world.outside.hookMs.set("drain", 2 * HOLD_BACK_MS);
  scene.switchover("b");
  holdsBackUntilShut(scene);
});

scenario("they stay held back while a dead leader is replaced", (seed) => {
  const scene = begin(seed, {}, withFailsafe("always"));
  scene.switchover("b");
  scene.until("new connections are held back", () => holdsBack(scene));
  scene.world.crash(scene.leader());
  scene.until("that ends", () => !holdsBack(scene) || !scene.host("a-1").passes("shop"));
  scene.world.run(20);
  assert.ok(!scene.host("a-1").passes("shop"));
  scene.movesTo("b");
});

scenario("without any witness, clients get in again, and a later fence waits for them too", (seed) => {
  const scene = begin(seed);
  scene.switchover("b");
  scene.until("new connections are held back", () => holdsBack(scene));
  const restart = scene.stopWitnesses();
  scene.world.run(HOLD_BACK_MS + 3000);
  if (holdsBack(scene)) throw new Violation("S6 HoldingBackEnds", "clients are held back without a leader");
  restart();
  scene.movesTo("b");
});

scenario("a move that is called off lets clients in as soon as the old site is promoted again", (seed) => {
  const hooks = withGroups((group) => ({ ...group, drain: PATIENT_HOOK, promote: PATIENT_HOOK }));
  const scene = begin(seed, {}, hooks);
  scene.world.outside.hookMs.set("drain", 25_000).set("promote", 1000);
  scene.switchover("b");
  scene.until("new connections are held back", () => holdsBack(scene));
  scene.host("b-1").kill();
  untilStep(scene, "promote");
  scene.world.run(500);
  if (!holdsBack(scene)) throw new Violation("S6 RequestsFinish", "clients reach a service that is drained");
  scene.movesTo("a");
  scene.world.run(300);
  if (holdsBack(scene)) throw new Violation("S6 HoldingBackEnds", "clients are held back after the rollback");
});

scenario("without a drain hook, a move that is called off holds nobody back for the promotion", (seed) => {
  const hook = withGroups((group) => ({ ...group, promote: PATIENT_HOOK }));
  const scene = begin(seed, {}, hook);
  scene.world.outside.hookMs.set("promote", 20_000);
  scene.switchover("b");
  scene.until("new connections are held back", () => holdsBack(scene));
  scene.insist({ kind: "abort", group: "shop", by: "ann", reason: "" });
  untilStep(scene, "promote");
  scene.world.run(1000);
  if (holdsBack(scene))
    throw new Violation("S6 HoldingBackEnds", "clients are kept from a service that nothing has stopped");
  scene.movesTo("a");
});

scenario("a rollback drains a new site that has begun to serve", (seed) => {
  const scene = begin(seed);
  scene.switchover("b");
  scene.untilOpen("b", 10_000);
  scene.insist({ kind: "abort", group: "shop", by: "ann", reason: "" });
  scene.movesTo("a");
  if (drains(scene).join() !== "switchover done,rollback done")
    throw new Violation("S6 RequestsFinish", `the drains were: ${drains(scene)}`);
});

scenario("an agent that does not answer delays the move, and does not fail it", (seed) => {
  const scene = begin(seed, { agents: 2, anyAgent: true }, withFailsafe("off"));
  scene.deaf("a-2");
  scene.switchover("b");
  scene.until("the move ends", () => moves(scene).length > 0);
  if (moves(scene)[0]?.status !== "done")
    throw new Violation("S6 GivenUpTooSoon", `${moves(scene)[0]?.endReason}`);
});

scenario("neither a failover nor a switchover from a down site waits for requests", (seed) => {
  const scene = begin(seed);
  scene.world.outside.set("shop/a/web", "refused");
  scene.movesTo("b");
  scene.world.outside.set("shop/a/web", "up");
  scene.hold();
  scene.world.outside.set("shop/b/web", "refused");
  scene.world.run(3000);
  scene.switchover("a");
  scene.movesTo("a");
  assert.deepEqual(drains(scene), ["failover undefined", "switchover undefined"]);
});

scenario("a lease that only lapses resets no connection", (seed) => {
  const scene = begin(seed, {}, withFailsafe("off"));
  scene.hold();
  const hear = scene.deaf("a-1");
  scene.untilOpen("");
  hear();
  scene.untilOpen("a");
});

scenario(
  "a database is drained only after the requests, and its fence waits for no further probe",
  (seed) => {
    const hook = withGroups((group) => ({ ...group, drain: PATIENT_HOOK }));
    const scene = new DataScene(seed, "none", { requests: "only" }, hook);
    watchDrains(scene.world, scene.hosts);
    scene.settlesAt("a");
    scene.world.outside.hookMs.set("drain", 1700);
    scene.switchover("b");
    scene.writesAt("b");
    const [drain, fence] = moves(scene)[0]?.steps.slice(1) ?? [];
    assert.equal(fence?.begunAtMs, drain?.finishedAtMs);
  },
);

scenario("a promoted database lets clients in without another word from the leader", (seed) => {
  const scene = new DataScene(seed, "none", {}, withPromoteHook(null)).settlesAt("a");
  scene.switchover("b");
  scene.until("b acknowledges writes", () => scene.at("b").mayAcknowledge);
  scene.deaf("b-1");
  scene.untilOpen("b", 500);
});

for (const owner of ["agent", "leader"])
  scenario(`clients of a promoted database wait for the ${owner}'s promote hook`, (seed) => {
    const hook = withPromoteHook(owner === "leader" ? PATIENT_HOOK : null);
    const scene = new DataScene(seed, "none", {}, hook).settlesAt("a");
    if (owner === "agent") scene.host("b-1").hookMs = [3000, 3000];
    scene.world.outside.hookMs.set("promote", 6000);
    scene.switchover("b");
    scene.until("b acknowledges writes", () => scene.at("b").mayAcknowledge);
    scene.world.run(2000);
    if (scene.host("b-1").passes("shop"))
      throw new Violation("S6 PromotionComesFirst", "clients get in while the hook runs");
    scene.movesTo("b");
  });
