/** A move's time without service, compared with a simulated client, and wherever people read it. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { MoveOutages } from "../../sim/checks/move-outage.js";
import { type ClusterShape, documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { leads } from "../../sim/world.js";
import type { DrainResult } from "../../src/cli/render/drain-site.js";
import { movesOf } from "../../src/core/model/move.js";
import { describeOutage } from "../../src/core/model/status/move-outage.js";
import { cluster } from "../cli/simulated-cluster.js";

const TTL_MS = 30_000;

async function begin(context: TestContext, shape: Partial<ClusterShape> = {}, hasNames = false) {
  const whole = { oneCheck: true, ...shape };
  const { groups } = documentOf({ ...SMALL_CLUSTER, agents: 1, ...whole });
  const more = hasNames ? {} : { groups: groups.map((group) => ({ ...group, route: [] })) };
  const scene = await cluster(context, whole, false, more);
  const { world } = scene;
  for (const { clock } of [...world.processes, ...scene.hosts.all]) clock.setRate(world.agenda.nowMs, 1);
  const check = new MoveOutages(world, scene.hosts);
  // The check learns the state from the next entry.
  await scene.command("hold shop --reason wait");
  await scene.command("resume shop");
  const moves = () => movesOf(world.processes.find(leads)?.witness?.state.groups["shop"] ?? assert.fail());
  /** A command that is running would swallow the check's own complaint about a figure that is too small. */
  const assertTight = (slackMs = 500) => {
    const { upToMs, trueMs } = check.compared.at(-1) ?? assert.fail("no figure was compared");
    assert.equal(moves().at(-1)?.outage?.upToMs, upToMs);
    assert.ok(upToMs >= trueMs && upToMs - trueMs <= slackMs, `${upToMs} ms for ${trueMs} ms`);
  };
  return Object.assign(scene, { moves, assertTight });
}

type Scene = Awaited<ReturnType<typeof begin>>;

const killService = ({ world }: Scene) => world.outside.set("shop/a/web", "refused");

/** The service fails too late for a probe to notice before the move is done. */
function failBeforeRoute({ world }: Scene, site: string): void {
  const plan = () => world.processes.find(leads)?.witness?.state.groups["shop"]?.plan;
  const isRouting = () => plan()?.steps.some(({ step, status }) => step === "route" && status === "begun");
  assert.ok(world.runUntil(() => plan()?.to === site && isRouting() === true, 10_000));
  world.outside.set(`shop/${site}/web`, "silent");
}

const CASES: Record<string, (scene: Scene) => unknown> = {
  "a killed service": killService,
  "a power cut": ({ primary }) => primary.powerOff(),
  "a power cut that takes the leader": ({ primary, world }) => {
    primary.powerOff();
    world.crash(world.processes.find(leads) ?? assert.fail());
  },
  "a planned move": ({ command }) => command("switchover shop --to b"),
};

for (const [name, play] of Object.entries(CASES))
  for (const hasNames of [false, true])
    test(`the figure of ${name} is tight, and stays, ${hasNames ? "with" : "without"} DNS caches`, async (context) => {
      const scene = await begin(context, {}, hasNames);
      const { world, primary, printed, page, moves } = scene;
      await play(scene);
      world.run(10_000);
      // A new leader dates the failure from its own last probe, and the figure is rounded up.
      scene.assertTight(name.includes("leader") ? 600 : 500);
      const outage = moves().at(-1)?.outage ?? assert.fail();
      assert.equal(outage.ttlMs, hasNames ? TTL_MS : undefined);

      world.outside.set("shop/a/web", "up");
      if (!primary.isRunning) primary.start();
      for (const process of world.processes) if (process.witness === null) world.start(process);
      world.run(15_000);
      assert.deepEqual(JSON.parse(await printed("history shop --moves --limit 1 --json")).outage, outage);
      const { overview, detail } = page(moves().at(-1)?.epoch);
      const texts = [overview.answer.headline, detail.answer.headline, detail.move?.outage];
      for (const line of ["status", "history shop --moves"]) texts.push(await printed(line));
      texts.push(
        world.process("w-b").witness?.state.history.findLast(({ kind }) => kind === "plan_done")?.message,
      );
      for (const text of texts.map((one) => one?.replace(/\s+/g, " ")))
        assert.ok(text?.includes(describeOutage(outage)), text);
    });

const SETUPS: Record<string, Partial<ClusterShape>> = {
  "no agents": { agents: 0 },
  "a client check": { client: true },
  "either of two agents": { agents: 2, anyAgent: true },
  "a cold standby": { cold: "refused" },
  "a cold standby and no agents": { cold: "refused", agents: 0, oneCheck: false },
  "a database": { dataLoss: "none" },
  "checks that confirm": { confirmMs: 100 },
};

