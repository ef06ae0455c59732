/** What a person reads in the ordinary stories. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterShape } from "../../sim/document.js";
import type { World } from "../../sim/world.js";
import { epoch } from "../../src/core/base/ids.js";
import { linesOf } from "../../src/kinds/notifiers/message.js";
import { cluster } from "../cli/simulated-cluster.js";
import { Scene } from "./failsafe-fixture.js";
import { loseMajority, onMessage, RECEIVERS } from "./messages-fixture.js";

const QUICK = { oneCheck: true, tickMs: 50 } as const;

/** The returned function lets time pass, and gives the subjects and the text that have arrived since its last call. */
function reader(world: World, receiver = "slack"): (forMs: number) => { subjects: string[]; text: string } {
  const subjects: string[] = [];
  const lines: string[] = [];
  onMessage(world, (message) => {
    if (message.receiver !== receiver) return;
    subjects.push(message.title.replace(" (cluster test)", ""));
    lines.push(...linesOf(message));
  });
  return (forMs) => {
    world.run(forMs);
    return { subjects: subjects.splice(0), text: lines.splice(0).join("\n") };
  };
}

function serving(shape: Partial<ClusterShape> = {}): Scene {
  const whole = { ...QUICK, stopMs: 1500, groups: 2, ...shape };
  return new Scene(3, whole, (config) => ({ ...config, notify: RECEIVERS })).begin();
}

function leave(scene: Scene, off: readonly string[] = []): void {
  const groups = [{ group: "shop", epoch: scene.group()?.lastEpoch ?? epoch(0) }];
  scene.insist({ kind: "leave", groups, off, by: "ann (says: root)" });
}

function remove(scene: Scene): void {
  scene.apply((config) => ({ ...config, groups: config.groups.filter(({ id }) => id !== "shop") }));
}

test("a leave says that failover has ended, and drops what was said about failover before it", () => {
  for (const isRemoved of [false, true]) {
    const scene = serving();
    const [read, readPager] = [reader(scene.world), reader(scene.world, "pagerduty")];
    scene.hold();
    scene.resume();
    leave(scene);
    if (isRemoved) remove(scene);
    else scene.host("b-1").departures.isFailing = true;
    scene.world.agenda.in(5000, () => {
      scene.host("b-1").departures.isFailing = false;
    });
    const { subjects, text } = read(20_000);
    assert.deepEqual(subjects, ["shop has left Pointsman, and no longer fails over"]);
    assert.match(text, /^[^\n]* UTC: shop has left .* over; it stays at a; asked for by ann \(says: root\)$/);
    assert.match(readPager(0).subjects[0] ?? "", /^shop (is leaving|has left) Pointsman/);
  }
});

test("a leave that is stuck is not called done, nor a hold", () => {
  const scene = serving();
  const read = reader(scene.world);
  scene.host("b-1").departures.isFailing = true;
  leave(scene);
  assert.deepEqual(read(65_000).subjects, ["shop is leaving Pointsman, and no longer fails over"]);
});

test("a leave has a subject of its own, and holds up neither another group's outage nor its end", () => {
  const scene = serving();
  const { world } = scene;
  const read = reader(world);
  scene.host("b-1").departures.isFailing = true;
  leave(scene);
  for (const site of ["b", "a"]) world.outside.set(`mail/${site}/web`, "refused");
  assert.match(read(30_000).subjects.join(), /mail is NOT SERVED/);
  for (const site of ["a", "b"]) world.outside.set(`mail/${site}/web`, "up");
  assert.equal(read(10_000).subjects[0], "mail is served again");
  assert.match(read(90_000).subjects.join(), /shop is leaving Pointsman/);
});

test("a standby that cannot leave afterwards is the subject of its message", () => {
  const scene = serving();
  const read = reader(scene.world);
  const standby = scene.host("b-1");
  standby.powerOff();
  read(20_000);
  leave(scene, ["b-1"]);
  read(5000);
  remove(scene);
  standby.departures.isFailing = true;
  standby.start();
  const { subjects, text } = read(30_000);
  assert.ok(
    subjects.includes("shop has left Pointsman, but a former standby needs attention"),
    subjects.join(),
  );
  assert.match(text, /agent b-1: it cannot leave yet/);
});

test("after a restore, people learn why the group is on hold before they are told to resume", () => {
  const scene = serving({ groups: 1 });
  const read = reader(scene.world);
  scene.replaceCluster(scene.state);
  assert.match(read(30_000).text, /shop is on hold: restored from a backup; .* then resume/);
});

