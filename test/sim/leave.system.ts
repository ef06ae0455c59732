/** `pointsman leave` (docs/operate/leave.md). The scene's checkers catch an overlap and a wrong order. */
import assert from "node:assert/strict";
import { watchBypass } from "../../sim/checks/bypass.js";
import { Dice } from "../../sim/dice.js";
import type { ClusterShape } from "../../sim/document.js";
import { beforeEnabling } from "../../sim/enable-rounds.js";
import { backUp } from "../../sim/faults/data.js";
import { Violation } from "../../sim/violation.js";
import { afterRenaming, FIRST_WORD_MS } from "../../src/core/agent/bypass.js";
import type { Memory } from "../../src/core/agent/contract.js";
import { epoch, siteId } from "../../src/core/base/ids.js";
import type { AdminRequest } from "../../src/core/model/admin.js";
import { awaitedAgents } from "../../src/core/model/agents/leave.js";
import type { State } from "../../src/core/model/state.js";
import { newConfigRefusal } from "../../src/core/state-machine/apply-config.js";
import { DataScene, LOSS } from "./data-fixture.js";
import { type Edit, LEASE_MS, Scene, scenario } from "./failsafe-fixture.js";

const withoutShop: Edit = (config) => ({
  ...config,
  groups: config.groups.filter(({ id }) => id !== "shop"),
});

function serving(seed: number, shape: Partial<ClusterShape> = {}): Scene {
  return new Scene(seed, { stopMs: 1500, tickMs: 50, ...shape }).begin();
}

function request(scene: Scene, off: readonly string[] = []): AdminRequest {
  const groups = [{ group: "shop", epoch: scene.group()?.lastEpoch ?? epoch(0) }];
  return { kind: "leave", groups, off, by: "ann" };
}

function isOver(scene: Scene): boolean {
  const leave = scene.group()?.leave;
  return leave !== undefined && awaitedAgents(leave).length === 0;
}

function untilFinished(scene: Scene, hosts = scene.hosts.all): void {
  scene.until("the leave is over", () => scene.group() === undefined || isOver(scene));
  scene.until("the agents finish", () => hosts.every(({ departures }) => departures.finished.has("shop")));
}

function refused(scene: Scene, asked: AdminRequest, why: RegExp): void {
  const answer = scene.ask(asked);
  if (answer.kind !== "refused") throw new Violation("S1 LeaveKeepsItsOrder", `${asked.kind} is accepted`);
  assert.match(answer.message, why);
}

for (const shape of [{}, { agents: 2 }, { dataLoss: "none" }] as const)
  scenario(`the primary serves throughout a leave and after it: ${JSON.stringify(shape)}`, (seed) => {
    const scene = serving(seed, shape);
    scene.insist(request(scene));
    scene.serves("a", 6 * LEASE_MS);
    untilFinished(scene);
    scene.apply(withoutShop);
    scene.serves("a");
    assert.ok(scene.host("a-1").services.get("shop")?.isUp);
  });

scenario("another group of the same agents keeps serving, and still fails over", (seed) => {
  const scene = serving(seed, { groups: 2 });
  const other = scene.whole.groups[1]?.id ?? assert.fail();
  scene.insist(request(scene));
  assert.ok(!scene.world.runUntil(() => scene.hosts.open(other).join() !== "a", 6 * LEASE_MS));
  untilFinished(scene);
  scene.apply(withoutShop);
  scene.host("a-1").powerOff();
  scene.movesTo("b", other);
  assert.deepEqual(scene.hosts.open("shop"), []);
});

scenario("a silent standby must be declared off, and leaves when it is back", (seed) => {
  const scene = serving(seed);
  const standby = scene.host("b-1");
  standby.powerOff();
  scene.serves("a");
  refused(scene, request(scene), /agent b-1 does not report.*--standby-off/);
  scene.insist(request(scene, ["b-1"]));
  untilFinished(scene, []);
  scene.apply(withoutShop);
  standby.start();
  scene.serves("a");
  untilFinished(scene);
});

