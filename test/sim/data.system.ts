/**
 * Databases (docs/internals/protocol.md, C1 to C6). The scene's checkers catch every acknowledged write that is lost.
 */
import assert from "node:assert/strict";
import { takeOver } from "../../sim/world/takeover-command.js";
import { DataScene, LOSS } from "./data-fixture.js";
import { LEASE_MS, scenario, withGroups } from "./failsafe-fixture.js";

for (const loss of ["none", LOSS] as const)
  scenario(`loss ${loss}: a killed primary is replaced, rejoins, and takes over again`, (seed) => {
    const scene = new DataScene(seed, loss).settlesAt("a");
    assert.equal(scene.at("a").stops + scene.at("b").stops, 0, "going live restarted a database");
    // A killed database that can lose writes is first restarted in place.
    if (loss !== "none") scene.jobs("a").faults.set("promote", "fails");
    scene.at("a").crash();
    scene.movesTo("b");
    scene.jobs("a").faults.clear();
    scene.settlesAt("b");
    scene.switchover("a");
    scene.settlesAt("a");
    assert.deepEqual(scene.group()?.plan?.loss, { behindBytes: 0, unseenMs: 0, basis: "drained" });
  });

scenario("neither an empty second site nor a promotion raises a false alarm", (seed) => {
  const scene = new DataScene(seed, "none");
  scene.at("b").wipe();
  scene.at("a").ailments.add("unreadable");
  scene.until("b is down", () => scene.state.history.some(({ message }) => /seen down/.test(message)));
  scene.world.run(100);
  scene.at("a").ailments.clear();
  scene.settlesAt("a").switchover("b");
  scene.jobs("b").faults.set("promote", "slow");
  scene.until("b is the source", () => scene.group()?.source?.site === "b");
  const alarms = scene.state.history.filter(({ message }) =>
    /its database is writable|not every site's agent/.test(message),
  );
  assert.deepEqual(
    alarms.map(({ message }) => message),
    [],
  );
});

scenario("C1: the first primary is the writable database, even at the second site", (seed) => {
  const scene = new DataScene(seed, LOSS);
  for (const site of ["a", "b"]) scene.at(site).setUp("b");
  scene.at("a").ailments.add("slow");
  scene.writesAt("b");
});

scenario("C1: nothing is touched while a second database would start writable", (seed) => {
  const scene = new DataScene(seed, LOSS);
  scene.at("b").setUp("b");
  scene.world.run(200);
  scene.at("b").kill();
  scene.world.run(4000);
  assert.equal(scene.group()?.notedCode, "data_unclear");
});

scenario("C2: the old primary keeps many lost writes until an operator gives them up", (seed) => {
  const scene = new DataScene(seed, LOSS).settlesAt("a");
  const heal = scene.isolate("a");
  scene.writesAt("b");
  heal();
  scene.world.run(3000);
  scene.discardAt("a");
  scene.settlesAt("b");
});

scenario("C2: no site is rebuilt from one that merely holds the ticket", (seed) => {
  const scene = new DataScene(seed, LOSS).settlesAt("a");
  scene.jobs("b").faults.set("promote", "unseen");
  scene.at("b").ailments.add("stalled");
  scene.world.run(200);
  scene.world.outside.set("shop/a/web", "refused");
  scene.until("the failover fails", () => scene.group()?.failedSites.length === 1);
  scene.world.outside.set("shop/a/web", "up");
  scene.writesAt("a");
});

scenario("C2: a promotion waits for a rebuild, and a lapse does not end that", (seed) => {
  const scene = new DataScene(seed, LOSS, { failsafe: "off" }).settlesAt("a");
  scene.world.outside.whileStopped = () => null;
  scene.at("b").wipe();
  scene.jobs("b").faults.set("rejoin", "slow");
  scene.until("the copy begins", () => scene.jobs("b").isRebuilding);
  scene.world.outside.set("shop/a/web", "refused");
  scene.world.run(LEASE_MS);
  scene.switchover("b", { despiteChecks: true, primaryDown: true });
  scene.world.run(LEASE_MS);
  assert.equal(scene.group()?.ticket.site, "b");
  scene.deaf("b-1");
  scene.until("the copy ends", () => !scene.jobs("b").isRebuilding);
});

scenario("C3: the host of a frozen agent stops its database", (seed) => {
  const scene = new DataScene(seed, LOSS).settlesAt("a");
  scene.host("a-1").freeze();
  scene.writesAt("b");
});

scenario("C3: a fence waits for a slow stop", (seed) => {
  const scene = new DataScene(seed, LOSS).settlesAt("a");
  scene.jobs("a").faults.set("stop", "slow");
  scene.world.outside.set("shop/a/web", "refused");
  scene.writesAt("b");
});