test("a lost site, its return, the move back and a hold each have one subject", async (context) => {
  const { world, primary, printed } = await cluster(context, QUICK, false, { notify: RECEIVERS });
  const read = reader(world);
  primary.powerOff();
  world.crash(world.process("w-a"));
  const { subjects, text } = read(30_000);
  assert.equal(subjects[0], "shop FAILED OVER from a to b");
  assert.match(text, /failover of shop from a to b, by policy: site a .*UTC: shop failed over from/s);
  assert.match(text, /witness w-a is silent/);
  assert.doesNotMatch(text, /epoch|not heard of/);
  primary.start();
  world.start(world.process("w-a"));
  assert.equal(read(70_000).subjects.at(-1), "shop is ready for a failover again");
  for (const [line, subject] of [
    ["switchover shop --to a", "shop switched over from b to a"],
    ["hold shop --reason patching", "shop is on hold"],
    ["resume shop", "shop is no longer on hold"],
  ] as const) {
    await printed(line);
    assert.equal(read(70_000).subjects[0], subject);
  }
});

test("a message that has waited gives the present reason why a group is not ready", async (context) => {
  const notify = RECEIVERS.map((one) => ({ ...one, gatherMs: 30_000 }));
  const { world, report, happens } = await cluster(context, QUICK, false, { notify });
  const read = reader(world);
  world.outside.set("shop/b/web", "refused");
  assert.ok(happens(() => report().group.notReady !== undefined, 30_000));
  world.outside.set("shop/b/web", "wrong");
  // The code stays the same, so the log notes nothing new.
  assert.match(read(31_000).text, /UTC: shop is not ready for a failover: site b is down \(web: status 500/);
});

test("an outage that an alarm and the log have both reported ends once", async (context) => {
  // The alarm and the log each look at their own times, and either may be the first to see the end.
  for (const delayMs of [0, 500, 1000, 1500]) {
    const { world } = await cluster(context, { ...QUICK, client: true }, false, { notify: RECEIVERS });
    const read = reader(world);
    for (const site of ["b", "a"]) world.outside.set(`shop/${site}/web`, "refused");
    assert.match(read(20_000).text, /NOT SERVED/);
    for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
    assert.match(read(20_000).text, /NOT SERVED, as seen from w-b/);
    world.start(world.process("w-a"));
    read(10_000 + delayMs);
    for (const site of ["a", "b"]) world.outside.set(`shop/${site}/web`, "up");
    assert.equal(read(70_000).text.match(/shop is served/g)?.length, 1, `after ${delayMs} ms`);
  }
});

test("a group whose failover has begun is not said to be unable to fail over", async (context) => {
  const { world } = await cluster(context, QUICK, false, { notify: RECEIVERS });
  const read = reader(world);
  for (const site of ["b", "a"]) world.outside.set(`shop/${site}/web`, "refused");
  assert.equal(read(40_000).subjects[0], "shop CANNOT FAIL OVER");
  world.outside.set("shop/b/web", "up");
  const { subjects } = read(10_000);
  assert.ok(subjects.includes("shop FAILED OVER from a to b"), subjects.join());
  assert.doesNotMatch(subjects.join(), /CANNOT/);
});

test("a takeover that moves nothing is not called a failover", async (context) => {
  const scene = await cluster(context, QUICK, false, { notify: RECEIVERS });
  await scene.printed("switchover shop --to b --wait");
  loseMajority(scene, 40_000);
  const read = reader(scene.world);
  await scene.printed("takeover --to b --primary-off");
  const { subjects, text } = read(10_000);
  assert.equal(subjects[0], "TAKEOVER: shop stays at b");
  assert.doesNotMatch(text, /FAILED OVER|failover of/);
});

test("an outage that no alarm has reported does not wait for the result of a takeover", async (context) => {
  const scene = await cluster(context, { ...QUICK, groups: 2, client: true }, false, { notify: RECEIVERS });
  const { world } = scene;
  const read = reader(world);
  world.outside.set("mail/b/web", "refused");
  loseMajority(scene, 1000);
  await scene.command("takeover --to b --primary-off");
  assert.ok(
    world.runUntil(() => world.process("w-b").witness?.state.groups["mail"]?.notServed !== undefined, 40_000),
  );
  assert.match(read(2000).subjects.join(), /mail.* NOT SERVED/);
});
