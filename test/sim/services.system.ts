/**
 * Services under the lease (docs/guides/services.md). The scene's checkers catch both an overlap and a needless stop.
 */
import assert from "node:assert/strict";
import { withStop } from "../../sim/config-edits.js";
import type { ClusterShape } from "../../sim/document.js";
import { beforeEnabling } from "../../sim/enable-rounds.js";
import type { ServiceManager } from "../../sim/hosts/service-manager.js";
import { epoch, siteId } from "../../src/core/base/ids.js";
import { type Edit, LEASE_MS, Scene, scenario, withGroups } from "./failsafe-fixture.js";

const STOP_MS = 6000;

function serving(seed: number, shape: Partial<ClusterShape> = {}, first?: Edit): Scene {
  const scene = new Scene(seed, { stopMs: STOP_MS, tickMs: 50, ...shape }, first).begin();
  assert.ok(at(scene, "a").isUp);
  return scene;
}

function at(scene: Scene, site: string, group = "shop"): ServiceManager {
  return scene.host(`${site}-1`).services.get(group) ?? assert.fail();
}

function runsAt(scene: Scene, site: string, withinMs?: number): void {
  scene.movesTo(site, "shop", withinMs);
  scene.until(`the services run at ${site}`, () => at(scene, site).isUp, 2 * LEASE_MS);
}

function keepsRunning(scene: Scene, forMs: number): void {
  assert.ok(!scene.world.runUntil(() => !at(scene, "a").isUp, forMs), "the services were stopped");
}

function stopOf(stopMs: number): Edit {
  return withGroups((group) => withStop(group, stopMs));
}

function untilHold(scene: Scene, reason: RegExp): void {
  scene.until("the group is on hold", () => scene.group()?.mode === "hold");
  const { plan, holdReason } = scene.group() ?? assert.fail();
  assert.match(`epoch ${plan?.epoch}: ${plan?.endReason}; ${holdReason}`, reason);
}

/** The agent starts and finds services that have never had a lease. */
function findRunning(scene: Scene, site: string): void {
  scene.host(`${site}-1`).powerOff();
  at(scene, site).setDeadline(Number.POSITIVE_INFINITY);
  at(scene, site).state = "started";
  scene.host(`${site}-1`).start();
}

scenario("a planned move waits for the stop, but not for the grace period", (seed) => {
  const scene = serving(seed);
  scene.switchover("b");
  runsAt(scene, "b", STOP_MS - LEASE_MS);
});

scenario("a failover waits for the services of a frozen agent", (seed) => {
  const scene = serving(seed, { failsafe: "off", stopMs: 1500 });
  scene.host("a-1").freeze();
  runsAt(scene, "b");
});

scenario("a new leader waits for services that it has never heard of", (seed) => {
  const scene = serving(seed, { failsafe: "off" });
  scene.host("a-1").kill();
  scene.world.crash(scene.leader());
  runsAt(scene, "b");
});

scenario("the wait covers a long stop on the slowest clock", (seed) => {
  const scene = serving(seed, { failsafe: "off", stopMs: 15_000 });
  scene.host("a-1").clock.setRate(scene.world.agenda.nowMs, 0.95);
  scene.host("a-1").kill();
  runsAt(scene, "b", 30_000);
});

for (const stopMs of [1000, 0])
  scenario(`the ticket keeps the longest stop when it is raised, and then set to ${stopMs}`, (seed) => {
    const scene = serving(seed, { stopMs: 1000 });
    scene.hold();
    scene.apply(stopOf(STOP_MS));
    keepsRunning(scene, LEASE_MS);
    scene.host("a-1").freeze();
    scene.apply(stopOf(stopMs));
    scene.resume();
    scene.until(
      "the failover ends",
      () => scene.group()?.ticket.site === "b" && scene.group()?.plan?.status !== "running",
    );
    assert.equal(at(scene, "b").state, stopMs === 0 ? "stopped" : "started");
  });

scenario("a short lapse stops nothing, and after a long one the services start again", (seed) => {
  const scene = serving(seed, { failsafe: "off" });
  scene.hold();
  const heal = scene.apart("a-1");
  keepsRunning(scene, STOP_MS - LEASE_MS);
  scene.until("they stop", () => at(scene, "a").state === "stopped");
  heal();
  runsAt(scene, "a");
});

scenario("restarts of the agent stop nothing, and a reboot starts the services", (seed) => {
  const scene = serving(seed);
  const host = scene.host("a-1");
  scene.hold();
  for (const end of ["handOver", "kill", "stop"] as const) {
    host[end]();
    host.start();
    keepsRunning(scene, LEASE_MS);
  }
  host.powerOff();
  host.start();
  runsAt(scene, "a");
});

