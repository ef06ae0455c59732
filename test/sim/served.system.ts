/** Outages that the witnesses' own client check misses. sim/checks/served.ts compares their word with a client. */

import assert from "node:assert/strict";
import { ServedCheck } from "../../sim/checks/served.js";
import type { ClusterShape } from "../../sim/document.js";
import { LONG_OUTAGE_MS } from "../../sim/outage-rounds.js";
import { type Visit, visit } from "../../sim/world/outside-client.js";
import { epoch, siteId } from "../../src/core/base/ids.js";
import { RESTART_WAIT_MS } from "../../src/core/model/agents/service-change.js";
import { DataScene } from "./data-fixture.js";
import { Scene, scenario } from "./failsafe-fixture.js";

const SHAPE = { notify: true, tickMs: 50 } as const;
/** Longer than the checker gives a calm cluster to say "served". Unit: ms. */
const CALM_MS = 20_000;
/** An outage lasts 10 s before it is reported. Unit: ms. */
const PAGED_MS = 16_000;

const SERVICES: Readonly<Record<string, (seed: number, shape?: Partial<ClusterShape>) => Scene>> = {
  "a client check": (seed, shape) => new Scene(seed, { ...SHAPE, client: true, ...shape }).begin(),
  "no client check": (seed, shape) => new Scene(seed, { ...SHAPE, ...shape }).begin(),
  "a database": (seed, shape) =>
    new DataScene(seed, "none", { ...SHAPE, client: true, ...shape }).settlesAt("a"),
};

/** A served group whose gates let the witnesses through. */
class Story {
  readonly #scene: Scene;
  /** The events about clients that were sent to `chat`. */
  readonly #pages: string[] = [];

