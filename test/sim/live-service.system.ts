/** Observing a live service, enabling it, and adding agents to it. */
import assert from "node:assert/strict";
import { watchLiveService } from "../../sim/checks/live-service.js";
import type { ClusterShape } from "../../sim/document.js";
import { beforeEnabling, type LiveStart } from "../../sim/enable-rounds.js";
import { Violation } from "../../sim/violation.js";
import { FIRST_WORD_MS } from "../../src/core/agent/bypass.js";
import { siteId } from "../../src/core/base/ids.js";
import { newConfigRefusal } from "../../src/core/state-machine/apply-config.js";
import { titleOf } from "../../src/kinds/notifiers/title.js";
import { LEASE_MS, Scene, scenario, withGroups } from "./failsafe-fixture.js";

/** Site b serves, although a is preferred, and no agent has run. */
function live(seed: number, from: LiveStart, shape: Partial<ClusterShape> = {}): Scene {
  const scene = new Scene(seed, shape, (config) => beforeEnabling(config, from));
  watchLiveService(scene.world, scene.hosts);
  for (const { id } of scene.config.groups) scene.world.outside.serve(id, siteId("b"));
  for (const host of scene.hosts.all) host.removeAgent();
  scene.until("b is known to serve", () => {
    const group = scene.group();
    return group?.observed?.site === "b" || group?.plan?.status === "done";
  });
  return scene;
}

const at = (scene: Scene, site: string) => scene.hosts.all.filter((host) => host.site === site);
const first = (scene: Scene, site: string) => at(scene, site)[0] ?? assert.fail();
const isBypassed = (scene: Scene, site: string) => first(scene, site).gates.get("shop")?.isBypassed === true;
const enable = (scene: Scene) => scene.apply(() => scene.whole);

/** From now on, every host of b lets traffic in at every millisecond. Returns what ends that demand. */
function demandService(scene: Scene): () => void {
  let isDemanded = true;
  const check = () => {
    if (!isDemanded) return;
    const shut = at(scene, "b").find((host) => !host.passes("shop") && !host.gates.get("shop")?.isBypassed);
    if (shut !== undefined) throw new Violation("Outage", `${shut.agent} lets nothing in`);
    scene.world.agenda.in(1, check);
  };
  check();
  return () => {
    isDemanded = false;
  };
}

function startAgents(scene: Scene): void {
  for (const host of scene.hosts.all) {
    host.start();
    scene.world.run(3 * LEASE_MS);
  }
}

function untilProtected(scene: Scene): void {
  scene.movesTo("b");
  scene.until("the gates are in effect", () => !scene.group()?.ticket.ungated && !isBypassed(scene, "a"));
  scene.world.run(2 * LEASE_MS);
  if (scene.group()?.lastEpoch !== 1) throw new Violation("Outage", "the group has moved");
}

scenario(
  "an observed group reports the failover that it leaves undone, and follows a move by hand",
  (seed) => {
    const scene = live(seed, "observe", { agents: 0, fence: true, notify: true });
    const { outside } = scene.world;
    scene.world.run(3000);
    assert.equal(scene.group()?.notedCode, null);
    outside.set("shop/b/web", "refused");
    scene.until("it is noted", () => scene.group()?.notedCode === "would_fail_over");
    const titles = scene.state.notifications?.outboxes.map((outbox) => titleOf("acme", outbox));
    assert.match(titles?.join() ?? "", /^shop would have failed over from b to a.* \(cluster acme\)/);
    const answer = scene.ask({ kind: "switchover", group: "shop", to: siteId("a"), by: "ann", reason: "" });
    assert.match(JSON.stringify(answer), /only observes.*pointsman enable shop/);
    scene.hold();
    scene.resume();
    assert.equal(scene.group()?.mode, "observe");
    outside.serve("shop", siteId("a"));
    scene.until(
      "it follows",
      () => scene.group()?.observed?.site === "a" && scene.group()?.notedCode === null,
    );
    assert.deepEqual([outside.changes, scene.group()?.lastEpoch], [[], 0]);
  },
);