scenario("a higher membership version stops nothing, and promises extend the deadline", (seed) => {
  const scene = serving(seed, { stopMs: 1500 });
  scene.crash("b-1");
  keepsRunning(scene, 2 * LEASE_MS);
  scene.stopWitnesses();
  keepsRunning(scene, 4 * LEASE_MS);
});

scenario("services start again after a deadline that was written too late", (seed) => {
  const scene = serving(seed, { stopMs: 600 });
  scene.hold();
  scene.host("a-1").freezeBeforeDeadline();
  scene.until("they begin to stop", () => !at(scene, "a").isUp);
  scene.host("a-1").thaw();
  runsAt(scene, "a");
});

scenario("a failed stop rolls a planned move back", (seed) => {
  const scene = serving(seed);
  at(scene, "a").failing.add("stop");
  scene.switchover("b");
  scene.until("the rollback begins", () => scene.group()?.plan?.kind === "rollback");
  runsAt(scene, "a");
  at(scene, "a").failing.clear();
  scene.switchover("b");
  runsAt(scene, "b");
});

scenario("a failed stop is heard even if the cluster was long without a leader", (seed) => {
  const scene = serving(seed, { failsafe: "off", stopMs: 2500 });
  at(scene, "a").failing.add("stop");
  const hear = scene.apart("a-1");
  scene.untilFence();
  const heals = scene.world.processes.map(({ id }, i, all) => scene.cut(id, all.at(i - 1)?.id ?? id));
  scene.world.run(8 * LEASE_MS);
  for (const heal of heals) heal();
  scene.leader();
  scene.world.run(LEASE_MS);
  hear();
  untilHold(scene, /stop_failed/);
});

for (const remedy of ["healthy again", "powered off", "unmounted"])
  scenario(`a failed stop holds a failover, which is resumed with the old site ${remedy}`, (seed) => {
    const scene = serving(seed, { stopMs: 2500 });
    at(scene, "a").failing.add("stop");
    scene.world.outside.set("shop/a/web", "refused");
    untilHold(scene, /stop_failed.*a-1: the disk is still mounted/);
    scene.resume();
    untilHold(scene, /epoch 3.*stop_failed/);
    if (remedy === "healthy again") scene.world.outside.set("shop/a/web", "up");
    else if (remedy === "powered off") scene.host("a-1").powerOff();
    else at(scene, "a").failing.clear();
    if (remedy === "healthy again") scene.world.run(3 * LEASE_MS);
    scene.resume();
    runsAt(scene, remedy === "healthy again" ? "a" : "b");
  });

scenario("a host whose stop failed while it was cut off can take over again", (seed) => {
  const scene = serving(seed, { stopMs: 1500 });
  at(scene, "a").failing.add("stop");
  const heal = scene.apart("a-1");
  runsAt(scene, "b");
  heal();
  scene.switchover("a");
  runsAt(scene, "a");
});

scenario("a failover whose start failed can be resumed at the same site", (seed) => {
  const scene = serving(seed, { onFailure: "wait" });
  at(scene, "b").failing.add("start");
  scene.world.outside.set("shop/a/web", "refused");
  untilHold(scene, /start_failed/);
  scene.world.run(2 * LEASE_MS);
  at(scene, "b").failing.clear();
  scene.resume();
  runsAt(scene, "b");
});

for (const rule of ["F6", "F9"])
  scenario(
    `${rule}: a failsafe membership ends only when the services on its promises have stopped`,
    (seed) => {
      const scene = serving(seed, { stopMs: 2500, failsafe: "off" });
      const backup = scene.state;
      scene.apply(withGroups(({ failsafe: _, ...group }) => group));
      scene.untilPanel(["b-1"]);
      scene.apart("a-1");
      const hear = scene.deaf("b-1");
      if (rule === "F9") {
        scene.replaceCluster(backup);
        scene.switchover("b", { primaryDown: true });
      }
      keepsRunning(scene, 5 * LEASE_MS);
      hear();
      runsAt(scene, "b");
    },
  );

for (const host of ["heard", "cut off", "stuck"])
  scenario(`F9: a backup names the wrong primary, and the right one is ${host}`, (seed) => {
    const scene = serving(seed, { failsafe: "off" });
    const backup = scene.state;
    scene.switchover("b");
    runsAt(scene, "b");
    if (host === "cut off") scene.apart("b-1");
    if (host === "stuck") at(scene, "b").failing.add("stop");
    scene.replaceCluster(backup);
    scene.resume();
    if (host === "stuck") {
      scene.world.run(2 * STOP_MS);
      assert.equal(at(scene, "a").state, "stopped");
      at(scene, "b").failing.clear();
    }
    runsAt(scene, "a");
  });

