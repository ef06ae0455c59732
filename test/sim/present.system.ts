/** What people read around a takeover describes the present. test/e2e/takeover.slow.ts has real processes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { pagesOf } from "../../src/kinds/notifiers/message.js";
import { isLed } from "../../src/text/service.js";
import { cluster } from "../cli/simulated-cluster.js";
import { loseMajority, notifying, type Scene, statusAt } from "./messages-fixture.js";

/** Leaves the news that shop is ready again waiting in the outboxes. */
function becomeReadyAgain({ world, happens, report }: Scene): void {
  world.outside.set("shop/b/web", "refused");
  world.run(10_000);
  assert.notEqual(report().group.notReady, undefined);
  world.outside.set("shop/b/web", "up");
  assert.ok(happens(() => report().group.notReady === undefined, 30_000));
}

async function assertOutOfDate({ command, printed, page }: Scene, why: RegExp): Promise<void> {
  const forms = [
    "status",
    "status -v",
    "status shop",
    "status newer",
    "status --problems",
    "explain shop",
    "agents",
  ];
  for (const line of forms) {
    const text = await printed(line);
    assert.match(text, new RegExp(`^OUT OF DATE: .*${why.source}`), line);
    assert.doesNotMatch(text, /primary|served|ready/, line);
  }
  const { exit, stdout } = await command("status --check");
  assert.match(stdout, why);
  assert.ok(exit === 1 || exit === 2);
  assert.match(JSON.parse(await printed("status --json")).raft.outdated, why);
  for (const { answer } of [page().overview, page().detail]) assert.match(answer.text, why);
}

test("a takeover that fails is reported without waiting for its result", async (context) => {
  const { scene, subjects } = await notifying(context, { oneCheck: true });
  loseMajority(scene, 35_000);
  scene.world.outside.makeNamesHostile("shop", "refuses");
  await scene.command("takeover --to b --primary-off");
  scene.world.run(15_000);
  assert.match(subjects().join(), /FAILED for shop/);
});

test("a takeover is one message, and neither messages nor the returning site contradict the present", async (context) => {
  const { scene, sentTo, subjects, wrong } = await notifying(context, { groups: 2 });
  const { world } = scene;
  becomeReadyAgain(scene);
  const repair = loseMajority(scene, 40_000);
  const before = subjects().length;
  // One group follows only when the command is repeated.
  world.outside.set("mail/b/web", "refused");
  world.run(2000);
  await scene.command("takeover --to b --primary-off");
  world.outside.set("mail/b/web", "up");
  world.run(5000);
  await scene.command("takeover --to b --primary-off");
  world.run(90_000);
  const [first = "", ...later] = subjects().slice(before);
  assert.match(first, /^TAKEOVER: (shop, mail|mail, shop) FAILED OVER from a to b/);
  assert.doesNotMatch(later.join(), /TAKEOVER|FAILED OVER|leader/);
  assert.equal(later.filter((one) => /shop[^;]* served again/.test(one)).length, 1);
  const eventsTo = (id: string): string[] =>
    sentTo(id).flatMap(({ notices }) => notices.map(({ event }) => event));
  for (const event of ["ready", "resumed", "leader_back"])
    assert.deepEqual(
      [eventsTo("slack").includes(event), eventsTo("json").includes(event)],
      [false, true],
      event,
    );
  assert.doesNotMatch(subjects().slice(before).join(), /NOT SERVED/);

  const named = new Set<string | null | undefined>();
  world.watch({
    onStep: ({ id }) => {
      const status = id === "w-a" && !named.has("b") ? statusAt(scene, id) : null;
      if (status !== null) named.add(isLed(status) ? status.groups[0]?.group.ticket.site : null);
    },
  });
  repair();
  for (const id of ["w-a", "w-c"]) world.start(world.process(id));
  scene.primary.start();
  world.run(90_000);
  assert.deepEqual([...named], [null, "b"]);
  assert.deepEqual(wrong, []);
  assert.match(subjects().at(-1) ?? "", /ready for a failover again/);
  const incidents = sentTo("pagerduty")
    .flatMap(pagesOf)
    .flatMap(({ incident }) => incident ?? []);
  const lastWords = new Map(incidents.map(({ key, isOver }) => [key, isOver]));
  assert.deepEqual(new Set(lastWords.values()), new Set([true]));
});

test("a takeover that gets stuck is still reported", async (context) => {
  const { scene, subjects } = await notifying(context, { groups: 2, oneCheck: true });
  loseMajority(scene, 35_000);
  scene.world.outside.set("mail/b/web", "refused");
  scene.world.run(2000);
  await scene.command("takeover --to b --primary-off");
  scene.world.run(70_000);
  assert.match(subjects().join("\n"), /TAKEOVER: .*shop FAILED OVER/);
});

test("a lost site is down since it failed, not since the takeover or the voters' return", async (context) => {
  const scene = await cluster(context);
  const { world, printed, page, happens, report } = scene;
  const repair = loseMajority(scene, 120_000);
  await printed("takeover --to b --primary-off");
  assert.match(await printed("status"), /site a is lost: nothing there has answered for 2 m/);
  for (const id of ["w-a", "w-c"]) world.start(world.process(id));
  world.run(20_000);
  assert.match(await printed("status"), /(site a is lost|the hosts at site a).* for 2 m.*3 witnesses/s);
  assert.match(JSON.stringify(page().overview), /down for 2 m/);
  repair();
  scene.primary.start();
  // A witness dates a failure by its own probes, so each must have seen the site up.
  assert.ok(happens(() => report().sites[0]?.targets.every(({ up }) => up.length === 3) === true, 30_000));
  world.outside.set("shop/a/web", "refused");
  world.run(5000);
  assert.match(JSON.stringify(page().overview), /down for [\d.]+ s/);
});

