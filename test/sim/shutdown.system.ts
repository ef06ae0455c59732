/** A host that shuts down in order moves its groups away first. */
import assert from "node:assert/strict";
import { ENDS, MOVES_FIRST, watchShutdowns } from "../../sim/checks/shutdowns.js";
import type { ClusterShape } from "../../sim/document.js";
import { Violation } from "../../sim/violation.js";
import { SHUTDOWN_PATIENCE_MS, SHUTDOWN_WAIT_MS } from "../../src/core/agent/shutdown.js";
import { movesOf } from "../../src/core/model/move.js";
import { DataScene, LOSS } from "./data-fixture.js";
import { type Edit, LEASE_MS, Scene, scenario, withGroups } from "./failsafe-fixture.js";

const HOUR_MS = 3_600_000;
const STOP_MS = 15_000;
const PATIENT_HOOK = { command: ["/bin/true"], timeoutMs: 300_000 };
const withHoldDown = withGroups((group) => ({ ...group, holdDownMs: HOUR_MS }));

function watched<S extends Scene>(scene: S): S {
  watchShutdowns(scene.world, scene.hosts);
  return scene;
}

const begin = (seed: number, shape: Partial<ClusterShape> = {}, edit?: Edit) =>
  watched(new Scene(seed, { tickMs: 50, ...shape }, edit)).begin();

const withData = (seed: number, loss: number | "none", shape: Partial<ClusterShape> = {}) =>
  watched(new DataScene(seed, loss, shape, withHoldDown)).settlesAt("a");

function shutDown(scene: Scene, agents: string[], withinMs = SHUTDOWN_PATIENCE_MS + 4000) {
  for (const agent of agents) scene.host(agent).shutDown();
  if (!scene.world.runUntil(() => agents.every((agent) => !scene.host(agent).isPowered), withinMs))
    throw new Violation(ENDS, `${agents} did not shut down within ${withinMs} ms`);
}

function expectMoves(scene: Scene, expected: string[], id = "shop") {
  const moves = movesOf(scene.group(id) ?? assert.fail()).slice(1);
  const seen = moves.map(({ kind, to, status }) => `${kind} to ${to} ${status}`);
  if (scene.group(id)?.plan?.status === "running") seen.push("another");
  if (seen.join() !== expected.join()) throw new Violation(MOVES_FIRST, `the moves of ${id} are [${seen}]`);
}

function boot(scene: Scene, agent: string) {
  scene.host(agent).start();
  const target = `shop/${agent[0]}/agent ${agent}`;
  scene.until(`${agent} is back`, () =>
    Object.values(scene.state.witnesses).every(({ observations }) => observations[target]?.opinion === "up"),
  );
}

scenario("the hosts reboot in turn, without waiting for stability or a hold-down", (seed) => {
  const scene = begin(seed, { stopMs: STOP_MS, requests: "with_hooks", budget: 1 }, withHoldDown);
  scene.apply(withGroups((group) => ({ ...group, stabilityMs: HOUR_MS })));
  for (const agent of ["a-1", "b-1", "a-1"]) {
    shutDown(scene, [agent]);
    scene.world.run(3 * LEASE_MS);
    boot(scene, agent);
  }
  expectMoves(scene, ["switchover to b done", "switchover to a done", "switchover to b done"]);
  assert.equal(scene.group()?.lastSwitchAtMs, null);
});

scenario("a shutdown move does not wait for the hold-down of a failover", (seed) => {
  const scene = begin(seed, {}, withHoldDown);
  scene.host("a-1").powerOff();
  scene.movesTo("b");
  boot(scene, "a-1");
  shutDown(scene, ["b-1"]);
  expectMoves(scene, ["failover to b done", "switchover to a done"]);
});

scenario("the note on a hold-down names the command that moves the group", (seed) => {
  const scene = begin(seed, {}, withHoldDown);
  scene.host("a-1").powerOff();
  scene.movesTo("b");
  boot(scene, "a-1");
  scene.host("b-1").powerOff();
  scene.until("that is noted", () => scene.group()?.notedCode === "hold_down");
  const command = "`pointsman switchover shop --to a --primary-down --wait`";
  assert.ok(scene.state.history.some(({ message }) => message.includes(command)));
});

scenario("groups that move together move away together", (seed) => {
  const scene = begin(seed, { groups: 2, together: "chain" });
  scene.apply(withGroups((group) => ({ ...group, stabilityMs: HOUR_MS })));
  shutDown(scene, ["a-1"]);
  for (const { id } of scene.config.groups) expectMoves(scene, ["switchover to b done"], id);
});

scenario("a standby's shutdown moves nothing, and hardly waits", (seed) => {
  const scene = begin(seed);
  shutDown(scene, ["b-1"], SHUTDOWN_PATIENCE_MS - LEASE_MS);
  scene.serves("a");
  expectMoves(scene, []);
});