for (const [name, shape] of Object.entries(SETUPS))
  test(`with ${name}, every move has a figure, except the first switch`, async (context) => {
    const scene = await begin(context, shape);
    const { world, hosts, moves, command } = scene;
    const isDone = (count: number) => assert.ok(scene.happens(() => moves().length > count, 20_000));
    await command("switchover shop --to b");
    isDone(1);
    world.run(5000);
    await command("switchover shop --to a");
    isDone(2);
    // The failure comes before the checks have had much time to pass.
    killService(scene);
    isDone(3);
    world.outside.set("shop/a/web", "up");
    world.run(8000);
    world.outside.set("shop/b/web", "silent");
    for (const host of hosts.all) if (host.site === "b") host.powerOff();
    world.crash(world.processes.find(leads) ?? assert.fail());
    world.runUntil(() => world.processes.some(leads), 10_000);
    isDone(4);
    assert.deepEqual(
      moves().map(({ kind, outage }) => `${kind} ${outage !== undefined}`),
      ["initial false", "switchover true", "switchover true", "failover true", "failover true"],
    );
  });

test("two groups that fail over one after the other keep their own figures", async (context) => {
  const scene = await begin(context, { groups: 2 });
  const { world, command, printed } = scene;
  await command("hold mail --reason wait");
  killService(scene);
  world.outside.set("mail/a/web", "refused");
  world.run(20_000);
  await command("resume mail");
  world.run(5000);
  assert.match(
    await printed("status"),
    /^shop failed over to b: up to \d+ ms without service; mail failed over to b: up to 2\d s without/,
  );
});

for (const [together, failed, isDependent] of [
  ["chain", "shop", true],
  ["chain", "mail", false],
  ["with", "shop", false],
] as const)
  test(`a healthy group that is taken along has a figure: ${together}, ${failed} fails`, async (context) => {
    const { world, command } = await begin(context, { groups: 2, together, agents: 0 });
    await command(`hold ${failed} --reason wait`);
    world.outside.set(`${failed}/a/web`, "refused");
    world.run(10_000);
    await command(`resume ${failed}`);
    world.run(5000);
    const { groups } = world.process("w-b").witness?.state ?? assert.fail();
    const { kind, outage } = groups[failed === "shop" ? "mail" : "shop"]?.plan ?? assert.fail();
    assert.equal(kind, "failover");
    assert.equal((outage ?? assert.fail("no figure")).upToMs >= 10_000, isDependent);
  });

test("the command that waits and the notification give the stored figure", async (context) => {
  const { world, printed, moves } = await begin(context, { notify: true });
  const texts: string[] = [];
  world.receivers.onAttempt = ({ message }) =>
    void texts.push(
      ...message.notices.filter(({ event }) => event === "switch_done").map(({ text }) => text),
    );
  const waited = await printed("switchover shop --to b --wait");
  world.run(30_000);
  const figure = describeOutage(moves().at(-1)?.outage ?? assert.fail());
  for (const text of [waited, texts.at(-1)]) assert.ok(text?.includes(figure), text);
});

test("the figure includes the start of a cold standby", async (context) => {
  const scene = await begin(context, { cold: "refused" });
  scene.world.coldServices.startMs = [700, 700];
  await scene.command("switchover shop --to b --wait");
  scene.assertTight(1500);
});

test("the figure includes the time in which a database's disk was full", async (context) => {
  const scene = await begin(context, { dataLoss: "none" });
  scene.hosts.databases("shop")[0]?.ailments.add("full");
  scene.world.run(20_000);
  scene.assertTight(4000);
});

test("the figure includes a gate that was shut while the checks passed", async (context) => {
  const scene = await begin(context);
  await scene.command("hold shop --reason wait");
  scene.primary.powerOff();
  scene.world.run(20_000);
  await scene.command("switchover shop --to b --primary-down --wait");
  scene.assertTight();
});

test("a rollback's figure includes the move that failed, and no caches if the names stayed", async (context) => {
  const scene = await begin(context, {}, true);
  const { world, moves } = scene;
  world.outside.hooks.set("promote", "fails");
  await scene.command("switchover shop --to b");
  assert.ok(scene.happens(() => scene.report().group.plan?.kind === "rollback", 20_000));
  world.outside.hooks.delete("promote");
  world.run(5000);
  const [failed, rollback] = moves().slice(-2);
  assert.deepEqual([failed?.outage, rollback?.to, rollback?.outage?.ttlMs], [undefined, "a", undefined]);
  scene.assertTight(1000);
});

