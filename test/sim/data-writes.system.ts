/** A primary database that passes its checks, but takes no writes. */
import assert from "node:assert/strict";
import { DataScene, LOSS } from "./data-fixture.js";
import { scenario } from "./failsafe-fixture.js";

class WriteScene extends DataScene {
  get reports(): string[] {
    return this.state.history
      .map(({ message }) => message)
      .filter((text) => /NOT SERVED|served again/.test(text));
  }

  untilBlamed(site: string): void {
    this.until(`${site} is blamed`, () => this.group()?.notServed?.database === site);
  }

  untilServed(): void {
    this.until("it is served", () => this.group()?.notServed === undefined);
  }
}

scenario("a full disk is reported, fails over, and is not returned to", (seed) => {
  for (const loss of ["none", LOSS] as const) {
    const scene = new WriteScene(seed, loss).settlesAt("a");
    scene.at("a").ailments.add("full");
    scene.settlesAt("b").untilServed();
    assert.deepEqual(scene.reports, [
      "shop is NOT SERVED: the primary database at a takes no writes (its disk is full)",
      "shop is served again: the primary database at b takes writes",
    ]);
    scene.at("b").ailments.add("full");
    scene.untilBlamed("b");
    scene.stays();
  }
});

scenario("a disk that is full for moments is neither reported nor left", (seed) => {
  const scene = new WriteScene(seed, LOSS).settlesAt("a");
  for (let round = 0; round < 8; round++) {
    scene.at("a").ailments.add("full");
    scene.serves("a", 1200);
    scene.at("a").ailments.clear();
    scene.serves("a", 600);
  }
  assert.deepEqual(scene.reports, []);
});

scenario("a nearly full standby replaces a lost primary, but not a full one", (seed) => {
  const scene = new WriteScene(seed, "none").settlesAt("a");
  scene.at("b").ailments.add("cramped");
  scene.at("a").ailments.add("full");
  scene.untilBlamed("a");
  scene.stays();
  scene.host("a-1").powerOff();
  scene.writesAt("b");
});

scenario("a full standby is not promoted, and is no outage", (seed) => {
  const scene = new WriteScene(seed, LOSS).settlesAt("a");
  scene.at("b").ailments.add("full");
  scene.stays();
  assert.deepEqual(scene.reports, []);
  scene.host("a-1").powerOff();
  scene.stays();
});

scenario("a hold stops the move, but neither the report nor its end", (seed) => {
  const scene = new WriteScene(seed, LOSS).settlesAt("a");
  scene.hold();
  scene.at("a").ailments.add("full");
  scene.untilBlamed("a");
  scene.stays();
  scene.at("a").ailments.clear();
  scene.untilServed();
  scene.resume();
  scene.stays();
});

scenario("a read-only primary stays, and is reported once despite passing checks and restarts", (seed) => {
  const scene = new WriteScene(seed, LOSS, { client: true }).settlesAt("a");
  scene.at("a").ailments.add("refusing");
  scene.untilBlamed("a");
  scene.reload("a-1");
  scene.stays();
  scene.stopWitnesses()();
  scene.world.run(15_000);
  assert.equal(scene.reports.length, 1);
  scene.at("a").ailments.clear();
  scene.untilServed();
  assert.equal(scene.group()?.ticket.site, "a");
});

scenario("a primary that refuses its agent is not reported and stays, and ends no report", (seed) => {
  const scene = new WriteScene(seed, LOSS).settlesAt("a");
  const { ailments } = scene.at("a");
  ailments.add("refusing");
  scene.world.run(1000);
  ailments.add("unreadable");
  scene.world.run(15_000);
  assert.deepEqual(scene.reports, []);
  ailments.delete("unreadable");
  scene.untilBlamed("a");
  ailments.add("unreadable");
  scene.stays();
  assert.equal(scene.reports.length, 1);
  ailments.clear();
  scene.untilServed();
  assert.equal(scene.group()?.ticket.site, "a");
});

scenario("a primary that dies after refusing writes is not called served", (seed) => {
  const scene = new WriteScene(seed, LOSS).settlesAt("a");
  scene.hold();
  scene.at("a").ailments.add("refusing");
  scene.untilBlamed("a");
  scene.at("a").kill();
  scene.stays();
  assert.equal(scene.reports.length, 1);
});

scenario("without a leader, a witness reports failing writes itself, and their end", (seed) => {
  const scene = new WriteScene(seed, LOSS, { notify: true }).settlesAt("a");
  const { processes, network } = scene.world;
  const events = new Set<string>();
  scene.world.watch({
    onEffect: (_, effect) => void (effect.kind === "alarm" && events.add(effect.alarm.event)),
  });
  for (const one of processes) for (const other of processes) network.impose(one.id, other.id, { cut: true });
  scene.at("a").ailments.add("full");
  scene.until("the alarm is raised", () => events.has("not_served"));
  assert.ok(!events.has("served"));
  scene.at("a").ailments.clear();
  scene.until("the alarm ends", () => events.has("served"));
});

scenario("a healthy spare does not keep the group at a leader with a full disk", (seed) => {
  const scene = new WriteScene(seed, LOSS, { agents: 2, anyAgent: true }).settlesAt("a");
  scene.at("a").ailments.add("full");
  scene.writesAt("b");
  scene.untilServed();
});

scenario("a crash recovery on a full disk leaves the standby fit, unless unread writes follow", (seed) => {
  for (const hasWritten of [false, true]) {
    const scene = new WriteScene(seed, LOSS).settlesAt("a");
    const { ailments } = scene.at("a");
    ailments.add("recovering");
    scene.stays();
    if (hasWritten) {
      ailments.add("unreadable").delete("recovering");
      scene.stays();
    }
    ailments.add("recovering").add("full");
    scene.untilBlamed("a");
    if (hasWritten) scene.stays();
    else scene.writesAt("b");
  }
});