scenario("C3: neither an agent's restart nor the loss of all witnesses stops a database", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  for (const upset of [() => scene.crash("a-1"), () => scene.stopWitnesses(), () => scene.reload("a-1")]) {
    upset();
    scene.world.run(2 * LEASE_MS);
  }
  assert.equal(scene.at("a").stops + scene.at("b").stops, 0);
});

scenario("C4: after a reboot the gate waits until the database is writable again", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.hold();
  scene.host("a-1").powerOff();
  scene.jobs("a").faults.set("promote", "slow");
  scene.at("a").start();
  scene.host("a-1").start();
  scene.writesAt("a");
});

scenario("C4: a promotion that succeeded unseen is rolled back without loss", (seed) => {
  const scene = new DataScene(seed, LOSS).settlesAt("a");
  scene.jobs("b").faults.set("promote", "unseen");
  scene.switchover("b");
  scene.until("the rollback begins", () => scene.group()?.plan?.kind === "rollback");
  scene.writesAt("a");
});

for (const canDrain of [true, false])
  scenario(
    `C4: a rollback from a site that has taken writes ${canDrain ? "drains it" : "gives up"}`,
    (seed) => {
      const scene = new DataScene(seed, LOSS).settlesAt("a");
      scene.world.outside.refusesUpdates = true;
      if (!canDrain) scene.at("a").ailments.add("broken");
      scene.switchover("b");
      scene.until("the rollback begins", () => scene.group()?.plan?.kind === "rollback");
      scene.world.outside.refusesUpdates = false;
      scene.writesAt(canDrain ? "a" : "b");
    },
  );

for (const [site, ailment] of [
  ["b", "slow"],
  ["b", "broken"],
  ["b", "paused"],
  ["a", "unreadable"],
] as const)
  scenario(`C5: there is no failover after ${site} was ${ailment}`, (seed) => {
    const scene = new DataScene(seed, ailment === "slow" ? LOSS : 100 * LOSS).settlesAt("a");
    scene.at(site).ailments.add(ailment);
    scene.world.run(ailment === "slow" ? 8000 : 2000);
    scene.host("a-1").powerOff();
    scene.stays();
  });

for (const isRestarted of [false, true])
  scenario(
    `C5: lag that builds up during the fence${isRestarted ? ", on a new timeline," : ""} calls the failover off`,
    (seed) => {
      const scene = new DataScene(seed, LOSS).settlesAt("a");
      scene.apart("a-1");
      const hear = scene.deaf("b-1");
      scene.untilFence();
      scene.at("b").ailments.add("stalled");
      if (isRestarted) scene.at("a").kill();
      scene.at("a").start();
      scene.world.run(6000);
      hear();
      scene.stays();
    },
  );

scenario("C5: a reading that waited for a frozen agent does not hide the writes after it", (seed) => {
  const scene = new DataScene(seed, LOSS).settlesAt("a");
  scene.at("b").ailments.add("stalled");
  scene.host("a-1").freeze();
  scene.untilFence();
  scene.world.outside.set("shop/a/web", "refused");
  scene.host("a-1").thaw();
  scene.until("b is the source", () => scene.group()?.source?.site === "b");
});

scenario("C6: the primary writes on without its standby, which then cannot take over", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.at("b").ailments.add("stalled");
  scene.writesAt("a");
  scene.host("a-1").powerOff();
  scene.stays();
});

for (const first of ["request", "decision"])
  scenario(`C6: a failover races with the request to write alone, and the ${first} is first`, (seed) => {
    const scene = new DataScene(seed, "none").settlesAt("a");
    const { world } = scene;
    scene.hold();
    world.outside.set("shop/a/web", "refused");
    world.run(LEASE_MS);
    const withheld: (() => void)[] = [];
    scene.at("b").ailments.add("broken");
    world.run(LEASE_MS / 2);
    const lift = scene.intercept(
      ({ kind, agent }, deliver) => kind === "report" && agent === "a-1" && withheld.push(deliver) > 0,
    );
    world.run(LEASE_MS);
    lift();
    const move = {
      kind: "switchover",
      group: "shop",
      to: scene.at("b").site,
      by: "ann",
      reason: "",
      primaryDown: true,
    } as const;
    const steps = [
      () => withheld.map((deliver) => deliver()),
      () => world.request(scene.leader(), move, () => undefined),
    ];
    // Slow commits leave the old primary time to write before its fence.
    world.diskMs = [60, 60];
    for (const step of first === "request" ? steps : steps.toReversed()) step();
    world.run(4000);
    scene.writesAt(first === "request" ? "a" : "b");
  });