test("without agents, a rollback's figure counts from the failed move's drain", async (context) => {
  const scene = await begin(context, { agents: 0, fence: true });
  const { world, moves } = scene;
  world.outside.hookMs.set("promote", 800);
  world.outside.hooks.set("promote", "fails");
  await scene.command("switchover shop --to b");
  assert.ok(scene.happens(() => scene.report().group.plan?.kind === "rollback", 20_000));
  world.outside.hooks.delete("promote");
  world.run(5000);
  const [failed, rollback] = moves().slice(-2);
  const drainedAtMs = failed?.steps.find(({ step }) => step === "drain")?.finishedAtMs ?? assert.fail();
  const backAtMs = rollback?.steps.find(({ step }) => step === "promote")?.finishedAtMs ?? assert.fail();
  assert.ok((rollback?.outage?.upToMs ?? 0) >= backAtMs - drainedAtMs);
});

for (const agents of [0, 1])
  test(`the figure includes the move before, if its site failed before it served: ${agents} agents`, async (context) => {
    const scene = await begin(context, { agents, sites: 3 }, true);
    const { world, moves, command } = scene;
    await command("hold shop --reason wait");
    killService(scene);
    world.run(10_000);
    world.outside.hookMs.set("promote", 800);
    await command("resume shop");
    failBeforeRoute(scene, "b");
    world.run(10_000);
    assert.deepEqual(
      moves().map(({ to, status }) => `${to} ${status}`),
      ["a done", "b done", "c done"],
    );
    scene.assertTight(1000);
  });

test("the figure includes one check's failure that ended after another's began", async (context) => {
  const scene = await begin(context, { agents: 0, oneCheck: false }, true);
  const { world, command } = scene;
  await command("hold shop --reason wait");
  world.run(1000);
  killService(scene);
  world.run(10_000);
  world.outside.set("shop/a/api", "silent");
  world.run(100);
  world.outside.set("shop/a/web", "up");
  world.run(5000);
  world.outside.hookMs.set("promote", 800);
  await command("resume shop");
  world.run(5000);
  scene.assertTight();
});

test("a TTL that was lowered counts until the caches have dropped it", async (context) => {
  const scene = await begin(context, {}, true);
  const { world, moves } = scene;
  const { config } = world.options;
  const groups = config.groups.map((group) => ({
    ...group,
    route: group.route.map((route) => ({ ...route, ttlSeconds: 1 })),
  }));
  for (const process of world.processes) {
    world.crash(process);
    world.start(process, { ...config, version: 2, groups });
    world.run(3000);
  }
  await scene.command(`switchover shop --to ${scene.report().group.ticket.site === "a" ? "b" : "a"} --wait`);
  assert.ok((moves().at(-1)?.outage?.ttlMs ?? 0) > TTL_MS / 2);
  scene.assertTight(1000);
  world.run(TTL_MS);
  await scene.command(`switchover shop --to ${scene.report().group.ticket.site === "a" ? "b" : "a"} --wait`);
  assert.equal(moves().at(-1)?.outage?.ttlMs, 1000);
});

test("a leader that takes over in mid-move counts from before its election", async (context) => {
  const scene = await begin(context);
  const { world } = scene;
  world.outside.hookMs.set("promote", 800);
  await scene.command("switchover shop --to b");
  assert.equal(scene.report().group.plan?.status, "running");
  world.crash(world.processes.find(leads) ?? assert.fail());
  world.run(10_000);
  scene.assertTight(1000);
});

test("a leader that was paused during the failure counts from its last good probe", async (context) => {
  const shape = { agents: 0, oneCheck: true };
  const { timings } = documentOf({ ...SMALL_CLUSTER, ...shape });
  const patient = { ...timings, electionMinMs: 4000, electionMaxMs: 5000, viewTimeoutMs: 10_000 };
  const { world, report } = await cluster(context, shape, false, { timings: patient });
  const leader = world.processes.find(leads) ?? assert.fail();
  world.pause(leader);
  world.outside.set("shop/a/web", "silent");
  world.run(3000);
  world.resume(leader);
  world.run(5000);
  const { kind, outage } = report().group.plan ?? assert.fail();
  assert.equal(kind, "failover");
  assert.ok((outage?.upToMs ?? 0) >= 3000, JSON.stringify(outage));
});

test("a drain gives programs and people the stored figure", async (context) => {
  const { printed, moves } = await begin(context, {}, true);
  const { groups }: DrainResult = JSON.parse(await printed("drain-site a --json"));
  const outage = moves().at(-1)?.outage ?? assert.fail();
  assert.deepEqual([groups[0]?.outage, groups[0]?.outageMs], [outage, outage.upToMs]);
  assert.match(await printed("drain-site a --back"), / up to \d+ ms +moved\n/);
});

test("a move has no figure if the witnesses started during the outage", async (context) => {
  const scene = await begin(context);
  for (const process of scene.world.processes) scene.world.crash(process);
  killService(scene);
  scene.world.run(20_000);
  for (const process of scene.world.processes) scene.world.start(process);
  scene.world.run(15_000);
  const { kind, status, outage } = scene.moves().at(-1) ?? assert.fail();
  assert.deepEqual([kind, status, outage], ["failover", "done", undefined]);
  scene.turnTo(scene.world.processes.find(leads)?.id ?? assert.fail());
  assert.doesNotMatch(await scene.printed("status"), /without service/);
});