scenario("a site that another of its hosts keeps up keeps its groups", (seed) => {
  const scene = begin(seed, { agents: 2, anyAgent: true });
  shutDown(scene, ["a-1"]);
  scene.serves("a");
  expectMoves(scene, []);
  shutDown(scene, ["a-2"]);
  expectMoves(scene, ["switchover to b done"]);
});

scenario("a hold prevents the shutdown move, and pages nobody before the site is down", (seed) => {
  const scene = begin(seed);
  scene.hold();
  scene.host("a-1").shutDown();
  scene.serves("a", SHUTDOWN_PATIENCE_MS - LEASE_MS);
  if (scene.group()?.notedCode !== null) throw new Violation(MOVES_FIRST, `${scene.group()?.notedCode}`);
  scene.until("a is off", () => !scene.host("a-1").isPowered, 4000);
  expectMoves(scene, []);
});

scenario("a group that needs approval proposes only the failover", (seed) => {
  const scene = begin(seed);
  scene.apply(withGroups((group) => ({ ...group, mode: "approve" })));
  scene.host("a-1").shutDown();
  scene.until("a switch is proposed", () => scene.group()?.proposal != null);
  assert.equal(scene.group()?.proposal?.plan, "failover");
});

scenario("a spent budget prevents the shutdown move", (seed) => {
  const scene = begin(seed);
  scene.apply(withGroups((group) => ({ ...group, budget: { switches: 1, withinMs: HOUR_MS } })));
  scene.host("a-1").powerOff();
  scene.movesTo("b");
  boot(scene, "a-1");
  shutDown(scene, ["b-1"]);
  expectMoves(scene, ["failover to b done"]);
});

scenario("without a leader, the shutdown proceeds, and a failover follows", (seed) => {
  const scene = begin(seed);
  const restart = scene.stopWitnesses();
  shutDown(scene, ["a-1"]);
  restart();
  scene.movesTo("b");
  expectMoves(scene, ["failover to b done"]);
});

scenario("a new leader finishes the shutdown move", (seed) => {
  const scene = begin(seed, { requests: "only" });
  scene.host("a-1").shutDown();
  scene.until("it begins", () => scene.group()?.plan?.status === "running");
  scene.world.crash(scene.leader());
  scene.until("a is off", () => !scene.host("a-1").isPowered);
  expectMoves(scene, ["switchover to b done"]);
});

scenario("a move that begins as the patience runs out is still waited for", (seed) => {
  const scene = begin(
    seed,
    {},
    withGroups((group) => ({ ...group, drain: PATIENT_HOOK })),
  );
  scene.world.outside.hookMs.set("drain", 2 * SHUTDOWN_PATIENCE_MS);
  const listen = scene.deaf("a-1");
  scene.host("a-1").shutDown();
  scene.world.run(SHUTDOWN_PATIENCE_MS + 200);
  listen();
  scene.until("a is off", () => !scene.host("a-1").isPowered);
  if (scene.group()?.plan?.status === "running") throw new Violation(MOVES_FIRST, "a is off in mid-move");
});

scenario("a site that is shutting down is not chosen", (seed) => {
  const scene = begin(seed, { sites: 3 });
  scene.host("b-1").shutDown();
  scene.world.run(100);
  shutDown(scene, ["a-1"]);
  expectMoves(scene, ["switchover to c done"]);
});

for (const loss of [LOSS, "none"] as const) {
  scenario(`both hosts shut down at once, and the data is whole afterwards (${loss})`, (seed) => {
    const scene = withData(seed, loss);
    scene.host("a-1").shutDown();
    scene.world.run((seed % 5) * 40);
    shutDown(scene, ["b-1"], 3 * SHUTDOWN_PATIENCE_MS);
    scene.until("a is off", () => !scene.host("a-1").isPowered);
    const site = scene.group()?.source?.site ?? assert.fail();
    for (const agent of ["a-1", "b-1"]) scene.host(agent).start();
    scene.until("a database writes", () => ["a", "b"].some((one) => scene.at(one).mayAcknowledge), 30_000);
    assert.ok(scene.at(site).log.length > 0);
  });

  scenario(
    `a database is drained, and its old primary is not rejoined before it is off (${loss})`,
    (seed) => {
      const scene = withData(seed, loss);
      scene.host("a-1").shutDown();
      scene.until("a is off", () => !scene.host("a-1").isPowered || scene.at("a").following === "b");
      if (scene.host("a-1").isPowered) throw new Violation(MOVES_FIRST, "a rejoins while it shuts down");
      expectMoves(scene, ["switchover to b done"]);
      assert.equal(scene.group()?.plan?.loss?.basis, "drained");
      scene.host("a-1").start();
      scene.settlesAt("b");
    },
  );
}

scenario("without a fit standby, the shutdown proceeds", (seed) => {
  const scene = withData(seed, "none");
  scene.at("b").ailments.add("stalled");
  scene.untilSynced("");
  shutDown(scene, ["a-1"]);
  expectMoves(scene, []);
});

