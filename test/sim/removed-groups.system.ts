/** A group with a database that is removed and comes back. The scene's checkers catch a loss of data. */
import assert from "node:assert/strict";
import { Violation } from "../../sim/violation.js";
import { siteId } from "../../src/core/base/ids.js";
import { DataScene, LOSS } from "./data-fixture.js";
import { type Edit, LEASE_MS, scenario, withGroups } from "./failsafe-fixture.js";

const withoutGroups: Edit = (config) => ({ ...config, groups: [] });
const withoutData = withGroups(({ data: _, ...group }) => group);

function removed(seed: number, loss: number | "none" = "none"): DataScene {
  const scene = new DataScene(seed, loss).settlesAt("a");
  scene.apply(withoutGroups);
  scene.until("the lease's end stops a", () => scene.at("a").state === "stopped");
  scene.world.run(3 * LEASE_MS);
  return scene;
}

function rollBack(scene: DataScene): void {
  scene.apply(() => scene.whole);
}

/** Until then, the witnesses rightly go by a silent agent's last report. */
function untilReportIsOld(scene: DataScene): void {
  scene.world.run(2 * LEASE_MS);
}

function promoteByHand(scene: DataScene, site: string): void {
  const database = scene.at(site);
  database.start();
  database.waitsFor = [];
  database.promotesAtMs = scene.world.agenda.nowMs;
  scene.world.run(LEASE_MS);
}

/** Runs until the status says that. Site a takes no write meanwhile. */
function untilSaid(scene: DataScene, words: RegExp): void {
  const untilMs = scene.world.agenda.nowMs + 20_000;
  for (let said = ""; !words.test(said);) {
    if (scene.world.runUntil(() => scene.at("a").mayAcknowledge, 200))
      throw new Violation("S12 NewestServes", "a takes writes");
    assert.ok(scene.world.agenda.nowMs < untilMs, `${words} is not in: ${said}`);
    const answer = scene.ask({ kind: "status", linearizable: false });
    const [report] = answer.kind === "status" ? answer.status.groups : [];
    said = `${report?.standing.message} | ${report?.clients?.state}: ${report?.clients?.message} | ${report?.data?.sites[0]?.unfit}`;
  }
}

function keepsWritesAt(scene: DataScene, site: string): void {
  const last = scene.at(site).log.at(-1);
  scene.switchover(site, { despiteChecks: true });
  scene.writesAt(site);
  assert.ok(scene.at(site).has(last));
}

for (const loss of ["none", LOSS] as const) {
  scenario(`a group that is rolled back serves again by itself, with loss ${loss}`, (seed) => {
    const scene = removed(seed, loss);
    rollBack(scene);
    scene.settlesAt("a");
    scene.until("the record is current", () => scene.group()?.reached?.wasRemoved === undefined);
    scene.host("a-1").powerOff();
    scene.writesAt("b");
  });

  scenario(
    `the old source stays read-only if the standby was promoted meanwhile, with loss ${loss}`,
    (seed) => {
      const scene = removed(seed, loss);
      promoteByHand(scene, "b");
      rollBack(scene);
      untilSaid(
        scene,
        /site b has writes that it lacks\. Keep them with `pointsman switchover shop --to b --despite-checks`/,
      );
      const noted = () => scene.state.history.find(({ message }) => /no site can take over/.test(message));
      scene.until("the block is noted", () => noted() !== undefined);
      assert.match(noted()?.message ?? "", /site b has writes that it lacks\. Keep them/);
      for (const { message } of scene.state.history) assert.doesNotMatch(message, /has gone back in time/);
      keepsWritesAt(scene, "b");
    },
  );
}

scenario("the old source waits for a site that cannot be read, which may have been promoted", (seed) => {
  const scene = removed(seed);
  promoteByHand(scene, "b");
  scene.host("b-1").kill();
  untilReportIsOld(scene);
  rollBack(scene);
  untilSaid(scene, /the database at b does not show whether it has later writes/);
  scene.world.run(5 * LEASE_MS);
  scene.host("b-1").start();
  untilSaid(scene, /--to b --despite-checks/);
  keepsWritesAt(scene, "b");
});

