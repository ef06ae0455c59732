/** The site that a plan moves to fails just before the move, during it, or right after it. */
import assert from "node:assert/strict";
import { watchNewSite } from "../../sim/checks/new-site.js";
import type { ClusterShape } from "../../sim/document.js";
import { siteId } from "../../src/core/base/ids.js";
import type { GroupConfig } from "../../src/core/model/config.js";
import { currentStep } from "../../src/core/model/group.js";
import { movesOf } from "../../src/core/model/move.js";
import { LEASE_MS, Scene, scenario, withGroups } from "./failsafe-fixture.js";

const PATIENT_HOOK = { command: ["/bin/true"], timeoutMs: 30_000 };

function begin(seed: number, group: Partial<GroupConfig> = {}, shape: Partial<ClusterShape> = {}): Scene {
  const scene = new Scene(
    seed,
    shape,
    withGroups((one) => ({ ...one, holdDownMs: 60_000, ...group })),
  );
  watchNewSite(scene.world);
  return scene.begin();
}

function untilStep(scene: Scene, step: string): void {
  scene.until(`${step} runs`, () => {
    const plan = scene.group()?.plan;
    const record = plan?.status === "running" ? currentStep(plan) : null;
    return record?.step === step && record.status === "begun";
  });
}

const moves = (scene: Scene) => movesOf(scene.group() ?? assert.fail()).slice(1);
const story = (scene: Scene) => moves(scene).map(({ kind, to, status }) => `${kind} ${to} ${status}`);
const begunSteps = (scene: Scene) =>
  moves(scene)[0]?.steps.flatMap(({ step, attempt }) => (attempt > 0 ? step : []));

function expectRollback(scene: Scene, reason: RegExp, withinMs = 3 * LEASE_MS): void {
  scene.movesTo("a", "shop", withinMs);
  assert.deepEqual(story(scene), ["switchover b rolled_back", "rollback a done"]);
  assert.match(moves(scene)[0]?.endReason ?? "", reason);
}

scenario("a switchover to a site whose agent has just died never interrupts the old site", (seed) => {
  const scene = begin(seed);
  scene.host("b-1").kill();
  scene.switchover("b");
  scene.serves("a");
  expectRollback(scene, /target_down.*agent b-1/);
  assert.deepEqual(begunSteps(scene), ["precheck"]);
});

scenario("a switchover to a site whose service has just died stops nothing", (seed) => {
  const scene = begin(seed);
  scene.world.outside.set("shop/b/web", "silent");
  scene.switchover("b");
  scene.serves("a");
  expectRollback(scene, /target_down.*shop\/b\/web/);
  assert.deepEqual(begunSteps(scene), ["precheck"]);
});

scenario("a switchover is called off if the new agent reports, but does not hear the leader", (seed) => {
  const scene = begin(seed);
  scene.deaf("b-1");
  scene.switchover("b");
  scene.serves("a", 7000);
  expectRollback(scene, /no fresh, healthy answer: agent b-1/);
});

scenario("a leader that alone cannot reach the new site's service still moves the group", (seed) => {
  const scene = begin(seed);
  scene.world.outside.set("shop/b/web", "silent", scene.leader().id);
  scene.switchover("b");
  scene.movesTo("b");
});

scenario("the new site is asked again after a long drain", (seed) => {
  const scene = begin(seed, { drain: PATIENT_HOOK });
  scene.world.outside.hookMs.set("drain", 3000);
  scene.switchover("b");
  untilStep(scene, "drain");
  scene.world.run(2600);
  scene.host("b-1").kill();
  expectRollback(scene, /target_down.*agent b-1/);
  assert.deepEqual(begunSteps(scene), ["precheck", "drain"]);
});

for (const step of ["drain", "promote"] as const)
  scenario(`a hanging ${step} hook is stopped when the new site is lost`, (seed) => {
    const scene = begin(seed, { [step]: PATIENT_HOOK });
    scene.world.outside.hookMs.set(step, 25_000);
    scene.switchover("b");
    untilStep(scene, step);
    scene.world.run(50);
    scene.world.outside.hookMs.clear();
    scene.host("b-1").kill();
    expectRollback(scene, /after 1 attempt \[target_down\]/, 4 * LEASE_MS);
  });

for (const [who, group] of [
  ["the leader and agents", {}],
  ["agents alone", { route: [] }],
] as const)
  scenario(`a route step of ${who} ends when the new agent is lost after the fence began`, (seed) => {
    const scene = begin(seed, group);
    scene.switchover("b");
    scene.untilFence();
    scene.host("b-1").kill();
    expectRollback(scene, /^route .* after 1 attempt \[target_down\].*agent b-1/);
  });

scenario("a promote hook that restarts the service causes neither a rollback nor a failover", (seed) => {
  const scene = begin(seed, { promote: PATIENT_HOOK });
  const { outside } = scene.world;
  outside.hookMs.set("promote", 3000);
  scene.switchover("b");
  untilStep(scene, "promote");
  outside.set("shop/b/web", "refused");
  untilStep(scene, "route");
  scene.world.run(100);
  outside.set("shop/b/web", "up");
  scene.world.run(5000);
  assert.deepEqual(story(scene), ["switchover b done"]);
});

scenario("a failover whose new site is lost goes on to the next site", (seed) => {
  const scene = begin(seed, { failsafe: "off" }, { sites: 3 });
  scene.world.outside.set("shop/a/web", "refused");
  scene.untilFence();
  scene.host("b-1").kill();
  scene.movesTo("c", "shop", 3 * LEASE_MS);
});