scenario("a synchronous primary stops waiting for its standby before that stops", (seed) => {
  const scene = withData(seed, "none");
  let isWaitedFor = true;
  scene.host("b-1").shutDown(() => {
    isWaitedFor = scene.jobs("a").read().waitsFor?.length !== 0;
  });
  scene.until("b is off", () => !scene.host("b-1").isPowered);
  if (isWaitedFor) throw new Violation(MOVES_FIRST, "commits wait for a standby that is off");
  assert.deepEqual(scene.group()?.source?.synced, []);
  scene.host("b-1").start();
  scene.untilSynced("b");
});

scenario("with `strict`, the last standby stays synced", (seed) => {
  const scene = withData(seed, "none", { dataStrict: true });
  shutDown(scene, ["b-1"]);
  scene.world.run(3000);
  if (scene.group()?.source?.synced.join() !== "b") throw new Violation(MOVES_FIRST, "b was dropped");
});

scenario("with `strict`, a shutdown move ends although the new primary has no standby", (seed) => {
  const scene = withData(seed, "none", { dataStrict: true });
  shutDown(scene, ["a-1"], SHUTDOWN_WAIT_MS + 5000);
  scene.host("a-1").start();
  scene.settlesAt("b");
  expectMoves(scene, ["switchover to b done"]);
});

scenario("a failed shutdown move is followed by a failover", (seed) => {
  const scene = begin(
    seed,
    {},
    withGroups((group) => ({ ...group, drain: PATIENT_HOOK })),
  );
  scene.world.outside.hooks.set("drain", "fails");
  shutDown(scene, ["a-1"], SHUTDOWN_WAIT_MS);
  scene.movesTo("b");
  expectMoves(scene, ["switchover to b failed", "failover to b done"]);
});

scenario("the shutdown does not wait beyond its limit for a slow move", (seed) => {
  const scene = begin(
    seed,
    {},
    withGroups((group) => ({ ...group, promote: PATIENT_HOOK })),
  );
  scene.world.outside.hookMs.set("promote", SHUTDOWN_WAIT_MS + 15_000);
  shutDown(scene, ["a-1"], SHUTDOWN_WAIT_MS + 8000);
  scene.movesTo("b");
});

scenario("a failover does not wait out the grace period of services that a shutdown has stopped", (seed) => {
  const scene = begin(seed, { stopMs: STOP_MS });
  scene.hold();
  shutDown(scene, ["a-1"]);
  scene.resume();
  if (!scene.world.runUntil(() => scene.hosts.open("shop").join() === "b", STOP_MS / 2))
    throw new Violation(MOVES_FIRST, "the failover waits for services that have stopped");
});

/** A shutdown is cancelled, and a later process runs the services and freezes. Returns the first one's last reports. */
function restartAfterShutdown(scene: Scene): () => void {
  const services = scene.host("a-1").services.get("shop") ?? assert.fail();
  const kept: (() => void)[] = [];
  scene.hold();
  scene.host("a-1").shutDown();
  scene.until("the services begin to stop", () => !services.isUp);
  const stopKeeping = scene.intercept(({ kind, agent }, deliver) => {
    if (kind === "report" && agent === "a-1") kept.push(deliver);
    return kind === "report" && agent === "a-1";
  });
  scene.until("they have stopped", () => services.state === "stopped");
  scene.world.run(100);
  scene.host("a-1").kill();
  scene.world.run(20);
  stopKeeping();
  scene.host("a-1").start();
  scene.until("they run again", () => services.isUp);
  scene.host("a-1").freeze();
  scene.world.run(20);
  return () => {
    for (const deliver of kept) deliver();
  };
}

scenario("a new leader does wait for those of a later process", (seed) => {
  const scene = begin(seed, { stopMs: STOP_MS });
  const deliverLate = restartAfterShutdown(scene);
  scene.world.crash(scene.leader());
  scene.resume();
  deliverLate();
  scene.movesTo("b", "shop", 2 * STOP_MS);
});

scenario("nor does a late report count after this leader has heard a later process", (seed) => {
  const scene = begin(seed, { stopMs: STOP_MS });
  restartAfterShutdown(scene)();
  scene.resume();
  scene.movesTo("b", "shop", 2 * STOP_MS);
});

scenario("after a cancelled shutdown, the next process starts no services without a leader", (seed) => {
  const scene = begin(seed, { stopMs: STOP_MS });
  scene.hold();
  scene.host("a-1").shutDown();
  scene.until("the services stop", () => scene.host("a-1").services.get("shop")?.state === "stopped");
  scene.world.run(100);
  scene.apart("a-1");
  scene.reload("a-1");
  scene.world.run(LEASE_MS);
  scene.resume();
  scene.movesTo("b", "shop", 2 * STOP_MS);
});
