/** `status` is short when all is well, and names each problem once. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ANYWHERE } from "../../sim/world/network.js";
import { cluster } from "./simulated-cluster.js";

function saysOnce(text: string, ...facts: readonly RegExp[]): void {
  for (const fact of facts) assert.equal(text.match(new RegExp(fact, "g"))?.length, 1, `${fact} in\n${text}`);
}

/** Leaves two of the eight lines for the warning that TLS is off. */
function isShort(text: string): void {
  assert.match(text, /^(.{1,80}\n){3,6}$/);
  assert.doesNotMatch(text, /!|\[|epoch|term|ticket|verdict|stale/);
}

for (const shape of [{ agents: 0 }, { failsafe: "always", client: true }, { dataLoss: 1 << 20 }] as const)
  test(`a healthy group takes a few lines: ${JSON.stringify(shape)}`, async (context) => {
    const { printed } = await cluster(context, { ...shape, tickMs: 50 });
    const text = await printed("status");
    isShort(text);
    saysOnce(text, /primary a/, /ready: would fail over to b/, /3 witnesses/);
    assert.match(await printed("status --verbose"), /epoch 1.*web +up +up +up +up/s);
  });

test("a hold, a lost witness, a dead standby and a lost leader are each named once", async (context) => {
  const { world, standby, command, printed } = await cluster(context);
  await command("hold shop --reason repair");
  await command("transfer w-b");
  world.crash(world.process("w-c"));
  standby.powerOff();
  world.run(8000);
  const text = await printed("status");
  saysOnce(text, /repair/, /pointsman resume shop/, /w-c has been silent|w-c is stale|nothing from w-c/);
  saysOnce(text, /b is down|b-1 at b has been silent/, /NOT READY/);
  world.crash(world.process("w-a"));
  world.run(12_000);
  saysOnce(await printed("status"), /NO LEADER|no leader/, /hears nothing/, /What to do/, /root: repair/);
});

test("a proposal has its evidence and its command, and a failover ends with the way back", async (context) => {
  const { world, command, printed } = await cluster(context, { agents: 0, approve: true });
  const heal = world.network.impose("site a", ANYWHERE, { cut: true });
  world.run(8000);
  const evidence = /web, api, .* at a: DOWN for .*: no answer/;
  saysOnce(
    await printed("status"),
    /is DOWN|and down/,
    /waits for/,
    /pointsman approve shop --to b/,
    evidence,
  );
  await command("reject shop --reason wait");
  saysOnce(await printed("status"), /was rejected/, /pointsman approve shop/);
  await command("approve shop");
  world.run(3000);
  saysOnce(await printed("status"), /^shop failed over to b/, /No standby|NOT READY/, evidence);
  heal();
  world.run(8000);
  saysOnce(await printed("status"), /pointsman switchover shop --to a/);
});

test("a check that fails for one witness shows, although the group is ready", async (context) => {
  const { world, printed } = await cluster(context, { agents: 0 });
  world.network.impose("site b", "w-a", { cut: true });
  world.run(8000);
  saysOnce(await printed("status"), /ready: /, /only w-a does not reach site b/);
});

for (const [shape, next] of [
  [{ agents: 0, witnesses: 2 }, "invite witness"],
  [{ agents: 1 }, "enable shop --approve"],
  [{ dataLoss: "none" }, "enable shop --approve"],
] as const)
  test(`observing is no alarm: ${JSON.stringify(shape)}`, async (context) => {
    const { printed, page } = await cluster(context, { ...shape, tickMs: 50 }, true);
    const text = await printed("status");
    isShort(text);
    saysOnce(text, /shop +served by a +OBSERVING/, /would fail over to b/, new RegExp(`pointsman ${next}\n`));
    assert.match(await printed("status --check"), /^POINTSMAN OK: .*observing/);
    assert.match(await printed("status --problems"), /1 fine, 0 not/);
    for (const line of ["status -v", "explain shop", "agents"])
      assert.doesNotMatch(await printed(line), /NO PRIMARY|NONE|NOT READY|WAITING|DOWN|shut/);
    const { overview, detail } = page();
    assert.equal(overview.answer.headline, "Nothing is wrong. shop is served by a, and is only observed.");
    assert.deepEqual([detail.actions.moveTo, detail.actions.hold, detail.actions.resume], [[], null, null]);
  });

test("an observed group's missing agents are the next step, not a fault", async (context) => {
  const { world, primary, standby, printed, report } = await cluster(context, {}, true);
  for (const host of [primary, standby]) host.kill();
  world.run(8000);
  const text = await printed("status");
  isShort(text);
  assert.match(text, /pointsman invite agent --site a/);
  assert.match(await printed("status --check"), /^POINTSMAN OK/);
  assert.equal(report().failsafe?.state ?? "pending", "pending");
});

test("an observed group's dead site is an alarm, with what would have happened", async (context) => {
  const { world, printed, page } = await cluster(context, { agents: 0 }, true);
  world.network.impose("site a", ANYWHERE, { cut: true });
  world.run(8000);
  const [text, check] = [await printed("status"), await printed("status --check")];
  for (const one of [text, check, page().overview.answer.headline])
    saysOnce(one, /a is (?:DOWN|down)/, /would have failed over to b/);
  assert.match(check, /^POINTSMAN CRITICAL/);
  assert.doesNotMatch(text, /pointsman enable/);
  assert.deepEqual(page().detail.actions.moveTo, []);
});

test("a hold's reason is shown once and whole, even if it resembles evidence", async (context) => {
  const { world, printed } = await cluster(context, { agents: 0 });
  const reason = "db (web is seen down by ops) repair";
  world.request(world.process("w-b"), { kind: "hold", group: "shop", by: "ann", reason }, () => {});
  world.run(1000);
  world.network.impose("site a", ANYWHERE, { cut: true });
  world.run(8000);
  saysOnce(await printed("status"), /repair/, /seen down by ops/, /prevents a failover to b/);
});