scenario("C6: a standby that is close, but behind, is not synced yet", (seed) => {
  const scene = new DataScene(seed, "none");
  scene.movesTo("a");
  scene.at("b").ailments.add("broken");
  scene.world.run(2000);
  scene.jobs("a").faults.set("sync", "slow");
  scene.at("b").ailments.clear();
  scene.until("b has caught up", () => scene.at("b").has(scene.at("a").log.at(-2)));
  scene.world.run(400);
  scene.at("b").ailments.add("slow");
  scene.untilSynced("b");
});

scenario("C6: a primary that hears no leader keeps waiting for its standby", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const start = scene.stopWitnesses();
  scene.at("b").ailments.add("broken");
  scene.serves("a");
  start();
  scene.writesAt("a");
});

scenario("C6: a late request of an earlier process is refused", (seed) => {
  const scene = new DataScene(seed, "none");
  const late: (() => void)[] = [];
  scene.until("commits wait for b", () => scene.at("a").waitsFor.length > 0);
  const lift = scene.intercept(({ kind }, deliver) => kind === "report" && late.push(deliver) < 0);
  scene.untilSynced("b");
  lift();
  scene.crash("a-1");
  scene.at("b").ailments.add("broken");
  scene.writesAt("a");
  for (const deliver of late) deliver();
  scene.world.run(LEASE_MS);
  assert.deepEqual(scene.group()?.source?.synced, []);
});

scenario("C6: a restored log vouches for no standby", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const backup = scene.state;
  scene.at("b").ailments.add("broken");
  scene.writesAt("a");
  scene.replaceCluster(backup);
  scene.resume();
  scene.at("b").ailments.clear();
  scene.until("a writes again", () => scene.at("a").mayAcknowledge);
  scene.untilSynced("b");
});

scenario(
  "after a restore that names the wrong primary, a move to the right one is not rolled back",
  (seed) => {
    const scene = new DataScene(seed, LOSS).settlesAt("a");
    const backup = scene.state;
    const heal = scene.isolate("a");
    scene.writesAt("b");
    scene.replaceCluster(backup);
    heal();
    scene.switchover("b", { despiteChecks: true });
    scene.writesAt("b");
  },
);

scenario("a takeover promotes a standby only if the operator accepts the loss", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const { world } = scene;
  scene.host("a-1").powerOff();
  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  world.run(2 * LEASE_MS);
  takeOver(world, world.process("w-b"), { to: "b" });
  assert.equal(scene.at("b").state, "standby");
  takeOver(world, world.process("w-b"), { to: "b", despiteChecks: true });
  scene.writesAt("b");
});

scenario("a test write that waits for a lost standby does not delay writing without it", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.switchover("b");
  scene.untilFence();
  scene.host("b-1").powerOff();
  scene.until("a is promoted again", () => scene.at("a").state === "primary");
  scene.until("it writes alone", () => scene.at("a").waitsFor.length === 0, 2 * LEASE_MS);
  scene.writesAt("a");
});

scenario("a source whose promote hook fails still syncs a site to fail over to", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.world.outside.hooks.set("promote", "fails");
  scene.at("a").crash();
  scene.until("the failover fails", () => scene.group()?.failedSites.length === 1);
  scene.world.outside.hooks.clear();
  scene.writesAt("a");
});

scenario("a primary that comes back empty is not copied to its standby", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.world.outside.whileStopped = () => null;
  scene.at("a").wipe();
  scene.settlesAt("b");
});

const withoutData = withGroups(({ data: _, ...group }) => group);

scenario("adding and removing `data` stops no database", (seed) => {
  const scene = new DataScene(seed, "none", {}, withoutData).begin();
  scene.apply(() => scene.whole);
  scene.settlesAt("a");
  scene.apply(withoutData);
  scene.world.run(LEASE_MS);
  scene.hold();
  scene.host("a-1").kill();
  scene.world.run(2 * LEASE_MS);
  assert.deepEqual([scene.at("a").stops, scene.at("b").stops, scene.at("a").waitsFor], [0, 0, []]);
});

scenario("no site is synced while a release is still running", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.jobs("a").faults.set("release", "slow");
  scene.apply(withoutData);
  scene.world.run(100);
  scene.apply(() => scene.whole);
  scene.world.run(6000);
  scene.settlesAt("a");
});

scenario("`data` is added while the ticket is where the data is not", (seed) => {
  const scene = new DataScene(seed, "none", {}, withoutData);
  for (const site of ["a", "b"]) scene.at(site).setUp("b");
  scene.begin().apply(() => scene.whole);
  scene.switchover("b");
  scene.settlesAt("b");
  assert.equal(scene.at("b").stops, 0);
});