scenario("a renamed group waits for the services of its former name", (seed) => {
  const scene = serving(seed, { groups: 2 }, (config) => ({ ...config, groups: config.groups.slice(0, 1) }));
  const renamed = scene.whole.groups.slice(1).map((group) => ({ ...group, mode: "hold" as const }));
  scene.apply((config) => ({ ...config, groups: renamed }));
  scene.switchover("b", { group: "mail" });
  scene.until("the new name runs", () => at(scene, "b", "mail").state !== "stopped");
  assert.equal(at(scene, "a").state, "stopped");
});

scenario("services that ran before the first ticket neither stop nor delay it", (seed) => {
  const scene = new Scene(seed, { stopMs: 60_000 });
  // Left by an earlier cluster, or by a plan that waits for the first ticket.
  scene.host("a-1").memory = { shop: { seen: epoch(1), own: epoch(1) } };
  findRunning(scene, "a");
  keepsRunning(scene, 5 * LEASE_MS);
  runsAt(scene, "a");
});

scenario("services without a lease stop at a standby that once expected the ticket", (seed) => {
  const scene = serving(seed);
  scene.hosts.onChange = () => undefined;
  scene.host("b-1").memory = { shop: { seen: epoch(2), own: epoch(2) } };
  findRunning(scene, "b");
  scene.until("they stop", () => at(scene, "b").state === "stopped");
});

scenario("services keep running at a primary whose group does not use its agents yet", (seed) => {
  const unfenced = withGroups((group) =>
    group.id === "shop" ? { ...group, fence: { kind: "none" } } : group,
  );
  const scene = new Scene(seed, { stopMs: STOP_MS, groups: 2 }, unfenced);
  for (const site of ["b", "a"]) {
    scene.switchover(site);
    scene.until("it has moved", () => scene.group()?.routed?.site === site);
  }
  findRunning(scene, "a");
  keepsRunning(scene, LEASE_MS);
  scene.apply(() => scene.whole);
  keepsRunning(scene, 2 * LEASE_MS);
  runsAt(scene, "a");
});

/** The group only observes. Clients are sent to b, and the services are enabled and running at `sites`. */
function observed(seed: number, sites: readonly string[]): Scene {
  const shape = { stopMs: STOP_MS, tickMs: 50, failsafe: "always" } as const;
  const scene = new Scene(seed, shape, (config) => beforeEnabling(config, "observe"));
  // Pointsman promises nothing about services that ran at two sites before it came.
  if (sites.length > 1) scene.hosts.onChange = () => undefined;
  scene.world.outside.serve("shop", siteId("b"));
  for (const host of scene.hosts.all) {
    host.powerOff();
    host.removeAgent();
  }
  for (const site of sites) {
    at(scene, site).setDeadline(Number.POSITIVE_INFINITY);
    at(scene, site).state = "started";
  }
  for (const host of scene.hosts.all) host.start();
  scene.world.run(4 * LEASE_MS);
  for (const site of sites) {
    assert.ok(at(scene, site).isUp);
    at(scene, site).isEnabled = true;
  }
  return scene;
}

scenario("an observed group starts nothing at a standby, and lets a person do so", (seed) => {
  const scene = observed(seed, ["b"]);
  assert.equal(at(scene, "a").state, "stopped");
  assert.equal(at(scene, "a").untilMonoMs, Number.POSITIVE_INFINITY);
});

scenario("enabling binds the services where clients are sent, and stops them elsewhere", (seed) => {
  const scene = observed(seed, ["a", "b"]);
  scene.apply(() => scene.whole);
  assert.ok(!scene.world.runUntil(() => !at(scene, "b").isUp, 6 * LEASE_MS), "the services were stopped");
  runsAt(scene, "b");
  assert.ok(!at(scene, "b").runsWithoutLease);
  assert.equal(at(scene, "a").state, "stopped");
});

scenario("services that a restored disk has started stop without a leader", (seed) => {
  const scene = observed(seed, ["b"]);
  const standby = scene.host("a-1");
  const backup = standby.memory;
  scene.apply(() => scene.whole);
  runsAt(scene, "b");
  scene.world.run(3 * LEASE_MS);
  scene.hosts.onChange = () => undefined;
  standby.powerOff();
  standby.memory = backup;
  standby.powerOff();
  at(scene, "a").isEnabled = true;
  for (const process of scene.world.processes) scene.world.crash(process);
  standby.start();
  assert.ok(at(scene, "a").isUp);
  scene.world.run(10_000);
  assert.equal(at(scene, "a").state, "stopped");
});

scenario("services that run only where no client is sent leave the first primary to a person", (seed) => {
  const scene = observed(seed, ["a"]);
  scene.apply(() => scene.whole);
  keepsRunning(scene, 6 * LEASE_MS);
  assert.equal(scene.group()?.ticket.site, null);
});