scenario("people hear once why a standby that was off cannot leave, although its group is gone", (seed) => {
  const scene = serving(seed, { notify: true });
  const standby = scene.host("b-1");
  standby.powerOff();
  scene.serves("a");
  scene.insist(request(scene, ["b-1"]));
  untilFinished(scene, []);
  scene.apply(withoutShop);
  standby.departures.isFailing = true;
  standby.start();
  const isObstacle = (text: string): boolean =>
    /^shop: agent b-1: it cannot leave yet.*systemctl failed$/.test(text);
  let isNotified = false;
  scene.world.runUntil(() => {
    const { outboxes = [] } = scene.state.notifications ?? {};
    isNotified ||= outboxes.some(({ notices }) => notices.some(({ text }) => isObstacle(text)));
    return false;
  }, 15 * LEASE_MS);
  const records = scene.state.history.filter(({ message }) => isObstacle(message));
  if (records.length !== 1 || !isNotified)
    throw new Violation("S4 LeaveTellsItsObstacle", `${records.length} records; notified: ${isNotified}`);
  standby.departures.isFailing = false;
  untilFinished(scene);
  assert.equal(scene.state.retired?.["shop"]?.leave?.remarks, undefined);
});

scenario("a standby that never returns does not keep the primary's agent from cleaning up later", (seed) => {
  const scene = serving(seed, { groups: 3 });
  scene.host("b-1").powerOff();
  const primary = scene.host("a-1");
  for (const group of ["shop", "mail"]) {
    const groups = [{ group, epoch: scene.group(group)?.lastEpoch ?? epoch(0) }];
    scene.insist({ kind: "leave", groups, off: ["b-1"], by: "ann" });
    scene.until(`${group} is cleaned up`, () => primary.departures.finished.has(group));
  }
  scene.serves("a");
  assert.deepEqual([primary.isRunning, primary.groups], [true, ["g3"]]);
});

function putAhead(scene: Scene, agent: string, seen: number): void {
  const host = scene.host(agent);
  host.kill();
  host.memory = { shop: { ...(host.memory["shop"] ?? assert.fail()), seen: epoch(seen) } };
  host.start();
}

function untilAhead(scene: Scene): void {
  scene.until("the fault is known", () => scene.group()?.agentFaults?.[0]?.code === "agent_ahead");
}

scenario("a standby that has seen a higher epoch leaves too, and the primary notices nothing", (seed) => {
  const scene = serving(seed);
  putAhead(scene, "b-1", 2002);
  untilAhead(scene);
  scene.insist(request(scene));
  scene.serves("a", 6 * LEASE_MS);
  untilFinished(scene);
});

for (const [agent, seen, remedy] of [
  ["b-1", 2, "leave"],
  ["b-1", 2002, "resume"],
  ["a-1", 2002, "resume"],
] as const)
  scenario(
    `a leave that is stuck because ${agent} has seen epoch ${seen} ends after \`${remedy}\``,
    (seed) => {
      const scene = serving(seed);
      const hear = scene.deaf("b-1");
      scene.insist(request(scene));
      putAhead(scene, agent, seen);
      hear();
      scene.world.run(5 * LEASE_MS);
      const answer = scene.ask({ kind: "status", linearizable: false });
      const said = answer.kind === "status" ? answer.status.groups[0]?.standing.message : "";
      if (!said?.includes("`pointsman resume shop`")) throw new Violation("Stuck", `no remedy in: ${said}`);
      if (remedy === "leave") scene.insist(request(scene));
      else scene.resume();
      untilFinished(scene);
      scene.serves("a");
    },
  );