scenario("a failover with nowhere else to go waits for its new site", (seed) => {
  const scene = begin(seed);
  scene.world.outside.set("shop/a/web", "refused");
  scene.untilFence();
  scene.host("b-1").kill();
  scene.world.run(5000);
  scene.host("b-1").start();
  scene.movesTo("b");
  assert.deepEqual(story(scene), ["failover b done"]);
});

for (const [what, shape] of [
  ["one group", {}],
  ["groups that move together", { groups: 2, together: "chain" }],
] as const)
  scenario(`a failover follows a switchover at once, and the next one waits: ${what}`, (seed) => {
    const scene = begin(seed, {}, shape);
    const { outside } = scene.world;
    scene.switchover("b");
    for (const { id } of scene.config.groups) scene.movesTo("b", id);
    const answer = scene.ask({ kind: "status", linearizable: false });
    assert.equal(answer.kind === "status" && answer.status.groups[0]?.readiness?.to, siteId("a"));
    assert.doesNotMatch(JSON.stringify(answer), /hold_down/);
    outside.set("shop/b/web", "refused");
    for (const { id } of scene.config.groups) scene.movesTo("a", id, 2 * LEASE_MS);
    outside.set("shop/b/web", "up");
    scene.world.run(2000);
    outside.set("shop/a/web", "refused");
    scene.serves("a");
    assert.equal(scene.group()?.notedCode, "hold_down");
  });

scenario("a failback still waits for the hold-down of a switchover", (seed) => {
  const scene = begin(seed, { holdDownMs: 6000 }, { failbackMs: 0 });
  scene.switchover("b");
  scene.movesTo("b");
  scene.serves("b", 5000);
  scene.movesTo("a");
});

/** The new site's agent is away for long enough to count as down, while that group's promote hook runs. */
function blipDuringPromote(scene: Scene, id: string, meanwhile = (): void => undefined): void {
  scene.world.outside.hookMs.set("promote", 4000);
  scene.until(`${id} is promoted`, () => scene.group(id)?.ticket.site === "b");
  meanwhile();
  scene.world.run(300);
  scene.host("b-1").kill();
  scene.world.run(2500);
  scene.host("b-1").start();
  for (const group of scene.config.groups) scene.movesTo("b", group.id);
  assert.equal(story(scene).length, 1);
}

scenario("a failover is not given up for a site that is down for a partner", (seed) => {
  const scene = begin(seed, { promote: PATIENT_HOOK }, { groups: 2, together: "chain" });
  scene.world.outside.set("mail/a/web", "refused");
  blipDuringPromote(scene, "shop");
});

scenario("a switchover does not hurry back to an old site that is lost", (seed) => {
  const scene = begin(seed, { promote: PATIENT_HOOK });
  scene.switchover("b");
  blipDuringPromote(scene, "shop", () => scene.host("a-1").kill());
});

function withPromotionCheck(seed: number, intervalMs: number, shape: Partial<ClusterShape> = {}): Scene {
  const check = { id: "db", required: false, forPromotion: true, intervalMs } as const;
  const edit = withGroups((group) => ({
    ...group,
    holdDownMs: 60_000,
    promote: PATIENT_HOOK,
    sites: group.sites.map((at) => ({
      ...at,
      targets: at.targets.flatMap((one) => [one, { ...one, ...check }]),
    })),
  }));
  return new Scene(seed, shape, edit).begin();
}

scenario("a switchover does not hurry back to old data once the new site has served", (seed) => {
  const scene = withPromotionCheck(seed, 100, { groups: 2, together: "chain" });
  scene.switchover("b");
  blipDuringPromote(scene, "mail", () => scene.world.outside.set("shop/a/db", "wrong"));
});

scenario("the old primary is not promoted on a verdict from before the switchover", (seed) => {
  const scene = withPromotionCheck(seed, 2000);
  scene.switchover("b");
  scene.movesTo("b");
  scene.world.outside.set("shop/a/db", "wrong");
  scene.world.outside.set("shop/b/web", "refused");
  scene.serves("b", 10_000);
  assert.equal(scene.group()?.notedCode, "no_candidate");
});

scenario("a forced failover holds back the next failover", (seed) => {
  const scene = begin(seed);
  const { outside } = scene.world;
  scene.hold();
  outside.set("shop/a/web", "refused");
  scene.world.run(LEASE_MS);
  scene.switchover("b", { primaryDown: true });
  scene.movesTo("b");
  scene.resume();
  outside.set("shop/a/web", "up");
  scene.world.run(2000);
  outside.set("shop/b/web", "refused");
  scene.serves("b");
  assert.equal(scene.group()?.notedCode, "hold_down");
});

scenario("a new site may fail its checks from the fence until its promotion", (seed) => {
  const scene = begin(seed);
  scene.switchover("b");
  scene.untilFence();
  const hear = scene.deaf("a-1");
  scene.world.outside.set("shop/b/web", "wrong");
  untilStep(scene, "promote");
  hear();
  scene.world.outside.set("shop/b/web", "up");
  scene.movesTo("b");
  assert.deepEqual(story(scene), ["switchover b done"]);
});

for (const [what, sites, to] of [
  ["fails over", 3, "c"],
  ["waits for it, if no other site is up", 2, "a"],
] as const)
  scenario(`a group whose primary is lost while a move is called off ${what}`, (seed) => {
    const scene = begin(seed, {}, { sites });
    scene.world.outside.set("shop/b/web", "refused");
    scene.switchover("b");
    scene.until("the move is called off", () => scene.group()?.plan?.status !== "running");
    scene.host("a-1").kill();
    scene.world.run(3 * LEASE_MS);
    if (to === "a") scene.host("a-1").start();
    scene.movesTo(to, "shop", 3 * LEASE_MS);
  });