  constructor(scene: Scene) {
    this.#scene = scene;
    scene.hosts.allowsWitnesses = true;
    new ServedCheck(scene.world, scene.hosts);
    scene.world.watch({
      onEffect: (_, effect) => {
        if (!("receiver" in effect) || effect.receiver.id !== "chat") return;
        const told = effect.kind === "alarm" ? [effect.alarm] : effect.message.notices;
        this.#pages.push(...told.map(({ event }) => event).filter((event) => event.endsWith("served")));
      },
    });
    scene.world.run(CALM_MS);
    this.#expect("served", "served");
    assert.deepEqual(this.#pages, []);
  }

  isPaged(cause: Visit["result"]): void {
    this.#scene.world.run(LONG_OUTAGE_MS);
    this.#expect(cause, "not_served");
    assert.equal(this.#pages.at(-1), "not_served");
  }

  isPagedSoon(cause: Visit["result"]): void {
    const { world } = this.#scene;
    const fromMs = world.agenda.nowMs;
    const before = this.#pages.length;
    world.runUntil(() => this.#pages.includes("not_served", before), LONG_OUTAGE_MS);
    const tookMs = world.agenda.nowMs - fromMs;
    world.run(LONG_OUTAGE_MS - tookMs);
    this.#expect(cause, "not_served");
    assert.equal(this.#pages.at(-1), "not_served");
    assert.ok(tookMs < PAGED_MS, `the page took ${tookMs} ms`);
  }

  isUnknown(client: Visit["result"]): void {
    this.#scene.world.run(LONG_OUTAGE_MS);
    this.#expect(client, "unknown");
    assert.deepEqual(this.#pages, []);
  }

  says(message: RegExp): void {
    for (const { id, witness } of this.#scene.world.processes) {
      const answer = witness?.status();
      assert.match(
        (answer?.kind === "status" && answer.status.groups[0]?.clients?.message) || "",
        message,
        id,
      );
    }
  }

  recovers(): void {
    this.#scene.world.run(LONG_OUTAGE_MS);
    this.#expect("served", "served");
    assert.equal(this.#pages.at(-1), "served");
  }

  #expect(client: Visit["result"], word: string): void {
    const { world, hosts, config } = this.#scene;
    assert.equal(visit(world, hosts, config.groups[0] ?? assert.fail()).result, client);
    for (const { id, witness } of world.processes) {
      const answer = witness?.status();
      if (answer?.kind === "status") assert.equal(answer.status.groups[0]?.clients?.state, word, id);
    }
  }
}

for (const [what, serving] of Object.entries(SERVICES)) {
  scenario(`the last witness pages when the standby and the tie-breaker are off, with ${what}`, (seed) => {
    const scene = serving(seed);
    const { world } = scene;
    const story = new Story(scene);
    scene.host("b-1").powerOff();
    world.crash(world.process("w-b"));
    world.run(5000);
    scene.serves("a");
    world.crash(world.process("w-c"));
    story.isPagedSoon("gate");
    scene.host("b-1").start();
    for (const process of world.processes) world.start(process);
    story.recovers();
  });

  scenario(`a primary that dies during an unfinished leave pages, with ${what}`, (seed) => {
    const scene = serving(seed, { stopMs: 1500 });
    const story = new Story(scene);
    scene.host("b-1").departures.isFailing = true;
    const groups = [{ group: "shop", epoch: scene.group()?.lastEpoch ?? epoch(0) }];
    scene.insist({ kind: "leave", groups, off: [], by: "ann" });
    scene.serves("a");
    scene.host("a-1").powerOff();
    scene.world.outside.set("shop/a/web", "silent");
    story.isPagedSoon("gate");
  });

  scenario(`an agent that is stopped under a hold pages despite the failsafe, with ${what}`, (seed) => {
    const scene = serving(seed);
    const story = new Story(scene);
    scene.hold();
    scene.host("a-1").stop();
    story.isPaged("gate");
    scene.host("a-1").start();
    story.recovers();
  });

  scenario(`the gates that a restore has shut page, with ${what}`, (seed) => {
    const scene = serving(seed);
    const story = new Story(scene);
    scene.replaceCluster(scene.state);
    story.isPagedSoon("gate");
    scene.resume();
    story.recovers();
  });
}

scenario("a restored cluster pages when its database has gone back in time", (seed) => {
  const scene = new DataScene(seed, "none", { ...SHAPE, client: true }).settlesAt("a");
  const story = new Story(scene);
  const old = [...scene.at("a").log].slice(0, 5);
  scene.replaceCluster(scene.state);
  scene.at("a").kill();
  scene.at("a").log = old;
  scene.at("a").setBack();
  scene.host("b-1").powerOff();
  scene.resume();
  story.isPaged("gate");
});

scenario("the hold of a restore excuses no read-only database after the resume either", (seed) => {
  const scene = new DataScene(seed, "none", SHAPE).settlesAt("a");
  const story = new Story(scene);
  scene.jobs("a").faults.set("promote", "fails");
  scene.replaceCluster(scene.state);
  scene.host("b-1").powerOff();
  scene.world.run(5000);
  scene.resume();
  story.isPagedSoon("gate");
});

scenario("a read-only database that accepts the client check pages without a leader", (seed) => {
  const scene = new DataScene(seed, "none", { ...SHAPE, client: true }).settlesAt("a");
  const story = new Story(scene);
  for (const id of ["w-b", "w-c"]) scene.world.crash(scene.world.process(id));
  scene.at("a").ailments.add("refusing");
  story.isPagedSoon("database");
  scene.at("a").ailments.delete("refusing");
  story.recovers();
});

scenario("a database that stays in crash recovery pages", (seed) => {
  const scene = new DataScene(seed, "none", { ...SHAPE, client: true }).settlesAt("a");
  const story = new Story(scene);
  for (const id of ["w-b", "w-c"]) scene.world.crash(scene.world.process(id));
  scene.at("a").ailments.add("recovering");
  // Until then, it counts as a restart.
  story.isUnknown("database");
  scene.world.run(RESTART_WAIT_MS - LONG_OUTAGE_MS);
  story.isPaged("database");
  scene.at("a").ailments.delete("recovering");
  story.recovers();
});

scenario("a group is not called served while its names lead to a shut gate after a restore", (seed) => {
  const scene = new Scene(seed, { ...SHAPE, client: true }).begin();
  const story = new Story(scene);
  const backup = scene.state;
  scene.switchover("b");
  scene.movesTo("b");
  scene.replaceCluster(backup);
  scene.resume();
  scene.untilOpen("a", CALM_MS);
  story.isUnknown("gate");
});

/** Restores a backup from before a switchover to b. */
function restoreBehindNames(scene: Scene): void {
  const backup = scene.state;
  scene.switchover("b");
  scene.movesTo("b");
  scene.replaceCluster(backup);
}

/** A real check of the names may be half a minute away. */
function withholdPreflights({ world }: Scene): void {
  const input = world.input.bind(world);
  world.input = (process, incarnation, one) => {
    if (one.kind !== "preflighted") input(process, incarnation, one);
  };
}

scenario("a resume does not end an outage while the names are known to lead elsewhere", (seed) => {
  const scene = new Scene(seed, SHAPE).begin();
  const story = new Story(scene);
  restoreBehindNames(scene);
  story.isPaged("gate");
  withholdPreflights(scene);
  scene.resume();
  scene.untilOpen("a", CALM_MS);
  story.isPaged("gate");
  story.says(/^a name of shop does not point to its primary$/);
  scene.switchover("b");
  story.recovers();
});

scenario("a restored group is not called served before its names have been checked", (seed) => {
  const scene = new Scene(seed, SHAPE).begin();
  const story = new Story(scene);
  withholdPreflights(scene);
  restoreBehindNames(scene);
  scene.world.run(1000);
  scene.resume();
  scene.untilOpen("a", CALM_MS);
  story.isUnknown("gate");
  story.says(/have not been checked yet$/);
});

scenario("a silent site pages on a lossy path too, although its verdict takes longer", (seed) => {
  const scene = new Scene(seed, SHAPE).begin();
  const { world } = scene;
  const story = new Story(scene);
  scene.hold();
  // Each silence is too short for a verdict, so the witnesses take it for loss.
  for (let silenceMs = 1000; silenceMs <= 8000; silenceMs += 1000) {
    world.outside.set("shop/a/web", "silent");
    world.run(silenceMs);
    world.outside.set("shop/a/web", "up");
    world.run(1500);
  }
  world.outside.set("shop/a/web", "silent");
  const isDown = (): boolean =>
    Object.values(scene.state.witnesses).some((one) => one.observations["shop/a/web"]?.opinion === "down");
  assert.ok(!world.runUntil(isDown, CALM_MS), "the witnesses have learnt to wait");
  scene.until("a witness calls the site down", isDown, 3 * LONG_OUTAGE_MS);
  story.isPaged("other");
});

scenario("an open copy of a shut host does not make a group served", (seed) => {
  const scene = new Scene(seed, { ...SHAPE, agents: 2, failsafe: "off" }).begin();
  const story = new Story(scene);
  const [backup, original] = [scene.state, scene.host("a-1")];
  scene.hold();
  original.cutFrom = "all";
  const clone = scene.hosts.clone(original);
  scene.until("the clone has the name", () => clone.passes("shop"));
  const groups = [{ group: "shop", epoch: scene.group()?.lastEpoch ?? epoch(0) }];
  // While a standby is off, the agents of the primary go on reporting after they have left.
  const off = ["b-1", "b-2"];
  for (const agent of off) scene.host(agent).powerOff();
  scene.insist({ kind: "leave", groups, off, by: "ann" });
  scene.world.run(3000);
  [original.cutFrom, clone.cutFrom] = [null, "witnesses"];
  scene.replaceCluster(backup);
  scene.until("the original has the name", () => scene.state.agentHosts?.["a-1"]?.host === original.id);
  clone.cutFrom = null;
  story.isUnknown("served");
  story.says(/^only some of the hosts at a/);
});

scenario("a last witness doubts a name that was changed to a shut gate", (seed) => {
  const scene = new Scene(seed, { ...SHAPE, client: true }).begin();
  const story = new Story(scene);
  for (const id of ["w-b", "w-c"]) scene.world.crash(scene.world.process(id));
  scene.world.outside.serve("shop", siteId("b"));
  story.isUnknown("gate");
});

scenario("a last witness doubts a changed name without agents too", (seed) => {
  const scene = new Scene(seed, { ...SHAPE, agents: 0 });
  const story = new Story(scene);
  for (const id of ["w-b", "w-c"]) scene.world.crash(scene.world.process(id));
  scene.world.outside.serve("shop", siteId("b"));
  scene.world.outside.set("shop/b/web", "refused");
  story.isUnknown("other");
});

scenario("a last witness pages after a failover that could not move the name", (seed) => {
  const scene = new Scene(seed, SHAPE).begin();
  const { world } = scene;
  const story = new Story(scene);
  world.outside.edited.add("shop");
  world.outside.set("shop/a/web", "refused");
  scene.until("the failover fails", () => scene.group()?.plan?.status === "failed", LONG_OUTAGE_MS);
  world.run(1000);
  for (const id of ["w-b", "w-c"]) world.crash(world.process(id));
  story.isPaged("gate");
  scene.serves("b");
});

scenario("a last witness cannot tell whether a running failover has moved the name", (seed) => {
  const scene = new Scene(seed, SHAPE).begin();
  const { world } = scene;
  const story = new Story(scene);
  world.outside.refusesUpdates = true;
  world.outside.set("shop/a/web", "refused");
  scene.untilOpen("b", CALM_MS);
  world.run(1000);
  for (const id of ["w-b", "w-c"]) world.crash(world.process(id));
  story.isUnknown("gate");
});

scenario("an outage right after the first pages again, although the first alarm was never ended", (seed) => {
  const scene = new Scene(seed, { ...SHAPE, failsafe: "off" }).begin();
  const { world } = scene;
  const story = new Story(scene);
  const others = ["w-b", "w-c"].map((id) => world.process(id));
  for (const process of others) world.crash(process);
  story.isPagedSoon("gate");
  for (const process of others) world.start(process);
  scene.untilOpen("a", CALM_MS);
  world.run(600);
  for (const process of others) world.crash(process);
  story.isPagedSoon("gate");
});

scenario("a last witness that hears no agent neither says served nor pages", (seed) => {
  const scene = new Scene(seed, { ...SHAPE, client: true }).begin();
  const story = new Story(scene);
  for (const id of ["w-b", "w-c"]) scene.world.crash(scene.world.process(id));
  scene.apart("a-1", "b-1");
  story.isUnknown("served");
  scene.host("b-1").powerOff();
  story.isUnknown("gate");
});