scenario("enabling keeps the serving site, needs no approval for that, and cannot be undone", (seed) => {
  const scene = live(seed, "observe", { agents: 0, approve: true, groups: 2, together: "chain" });
  const refusalOf = (mode: "hold" | "observe") =>
    newConfigRefusal(scene.state, {
      ...withGroups((group) => ({ ...group, mode }))(scene.config),
      version: 9,
    });
  assert.match(refusalOf("hold") ?? "", /would fail over without approval/);
  enable(scene);
  scene.until("b is primary", () =>
    Object.values(scene.state.groups).every(
      ({ plan, ticket }) => plan?.status === "done" && ticket.site === "b",
    ),
  );
  assert.match(refusalOf("observe") ?? "", /only for a group that has never had a primary/);
});

scenario(
  "agents leave an observed service alone through restarts, and take it over without a gap",
  (seed) => {
    const scene = live(seed, "observe");
    const end = demandService(scene);
    startAgents(scene);
    const host = first(scene, "b");
    const startWitnesses = scene.stopWitnesses();
    for (const act of ["stop", "kill", "powerOff", "handOver"] as const) {
      host[act]();
      host.start();
      scene.world.run(FIRST_WORD_MS + LEASE_MS);
    }
    startWitnesses();
    enable(scene);
    untilProtected(scene);
    end();
    host.kill();
    scene.movesTo("a");
  },
);

scenario("agents are added to a primary one by one, without a gap, an alarm or a move", (seed) => {
  const scene = live(seed, "unfenced", { agents: 2 });
  demandService(scene);
  enable(scene);
  scene.world.run(3 * LEASE_MS);
  assert.equal(scene.group()?.notedCode, null);
  startAgents(scene);
  untilProtected(scene);
});

scenario("a primary whose new agent never got a lease is not left", (seed) => {
  const scene = live(seed, "unfenced");
  const host = first(scene, "b");
  enable(scene);
  scene.intercept(({ kind, agent }) => kind === "reply" && agent === host.agent && !!host.memory["shop"]);
  startAgents(scene);
  host.kill();
  scene.world.outside.set("shop/b/web", "silent");
  scene.until("the failover is blocked", () => scene.group()?.notedCode === "agents_missing");
});

scenario("an observed site that is cut off when the group is enabled is not passed over", (seed) => {
  const scene = live(seed, "observe");
  startAgents(scene);
  const mend = scene.cut("site b", "site a", "w-a", "w-b", "w-c");
  scene.world.run(3 * LEASE_MS);
  enable(scene);
  if (scene.world.runUntil(() => scene.group()?.ticket.site === "a", 10 * LEASE_MS))
    throw new Violation("S1 OnePrimary", "a is primary, and b still serves");
  const answer = scene.ask({ kind: "switchover", group: "shop", to: siteId("a"), by: "ann", reason: "" });
  assert.match(JSON.stringify(answer), /site b served last, and is not fenced/);
  mend();
  untilProtected(scene);
});

scenario(
  "a new agent that hears no leader shuts its gate, and opens it again for an observed group",
  (seed) => {
    const scene = live(seed, "observe");
    const host = first(scene, "a");
    const mend = scene.apart(host.agent);
    host.start();
    scene.until("it shuts", () => !isBypassed(scene, "a"), FIRST_WORD_MS + LEASE_MS);
    mend();
    scene.until("it opens", () => isBypassed(scene, "a"));
    scene.world.run(LEASE_MS);
    scene.apply((config) => ({
      ...config,
      groups: config.groups.map((group) => ({ ...group, id: "other" })),
    }));
    scene.world.run(2 * LEASE_MS);
    assert.ok(isBypassed(scene, "a"), "removing an observed group changes nothing either");
  },
);

/** The agents start with a copy of the witnesses' file, long before the witnesses. Returns what starts those. */
function foundAgentsFirst(scene: Scene): () => void {
  const startWitnesses = scene.stopWitnesses();
  for (const host of scene.hosts.all) {
    host.removeAgent();
    host.founding = ["shop"];
    host.start();
  }
  scene.world.run(3 * FIRST_WORD_MS);
  return startWitnesses;
}