scenario("a standby that reports cannot be declared off, and is awaited until it is done", (seed) => {
  const scene = serving(seed);
  scene.host("b-1").departures.isFailing = true;
  refused(scene, request(scene, ["b-1"]), /has just heard agent b-1/);
  scene.insist(request(scene));
  scene.serves("a", 5 * LEASE_MS);
  if (scene.host("a-1").departures.records.size > 0)
    throw new Violation("S1 LeaveKeepsItsOrder", "a is freed");
  scene.host("b-1").departures.isFailing = false;
  untilFinished(scene);
});

scenario("nothing moves a group that is leaving, even if its primary dies", (seed) => {
  const scene = serving(seed);
  const hear = scene.deaf("b-1");
  scene.insist(request(scene));
  refused(scene, { kind: "resume", group: "shop", by: "ann" }, /repeat `pointsman leave shop`/);
  refused(scene, { kind: "switchover", group: "shop", to: siteId("b"), by: "ann", reason: "" }, /leaving/);
  scene.host("a-1").powerOff();
  hear();
  scene.world.run(8 * LEASE_MS);
  scene.host("a-1").start();
  untilFinished(scene);
  scene.serves("a");
});

scenario("a primary that has lost its lease waits until it serves again", (seed) => {
  const scene = serving(seed, { failsafe: "off" });
  const standby = scene.host("b-1").departures;
  standby.isFailing = true;
  scene.insist(request(scene));
  const hear = scene.deaf("a-1");
  standby.isFailing = false;
  scene.until("the standby has left", () => scene.group()?.leave?.done.length === 1);
  scene.untilOpen("");
  hear();
  untilFinished(scene);
});

scenario("a primary's agent that is killed in the middle of its part leaves no gap", (seed) => {
  const scene = serving(seed);
  const { departures } = scene.host("a-1");
  departures.isFailing = true;
  scene.insist(request(scene));
  scene.until("the primary has begun", () => departures.records.size > 0);
  scene.crash("a-1");
  scene.serves("a");
  departures.isFailing = false;
  untilFinished(scene);
});

/** Cuts the primary's power once its departure is on the disk. `isReleased`: its database is released by then. */
function interrupt(scene: DataScene, isReleased: boolean): void {
  const host = scene.host("a-1");
  host.departures.isFailing = true;
  if (!isReleased) scene.jobs("a").faults.set("release", "fails");
  scene.insist(request(scene));
  const hasBegun = () => host.departures.records.size > 0 && scene.jobs("a").isReleased === isReleased;
  scene.until("the primary has begun", hasBegun);
  scene.world.run(200);
  host.powerOff();
  host.departures.isFailing = false;
  scene.jobs("a").faults.clear();
}

function untilReleased(scene: DataScene): void {
  const { records } = scene.host("a-1").departures;
  if (!scene.world.runUntil(() => records.get("shop")?.isDone === true, 10 * LEASE_MS))
    throw new Violation("S4 LeaveLeavesNoGap", "the primary's departure does not end");
  assert.deepEqual([scene.at("a").state, scene.at("a").startsWritable], ["primary", true]);
}

function staysReadOnly(scene: DataScene): void {
  if (scene.world.runUntil(() => scene.at("a").state === "primary", 8000))
    throw new Violation("S12 NeverGoesBack", "a leave has promoted an older copy");
}

for (const loss of ["none", LOSS] as const)
  for (const isReleased of [false, true]) {
    const when = `loss ${loss}, ${isReleased ? "after" : "before"} the release`;

    scenario(`L3: a database resumes after a reboot in mid-leave, without witnesses: ${when}`, (seed) => {
      const scene = new DataScene(seed, loss).settlesAt("a");
      interrupt(scene, isReleased);
      const startWitnesses = scene.stopWitnesses();
      scene.host("a-1").start();
      untilReleased(scene);
      startWitnesses();
      untilFinished(scene);
    });

    scenario(`L3: an older copy stays read-only in mid-leave, until it is accepted: ${when}`, (seed) => {
      const scene = new DataScene(seed, loss).settlesAt("a");
      const restore = backUp(scene.host("a-1"), scene.at("a"), false);
      scene.world.run(5000);
      interrupt(scene, isReleased);
      restore();
      scene.at("a").startsWritable = false;
      const startWitnesses = scene.stopWitnesses();
      scene.host("a-1").start();
      staysReadOnly(scene);
      startWitnesses();
      staysReadOnly(scene);
      const answer = scene.ask({ kind: "status", linearizable: false });
      assert.ok(answer.kind === "status");
      assert.match(
        `${answer.status.groups[0]?.readiness?.obstacles[0]?.message}`,
        /gone back in time.*--accept-restore/,
      );
      scene.insist({ kind: "rejoin", group: "shop", site: siteId("a"), acceptRestore: true, by: "ann" });
      untilReleased(scene);
      untilFinished(scene);
    });
  }