scenario("an operator can do without a site that is lost for good", (seed) => {
  const scene = removed(seed);
  scene.host("b-1").powerOff();
  untilReportIsOld(scene);
  rollBack(scene);
  untilSaid(scene, /`pointsman rejoin shop --site a --accept-restore`/);
  scene.insist({ kind: "rejoin", group: "shop", site: siteId("a"), acceptRestore: true, by: "ann" });
  scene.writesAt("a");
});

scenario("no failover goes to a standby that may have missed writes while the group was gone", (seed) => {
  const scene = removed(seed, LOSS);
  scene.jobs("a").faults.set("inspect", "fails");
  rollBack(scene);
  untilSaid(scene, /missed while the group was removed.*--to b --primary-down --despite-checks/);
  scene.stays();
});

scenario("a group that comes back while its primary's host is off names what it waits for", (seed) => {
  const scene = removed(seed);
  scene.host("a-1").powerOff();
  rollBack(scene);
  untilSaid(scene, /start its agents \(a-1\)/);
  scene.host("a-1").start();
  scene.settlesAt("a");
});

/** Only an older log version drops the source, so the state comes from a backup that has none. */
function withDroppedSource(scene: DataScene): void {
  const { source: _, reached: _reached, ...shop } = scene.state.retired?.["shop"] ?? assert.fail();
  scene.replaceCluster({ ...scene.state, retired: { shop } }, () => scene.whole);
  scene.resume();
}

/** As under a new name: neither the log nor the agents know the group. */
function asNewGroup(scene: DataScene): void {
  const { retired: _, ...state } = scene.state;
  for (const host of scene.hosts.all) {
    host.kill();
    host.memory = {};
  }
  scene.world.outside.deleteName("shop");
  scene.replaceCluster(state, () => scene.whole);
  for (const host of scene.hosts.all) host.start();
}

for (const site of ["a", "b"])
  scenario(
    `without a source in the log, the status names site ${site}, which has the newest data`,
    (seed) => {
      const scene = removed(seed);
      if (site === "b") {
        // If the stop has cut off a's last write, neither site has all the data.
        scene.at("b").log = [...scene.at("a").log];
        promoteByHand(scene, "b");
      }
      withDroppedSource(scene);
      untilSaid(
        scene,
        new RegExp(`not_served: .*run .pointsman switchover shop --to ${site} --despite-checks`),
      );
      keepsWritesAt(scene, site);
      scene.until("the outage is over", () => scene.group()?.notServed === undefined);
    },
  );

scenario("a group whose `data` is removed and comes back keeps writing", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const { stops } = scene.at("a");
  scene.apply(withoutData);
  scene.world.run(3 * LEASE_MS);
  rollBack(scene);
  scene.settlesAt("a");
  assert.equal(scene.at("a").stops, stops);
});

scenario("a primary that was rebooted as its `data` was removed is named when that comes back", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.hold();
  scene.host("a-1").powerOff();
  scene.apply(withoutData);
  scene.host("a-1").start();
  scene.world.run(3 * LEASE_MS);
  rollBack(scene);
  untilSaid(scene, /not_served: .*run `pointsman switchover shop --to a --despite-checks`/);
  keepsWritesAt(scene, "a");
});

scenario("a group that the log has never known, as under a new name, is told which site has more", (seed) => {
  const scene = removed(seed, LOSS);
  scene.at("a").checkpoint();
  scene.at("b").ailments.add("stalled");
  asNewGroup(scene);
  untilSaid(scene, /not_served: .*run `pointsman switchover shop --to a --despite-checks`/);
  keepsWritesAt(scene, "a");
});

scenario("of two equal databases without a ticket, none is called the newest or the primary", (seed) => {
  const scene = removed(seed);
  scene.at("b").log = [...scene.at("a").log];
  asNewGroup(scene);
  scene.at("a").start();
  untilSaid(
    scene,
    /not_served: there is no primary database \(.*a and b have the same data, so name the site that served/,
  );
  scene.until("the outage is noted", () => scene.group()?.notServed !== undefined);
  for (const { message } of scene.state.history) assert.doesNotMatch(message, /the primary database at/);
  keepsWritesAt(scene, "b");
});

scenario("a running agent is not among the things to start before the sites are compared", (seed) => {
  const scene = removed(seed);
  scene.jobs("a").faults.set("start", "fails");
  asNewGroup(scene);
  untilSaid(scene, /not_served: .*start the database at a, so that/);
});
