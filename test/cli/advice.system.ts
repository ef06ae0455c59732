/** What commands say agrees with what the cluster would do, and with what the user typed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { cluster } from "./simulated-cluster.js";

for (const site of ["a", "b"])
  test(`an observed group promises no failover while site ${site} lacks its agent`, async (context) => {
    const { world, hosts, printed, page } = await cluster(context, { tickMs: 50 }, true);
    hosts.host(`${site}-1`).kill();
    world.run(8000);
    for (const text of [await printed("status"), await printed("status -v"), JSON.stringify(page())]) {
      assert.doesNotMatch(text, /would fail over to/);
      assert.match(text, new RegExp(`until every agent of site ${site} runs`));
    }
  });

test("a change that fails for lack of a leader points to takeover", async (context) => {
  const { world, command } = await cluster(context, { agents: 0, tickMs: 50 });
  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  world.run(5000);
  for (const line of [
    "switchover shop --to b --primary-down",
    "switchover shop --to b --primary-off",
    "approve shop",
    "members remove w-a",
  ]) {
    const { exit, stderr } = await command(`${line} --patience 0`);
    assert.equal(exit, 3, stderr);
    assert.match(stderr, /2 of the voters.*pointsman takeover/, line);
  }
});

test("a hold's reason stays as it was typed", async (context) => {
  const { world, printed, page } = await cluster(context, { agents: 0, tickMs: 50 });
  for (const reason of [
    "initial to b: copy the data",
    "Initial of shop to b is slow, the initial to a was fine, initial (none)",
    "Bob is not heard of; db has not reported for 900 ms",
    "lb has let no traffic in for 2 h, at most once in 1e6",
    "no answer for 2 days: 3 unanswered mails",
  ]) {
    world.request(world.process("w-b"), { kind: "hold", group: "shop", by: "ann", reason }, () => {});
    world.run(500);
    for (const text of [await printed("status"), await printed("explain shop"), JSON.stringify(page())])
      assert.ok(text.includes(reason), text);
    const { message } =
      world.process("w-b").witness?.state.history.findLast(({ kind }) => kind === "hold") ?? assert.fail();
    assert.ok(message.includes(reason), message);
  }
});