scenario("L3: a database that crashes while its departure keeps failing is promoted again", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const { departures } = scene.host("a-1");
  departures.isFailing = true;
  scene.insist(request(scene));
  scene.until("the database is released", () => scene.jobs("a").isReleased);
  scene.world.run(500);
  scene.at("a").kill();
  if (!scene.world.runUntil(() => scene.at("a").state === "primary", 10 * LEASE_MS))
    throw new Violation("S4 LeaveLeavesNoGap", "the database stays down");
  departures.isFailing = false;
  untilReleased(scene);
});

scenario("a standby that has been off since the group was observed shuts its gate", (seed) => {
  const scene = serving(seed);
  const standby = scene.host("b-1");
  standby.memory = { shop: { seen: epoch(0), own: epoch(0), ungated: true } };
  standby.powerOff();
  scene.insist(request(scene, ["b-1"]));
  untilFinished(scene, []);
  scene.apply(withoutShop);
  standby.start();
  if (!scene.world.runUntil(() => standby.gates.get("shop")?.isBypassed === false, 10 * LEASE_MS))
    throw new Violation("S1 BypassEnds", "b-1 stays bypassed beside the freed primary");
  untilFinished(scene);
});

scenario("a leave is refused during a switch, and after one", (seed) => {
  const scene = serving(seed);
  const stale = request(scene);
  scene.switchover("b");
  refused(scene, request(scene), /under way/);
  scene.movesTo("b");
  refused(scene, stale, /has moved/);
});

scenario("a group that has left returns only as an observed one", (seed) => {
  const scene = serving(seed);
  scene.insist(request(scene));
  untilFinished(scene);
  scene.apply(withoutShop);
  if (newConfigRefusal(scene.state, { ...scene.whole, version: 9 }) === null)
    throw new Violation("S1 LeaveKeepsItsOrder", "a rollback brings the group back");
  scene.apply(() => beforeEnabling(scene.whole, "observe"));
  const { leave, ticket, lastEpoch, mode } = scene.group() ?? assert.fail();
  assert.deepEqual([leave, ticket.status, lastEpoch, mode], [undefined, "none", 1, "observe"]);
});

function bypassed(scene: Scene): string {
  return scene.hosts.all.flatMap(({ agent, gates }) => (gates.get("shop")?.isBypassed ? agent : [])).join();
}

/** The group, which may only have observed, leaves and is removed. */
function afterLeave(seed: number, wasObserved: boolean): Scene {
  const scene = wasObserved
    ? new Scene(seed, { tickMs: 50 }, (config) => beforeEnabling(config, "observe"))
    : serving(seed);
  watchBypass(scene.world, scene.hosts);
  scene.world.outside.serve("shop", siteId("a"));
  scene.world.run(4 * LEASE_MS);
  scene.insist(request(scene));
  untilFinished(scene);
  scene.apply(withoutShop);
  return scene;
}

function addAgain(scene: Scene): void {
  scene.apply(() => beforeEnabling(scene.whole, "observe"));
  for (const host of scene.hosts.all) host.departures.forget(["shop"]);
}

const observing: Edit = (config) => beforeEnabling(config, "observe");

