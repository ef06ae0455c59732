/** What people read after a failure: the outcome first, true times, and plain words. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ANYWHERE } from "../../sim/world/network.js";
import { leads } from "../../sim/world.js";
import { cluster } from "./simulated-cluster.js";

test("a failover that worked does not read as a failure", async (context) => {
  const { world, primary, printed, page } = await cluster(context);
  primary.powerOff();
  world.run(10_000);
  const outcome =
    /^shop failed over to b: up to [\d.]+ s without service \(DNS caches: up to 30 s more\)\. No standby until a returns\.(\n|$)/;
  for (const text of [
    await printed("status"),
    page().overview.answer.headline,
    page().detail.answer.headline,
  ])
    assert.match(text, outcome);
  assert.doesNotMatch(page().overview.answer.title, /could not/);
});

test("a leader that loses its majority does not count its time in office as silence", async (context) => {
  const { world } = await cluster(context);
  const leader = world.processes.find(leads) ?? assert.fail();
  for (const other of world.processes) if (other !== leader) world.crash(other);
  world.run(3000);
  // The name server compares the same age with `maxStaleness`.
  const ageMs = leader.witness?.leaderContactAgeMs(leader.clock.uptimeMs(world.agenda.nowMs)) ?? Infinity;
  assert.ok(ageMs > 1000 && ageMs <= 3000, String(ageMs));
});

test("a leader that was paused counts the pause as silence", async (context) => {
  const { world } = await cluster(context);
  const leader = world.processes.find(leads) ?? assert.fail();
  for (const other of world.processes) if (other !== leader) world.crash(other);
  world.pause(leader);
  world.run(20_000);
  world.resume(leader);
  world.run(3000);
  const ageMs = leader.witness?.leaderContactAgeMs(leader.clock.uptimeMs(world.agenda.nowMs)) ?? Infinity;
  assert.ok(ageMs > 22_000 && ageMs < 24_000, String(ageMs));
});

test("the history does not draw an earlier election at the time of the failure", async (context) => {
  const { world, primary, command, page } = await cluster(context);
  await command(`transfer ${world.processes.find((one) => !leads(one))?.id}`);
  world.run(10_000);
  primary.powerOff();
  world.run(5000);
  const [unknown, next] =
    page()
      .detail.lanes.find(({ name }) => name === "leader")
      ?.changes.slice(-2) ?? [];
  assert.match(next?.text ?? "", /^w-., term \d+$/);
  assert.equal(unknown?.text, "a leader was elected during this period");
  assert.ok((next?.atMs ?? 0) - unknown.atMs >= 10_000);
});

test("the evidence for an approval has the ages of now", async (context) => {
  const { world, primary, page } = await cluster(context, { approve: true });
  primary.powerOff();
  world.run(8000);
  assert.match(page().detail.actions.proposal?.evidence.join("\n") ?? "", /: down for [4-8][\d.]* s/);
});

test("status says why a group is stuck only once", async (context) => {
  const { world, primary, command, printed, report } = await cluster(context);
  await command("hold shop --reason repair");
  primary.powerOff();
  world.run(5000);
  const end = report().standing.message.slice(-40);
  for (const line of ["status -v", "explain shop"]) {
    const [text = ""] = (await printed(line)).split("What would have to change");
    assert.equal(text.split(end).length, 2, text);
  }
});

test("nothing speaks of an initial, of `b of b`, of 7e7, or of a silence that seems short", async (context) => {
  const { world, command, printed, page } = await cluster(context);
  await command("hold shop --reason repair");
  const texts = [await printed("explain shop"), JSON.stringify(page())];
  world.network.impose("site a", ANYWHERE, { cut: true });
  world.run(8000);
  for (const line of ["status", "explain shop", "history shop --moves"]) texts.push(await printed(line));
  const all = [...texts, JSON.stringify(page())].join("\n");
  assert.deepEqual(
    all.match(/initial |of a let traffic in|at most once in|must be for|no answer for \d/g),
    null,
  );
  assert.match(all, /first switch of shop to a.*no answer/s);
});

test("an unfenced group shows its typical time, its worst case, and that nothing stops the old primary", async (context) => {
  const { printed, page } = await cluster(context, { agents: 0 });
  assert.match(await printed("status"), /would fail over to b in about \d+ s \(.*worst case: \d+ s\)/);
  assert.match(
    page().detail.answer.text,
    /^If a failed now, .*worst case.* Nothing would stop a from serving too\.$/,
  );
});