test("durations include the time without a leader, even if a restarted witness leads next", async (context) => {
  const scene = await cluster(context, { client: true });
  const { world, printed, page } = scene;
  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  scene.primary.powerOff();
  for (const site of ["a", "b"]) world.outside.set(`shop/${site}/web`, "refused");
  world.run(125_000);
  const repairs = ["w-a", "w-c"].map((id) => world.network.impose("w-b", id, { cut: true }));
  for (const id of ["w-a", "w-c"]) world.start(world.process(id));
  world.run(5000);
  assert.match(statusAt(scene, "w-a")?.raft.leader ?? "", /w-[ac]/);
  for (const repair of repairs) repair();
  world.run(15_000);
  assert.match(await printed("status"), /NOT SERVED for at least 2 m.*web.* at a: DOWN for 2 m/s);
  for (const line of ["status -v", "explain shop"]) assert.match(await printed(line), /down for 2 m/i);
  for (const view of [page().overview, page().detail]) assert.match(JSON.stringify(view), /down for 2 m/);
  world.outside.set("shop/b/web", "up");
  world.run(25_000);
  const [figure] = /^[^.]*\./.exec(await printed("status")) ?? assert.fail();
  // A leader that started during the outage has no figure.
  assert.match(figure, /^shop failed over to b(: up to [23] m .*)?\.$/);
  world.outside.set("shop/a/web", "up");
  scene.primary.start();
  world.run(15_000);
  assert.ok((await printed("status")).startsWith(figure));
});

test("one witness's bad path does not make a later failure look old", async (context) => {
  const { world, printed, report } = await cluster(context);
  world.network.impose("w-b", "site a", { cut: true });
  world.run(70_000);
  assert.deepEqual(report().sites[0]?.targets[0]?.down, ["w-b"]);
  world.outside.set("shop/a/web", "refused");
  world.run(8000);
  assert.match(await printed("status"), /web.* at a: DOWN for [\d.]+ s/);
});

test("an observed group would not have failed over to a site without its agent", async (context) => {
  const { world, standby, printed } = await cluster(context, {}, true);
  standby.powerOff();
  world.outside.set("shop/b/web", "up");
  world.run(8000);
  assert.match(await printed("status"), /cannot fail over until every agent of site b runs/);
  world.outside.set("shop/a/web", "refused");
  world.run(8000);
  assert.match(await printed("status"), /would have failed over to b, had its agents been running/);
  assert.doesNotMatch(await printed("status -v"), /cannot fail over until/);
});

test("a superseded witness that hears the new leader shows nothing of its old state", async (context) => {
  const scene = await cluster(context);
  const { world } = scene;
  loseMajority(scene, 15_000);
  await scene.command("takeover --to b --primary-off");
  world.start(world.process("w-a"));
  assert.ok(world.runUntil(() => statusAt(scene, "w-a")?.raft.leader === "w-b", 10_000));
  world.stallDisk(world.process("w-a"));
  scene.turnTo("w-a");
  await assertOutOfDate(scene, /w-a is superseded by a takeover/);
});

test("a witness that missed a move does not take a heartbeat for being up to date", async (context) => {
  const scene = await cluster(context);
  const { world, printed } = scene;
  world.crash(world.process("w-a"));
  world.run(5000);
  await printed("switchover shop --to b --wait --despite-checks");
  assert.deepEqual(scene.hosts.open("shop"), ["b"]);
  const current = (): string | null => {
    const status = statusAt(scene, "w-a");
    return status !== null && isLed(status) ? (status.groups[0]?.group.ticket.site ?? "none") : null;
  };
  // The leader's first word may be a heartbeat or an entry, so the witness starts several times.
  for (let start = 0; start < 5; start++) {
    if (start > 0) world.crash(world.process("w-a"));
    world.run(1010);
    world.start(world.process("w-a"));
    assert.ok(world.runUntil(() => statusAt(scene, "w-a")?.raft.leader != null, 10_000));
    assert.match(statusAt(scene, "w-a")?.raft.outdated ?? "", /w-a is still catching up/);
  }
  assert.ok(world.runUntil(() => current() !== null, 10_000));
  assert.equal(current(), "b");
});

for (const isAway of [false, true])
  test(`a witness that was removed ${isAway ? "in its absence" : "while it ran"} says so`, async (context) => {
    const scene = await cluster(context, { witnesses: 5 });
    const { world } = scene;
    if (isAway) world.crash(world.process("w-a"));
    world.run(5000);
    const { exit, stderr } = await scene.command("members remove w-a");
    assert.equal(exit, 0, stderr);
    world.run(5000);
    if (isAway) world.start(world.process("w-a"));
    world.run(5000);
    scene.turnTo("w-a");
    await assertOutOfDate(scene, /is no longer a member/);
  });

test("a group that only observes does not cry that it cannot fail over", async (context) => {
  const { scene, subjects, sentTo } = await notifying(context, { client: false }, true);
  for (const site of ["b", "a"]) {
    scene.world.outside.set(`shop/${site}/web`, "refused");
    scene.world.run(10_000);
  }
  assert.deepEqual(subjects(), ["shop is only observed, and could not have failed over (cluster test)"]);
  assert.equal(sentTo("json")[0]?.notices[0]?.event, "switch_blocked");
});

test("a hold that has ended before its message leaves is not reported as lasting", async (context) => {
  const { scene, sentTo } = await notifying(context);
  for (const line of ["hold shop --reason test", "resume shop"]) await scene.command(line);
  scene.world.run(5000);
  const told = sentTo("slack")[0]?.notices.filter(({ event }) => event === "on_hold" || event === "resumed");
  assert.deepEqual(
    told?.map(({ outdated }) => outdated),
    [true, undefined],
  );
});