/** The witnesses are lost, and the agents start again behind shut gates, with what is `kept` of their epochs. */
function restartAgents(scene: Scene, kept: (memory: Memory) => Memory): void {
  scene.stopWitnesses();
  for (const host of scene.hosts.all) {
    host.kill();
    host.memory = kept(host.memory);
    host.gates.get("shop")?.close();
    host.start();
  }
}

/** What `status` says about the clients, once every gate has stayed shut for a while. */
function whyShut(scene: Scene): string {
  scene.world.run(8 * LEASE_MS);
  assert.deepEqual([bypassed(scene), scene.hosts.open("shop")], ["", []]);
  const answer = scene.ask({ kind: "status", linearizable: false });
  return (answer.kind === "status" && answer.status.groups[0]?.clients?.message) || assert.fail("no status");
}

for (const wasObserved of [false, true])
  scenario(`a backup from between a leave and an add opens no gate; observed: ${wasObserved}`, (seed) => {
    const scene = afterLeave(seed, wasObserved);
    const backup = scene.state;
    addAgain(scene);
    scene.world.run(2 * LEASE_MS);
    scene.apply(() => scene.whole);
    scene.movesTo("a");
    restartAgents(scene, () => ({}));
    scene.replaceCluster(backup, observing);
    assert.match(whyShut(scene), /: run `pointsman enable shop`/);
    scene.apply(() => scene.whole);
    scene.movesTo("a");
    assert.equal(bypassed(scene), "");
  });

/** The first backup does not know the group, and the second is from while it observed. */
function enabledAfterBackups(seed: number): { scene: Scene; beforeAdd: State; beforeEnable: State } {
  const scene = new Scene(seed, { tickMs: 50 }, withoutShop);
  watchBypass(scene.world, scene.hosts);
  scene.world.outside.serve("shop", siteId("a"));
  scene.world.run(4 * LEASE_MS);
  const beforeAdd = scene.state;
  scene.apply(() => observing(scene.whole));
  scene.world.run(4 * LEASE_MS);
  const beforeEnable = scene.state;
  assert.equal(bypassed(scene), "a-1,b-1");
  scene.apply(() => scene.whole);
  scene.movesTo("a");
  scene.world.run(2 * LEASE_MS);
  return { scene, beforeAdd, beforeEnable };
}

for (const how of ["in the first file", "applied later", "without a backup"])
  scenario(`a restore to a time from before the add opens no gate under a stale file: ${how}`, (seed) => {
    const { scene, beforeAdd } = enabledAfterBackups(seed);
    restartAgents(scene, afterRenaming);
    const isLater = how === "applied later";
    scene.replaceCluster(how === "without a backup" ? null : beforeAdd, isLater ? withoutShop : observing);
    if (isLater) scene.apply(() => observing(scene.whole));
    assert.match(whyShut(scene), /: run `pointsman enable shop`/);
    scene.apply(() => scene.whole);
    scene.movesTo("a");
    assert.equal(bypassed(scene), "");
  });

scenario("a restored group that was enabled stays shut when it is resumed under a stale file", (seed) => {
  const { scene, beforeEnable } = enabledAfterBackups(seed);
  restartAgents(scene, afterRenaming);
  scene.replaceCluster(beforeEnable, observing);
  scene.resume();
  assert.match(whyShut(scene), /: run `pointsman enable shop`/);
  scene.apply(() => scene.whole);
  scene.movesTo("a");
});

scenario("a restored group on hold names each command that it needs in turn", (seed) => {
  const { scene, beforeEnable } = enabledAfterBackups(seed);
  restartAgents(scene, afterRenaming);
  scene.replaceCluster(beforeEnable, observing);
  assert.match(whyShut(scene), /enabled since, run `pointsman enable shop`, then switch over/);
  scene.apply(() => scene.whole);
  assert.match(whyShut(scene), /: run `pointsman switchover shop --to SITE`/);
  scene.switchover("a");
  scene.movesTo("a");
});