test("the followers date a failure that the leader does not see", async (context) => {
  const { world, moves, report } = await begin(context);
  const failedAtMs = world.agenda.nowMs;
  for (const one of world.processes) if (!leads(one)) world.outside.set("shop/a/web", "refused", one.id);
  assert.ok(world.runUntil(() => report().group.ticket.site === "b", 15_000));
  const lastedMs = world.agenda.nowMs - failedAtMs;
  world.run(5000);
  const { upToMs } = moves().at(-1)?.outage ?? assert.fail();
  assert.ok(upToMs >= lastedMs && upToMs < lastedMs + 1000, `${upToMs} ms for ${lastedMs} ms`);
});

const waitsOf = ({ moves }: Scene) =>
  Object.fromEntries(
    moves()
      .at(-1)
      ?.outage?.waits?.map(({ on, ms }) => [on, Math.round(ms / 5000) * 5]) ?? [],
  );

for (const agents of [0, 1])
  for (const stopsAtMs of [null, 4000])
    test(`a drain hook counts ${stopsAtMs ? "from when it stops the service" : "for nothing"}: ${agents} agents`, async (context) => {
      const scene = await begin(context, { agents, fence: true }, agents === 0);
      const { world, moves } = scene;
      world.outside.hookMs.set("drain", 800);
      await scene.command("switchover shop --to b");
      if (stopsAtMs !== null) killService(scene);
      world.run(5000);
      const { outage, startedAtMs, endedAtMs } = moves().at(-1) ?? assert.fail();
      assert.ok(
        (outage ?? assert.fail("no figure")).upToMs <= endedAtMs - startedAtMs - (stopsAtMs ? 200 : 500),
      );
      if (stopsAtMs !== null || agents > 0) scene.assertTight();
    });

for (const agents of [0, 1])
  test(`a move that is stopped during its drain hook has interrupted nobody: ${agents} agents`, async (context) => {
    const scene = await begin(context, { agents, fence: true }, agents === 0);
    scene.world.outside.hookMs.set("drain", 900);
    await scene.command("switchover shop --to b");
    await scene.command("abort shop");
    scene.world.run(5000);
    const { kind, outage } = scene.moves().at(-1) ?? assert.fail();
    assert.deepEqual([kind, outage], ["rollback", { upToMs: 0 }]);
  });

for (const leader of ["w-b", "w-c"])
  test(`a failover without a leader counts from the first failure, if ${leader} then leads`, async (context) => {
    const scene = await begin(context);
    const { world, page, moves } = scene;
    for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
    world.run(3000);
    killService(scene);
    world.run(30_000);
    const loser = leader === "w-c" ? "w-b" : "w-c";
    const mute = world.network.impose(leader, loser, { lateMs: 150 });
    world.start(world.process("w-c"));
    assert.ok(world.runUntil(() => world.processes.some(leads), 20_000));
    mute();
    assert.ok(leads(world.process(leader)));
    world.run(15_000);
    scene.assertTight(1000);
    assert.equal(waitsOf(scene)["leader"], 30);
    const { move } = page(moves().at(-1)?.epoch).detail;
    assert.match(move?.timing ?? "", /^3\d s from the first failure/);
    assert.ok(move?.bars.some(({ text }) => text === "for a leader"));
  });

for (const [on, shape, line] of [
  ["hold", {}, "resume shop"],
  ["person", { approve: true }, "approve shop"],
] as const)
  test(`a move says that it waited for: ${on}`, async (context) => {
    const scene = await begin(context, shape);
    if (on === "hold") await scene.command("hold shop --reason wait");
    scene.primary.powerOff();
    scene.world.run(on === "hold" ? 11_000 : 2500);
    await scene.command(line);
    scene.world.run(5000);
    const waits = scene.moves().at(-1)?.outage?.waits ?? [];
    assert.deepEqual(
      waits.map((one) => one.on).filter((one) => one !== "lease"),
      ["detection", on],
    );
    assert.match(
      await scene.printed("history shop --moves"),
      on === "hold" ? /waited \S+ s for the end of a hold/ : /for a person/,
    );
  });

test("the dialog estimates by the figures of earlier planned moves", async (context) => {
  const scene = await begin(context);
  assert.match(scene.page().detail.actions.moveEffect, /no earlier planned move/);
  await scene.command("switchover shop --to b --wait");
  const figure = describeOutage(scene.moves().at(-1)?.outage ?? assert.fail());
  assert.ok(scene.page().detail.actions.moveEffect.startsWith(`Expect ${figure}`));
});