scenario("agents that start before the witnesses of a new cluster block nothing", (seed) => {
  const scene = new Scene(seed, {}, (config) => beforeEnabling(config, "observe"));
  scene.world.outside.serve("shop", siteId("b"));
  watchLiveService(scene.world, scene.hosts);
  const startWitnesses = foundAgentsFirst(scene);
  demandService(scene);
  const host = first(scene, "b");
  for (const act of ["stop", "kill", "handOver"] as const) {
    host[act]();
    host.start();
    scene.world.run(FIRST_WORD_MS + LEASE_MS);
  }
  host.powerOff();
  host.start();
  scene.world.run(FIRST_WORD_MS + LEASE_MS);
  assert.ok(isBypassed(scene, "b"), "a reboot before the cluster has formed changes nothing");
  assert.equal(host.memory["shop"]?.ungated, undefined, "only the leader's consent is stored");
  startWitnesses();
  scene.until("the consent is stored", () => host.memory["shop"]?.ungated === true);
  scene.until("b is known to serve", () => scene.group()?.observed?.site === "b");
  enable(scene);
  untilProtected(scene);
});

scenario("a copy of the first file does not outlast word of a ticket", (seed) => {
  const scene = live(seed, "observe");
  startAgents(scene);
  enable(scene);
  untilProtected(scene);
  const host = first(scene, "a");
  host.removeAgent();
  host.founding = ["shop"];
  host.start();
  if (!scene.world.runUntil(() => !isBypassed(scene, "a"), LEASE_MS))
    throw new Violation("S1 OnePrimary", "the standby lets traffic in");
});

scenario("a standby that has heard of a primary never bypasses its gate again", (seed) => {
  const scene = live(seed, "observe");
  startAgents(scene);
  enable(scene);
  untilProtected(scene);
  scene.replaceCluster(null, (config) => beforeEnabling(config, "observe"));
  scene.crash(first(scene, "a").agent);
  if (scene.world.runUntil(() => isBypassed(scene, "a"), 3 * LEASE_MS))
    throw new Violation("S1 OnePrimary", "the standby lets traffic in");
});

scenario(
  "a first switch that fails leaves the live service where it is, also when it is repeated",
  (seed) => {
    for (const step of ["promote", "route"] as const) {
      const scene = live(seed, "observe");
      const { outside } = scene.world;
      demandService(scene);
      startAgents(scene);
      outside.hooks.set("promote", step === "promote" ? "fails" : "works");
      outside.refusesUpdates = true;
      enable(scene);
      for (const isRepaired of [false, true]) {
        scene.until("it waits for a person", () => scene.group()?.mode === "hold");
        const answer = scene.ask({ kind: "explain", group: "shop" });
        assert.doesNotMatch(JSON.stringify(answer), /start its agents|failover to a/);
        if (isRepaired) outside.hooks.clear();
        outside.refusesUpdates = !isRepaired;
        scene.resume();
      }
      scene.movesTo("b");
    }
  },
);

scenario("enabling does not undo a move by hand of a moment before", (seed) => {
  const scene = live(seed, "observe", { agents: 0, approve: true });
  scene.world.run(3000);
  scene.world.outside.serve("shop", siteId("a"));
  enable(scene);
  scene.until("there is a primary", () => scene.group()?.plan?.status === "done");
  if (scene.group()?.ticket.site !== "a") throw new Violation("Outage", "the name points at b again");
});

scenario("observed groups that are served together are never reported as apart", (seed) => {
  const scene = live(seed, "observe", { agents: 0, groups: 2, together: "chain" });
  scene.world.run(3000);
  assert.doesNotMatch(JSON.stringify(scene.state.history), /different primaries/);
});

scenario("a hold does not hide that an observed service with a cold standby is down", (seed) => {
  const scene = live(seed, "observe", { cold: "refused" });
  startAgents(scene);
  scene.world.outside.set("shop/b/web", "refused");
  scene.until("it is noted", () => scene.group()?.notedCode === "would_fail_over");
  scene.hold();
  scene.world.run(3000);
  assert.equal(scene.group()?.notedCode, "would_fail_over");
});