scenario("a group that only its agents remember names `resume` once it is enabled", (seed) => {
  const { scene, beforeAdd } = enabledAfterBackups(seed);
  scene.switchover("b");
  scene.movesTo("b");
  restartAgents(scene, (memory) => memory);
  scene.replaceCluster(beforeAdd, observing);
  assert.match(whyShut(scene), /: run `pointsman enable shop`/);
  scene.apply(() => scene.whole);
  assert.match(whyShut(scene), /`pointsman resume shop`/);
  scene.resume();
  scene.movesTo("b");
});

scenario("a group that left before a restore is added again without an interruption", (seed) => {
  const scene = afterLeave(seed, false);
  scene.replaceCluster(scene.state);
  addAgain(scene);
  if (scene.world.runUntil(() => bypassed(scene) !== "a-1,b-1", 2 * FIRST_WORD_MS))
    throw new Violation("S4 AddLeavesNoGap", `only these let traffic in: ${bypassed(scene)}`);
});

scenario("a cluster restored from before the leave gives the standby nothing", (seed) => {
  const scene = serving(seed);
  const backup = scene.state;
  scene.host("b-1").powerOff();
  scene.insist(request(scene, ["b-1"]));
  untilFinished(scene, []);
  scene.replaceCluster(backup);
  scene.host("b-1").start();
  scene.resume();
  scene.serves("a", 15 * LEASE_MS);
  assert.match(scene.group()?.agentFaults?.[0]?.message ?? "", /run `pointsman leave shop` again/);
  scene.insist(request(scene));
  untilFinished(scene);
});

scenario("a cluster restored from the middle of a leave finishes it after a resume", (seed) => {
  const scene = serving(seed);
  scene.host("b-1").departures.isFailing = true;
  scene.insist(request(scene));
  scene.replaceCluster(scene.state);
  scene.host("b-1").departures.isFailing = false;
  scene.resume();
  untilFinished(scene);
  scene.serves("a");
});

scenario("an observed group leaves without a gate ever shutting", (seed) => {
  const scene = new Scene(seed, { tickMs: 50 }, (config) => beforeEnabling(config, "observe"));
  for (const host of scene.hosts.all) {
    host.removeAgent();
    host.start();
  }
  scene.until("the group is configured", () => scene.group() !== undefined);
  scene.world.run(LEASE_MS);
  scene.insist(request(scene));
  untilFinished(scene);
  for (const { gates, departures } of scene.hosts.all)
    assert.deepEqual(
      [gates.get("shop")?.isBypassed, departures.records.get("shop")?.role],
      [true, "observed"],
    );
});

scenario("a leave that is interrupted at random ends with one site serving", (seed) => {
  const dice = new Dice(seed, "leave");
  const scene = serving(seed, { agents: dice.pick([1, 2]), groups: dice.pick([1, 2]) });
  const { world, hosts } = scene;
  const interruptions: readonly (() => () => void)[] = [
    ...hosts.all.flatMap((host) =>
      (["kill", "stop", "handOver", "powerOff", "freeze"] as const).map((how) => () => {
        host[how]();
        return () => (how === "freeze" ? host.thaw() : host.start());
      }),
    ),
    ...hosts.all.flatMap(({ agent }) => [() => scene.deaf(agent), () => scene.apart(agent)]),
    ...world.processes.map((process) => () => {
      world.crash(process);
      return () => world.start(process);
    }),
    () => scene.stopWitnesses(),
  ];
  scene.insist(request(scene));
  for (let round = 0; round < 12; round++) {
    world.run(dice.spread(1, 800));
    const repair = dice.pick(interruptions)();
    world.agenda.in(dice.spread(1, 3 * LEASE_MS), repair);
  }
  world.run(3 * LEASE_MS);
  for (const host of hosts.all) host.start();
  untilFinished(scene);
  assert.deepEqual(hosts.open("shop"), ["a"]);
});
