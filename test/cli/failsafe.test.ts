/** What an operator sees of the failsafe and can do about it: the real command, asking a simulated cluster. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ANYWHERE } from "../../sim/world/network.js";
import { groupFacts } from "../../src/dashboard/server/group-facts.js";
import { alone, groupFindings } from "../text/problem-lines.js";
import { cluster } from "./simulated-cluster.js";

test("status and agents say who promises, and status says so without a leader too", async (context) => {
  const { world, standby, command, printed, page } = await cluster(context);
  for (const verb of ["status -v", "agents"])
    assert.ok((await printed(verb)).includes(`failsafe: ${standby.agent} answers (direct)`), verb);
  assert.equal((await command("status --check")).exit, 0);

  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  world.run(12_000);
  const inUse = `a keeps serving shop with the consent of agent ${standby.agent}`;
  assert.equal(
    (await printed("status")).split("\n")[0],
    `NO LEADER: w-b hears nothing from w-a and w-c, and 2 of the 3 witnesses are needed; ${inUse}; no failover is possible`,
  );
  assert.match(await printed("status --check"), new RegExp(`CRITICAL: NO LEADER.*${inUse}`));
  assert.ok(page().overview.answer.headline.includes(inUse));

  standby.stop();
  world.run(4000);
  const stopped = await printed("status");
  assert.ok(
    stopped.includes(`failsafe: UNAVAILABLE: site a gets no answer from agent ${standby.agent}`),
    stopped,
  );
  assert.ok(!stopped.includes(inUse));
});

test("a path through witnesses alone gets advice, but is no warning", async (context) => {
  const { command, printed } = await cluster(context, { relayedOnly: true });
  assert.match(await printed("status -v"), /answers \(through witnesses only\); to outlive all witnesses, /);
  assert.equal((await command("status --check")).exit, 0);
});

test("neither a reload nor a switch raises a warning, but a silent standby does", async (context) => {
  const { world, hosts, primary, standby, printed, report, happens } = await cluster(context);
  const isWarned = (): boolean => report().failsafe?.state === "unavailable";
  for (const host of [primary, standby]) {
    host.handOver();
    assert.ok(!happens(isWarned, 100));
    host.start();
    assert.ok(!happens(isWarned, 4000), report().failsafe?.message);
  }
  const to = standby.site;
  world.request(
    world.process("w-b"),
    { kind: "switchover", group: "shop", to, by: "ann", reason: "" },
    () => undefined,
  );
  assert.ok(!happens(isWarned, 10_000), report().failsafe?.message);
  assert.deepEqual([hosts.open("shop"), report().failsafe?.state], [["b"], "available"]);

  primary.stop();
  world.run(5000);
  const warning = new RegExp(
    `warning: .*nothing is heard from agent ${primary.agent}.*\\[failsafe_unavailable\\]`,
  );
  assert.match(await printed("status"), new RegExp(`! agent ${primary.agent} at a has been silent`));
  for (const line of ["status -v", "explain shop", "plan shop --to a"])
    assert.match(await printed(line), warning);
});

test("`failsafe: always` is ready with a caution, and --primary-off starts the failover", async (context) => {
  const { world, hosts, primary, command, printed } = await cluster(context, { failsafe: "always" });
  assert.match(
    await printed("status -v"),
    /caution: if all of site a falls silent.*--primary-off.*\[failsafe_always\]/,
  );
  assert.equal((await command("status --check")).exit, 0);
  const early = await command("switchover shop --to b --primary-off");
  assert.equal(early.exit, 1);
  assert.match(early.stderr, /no agent that may be serving shop is silent/);

  primary.powerOff();
  world.run(8000);
  assert.match(await printed("status"), /\[primary_silent\]/);
  assert.equal((await command("switchover shop --to b --wait")).exit, 1);
  const { exit, stdout, stderr } = await command("switchover shop --to b --primary-off");
  assert.equal(exit, 0, stderr);
  assert.ok(stderr.includes(`(now: ${primary.agent}) are powered off`), stderr);
  assert.match(stdout, /b is primary: all steps are done/);
  assert.deepEqual(hosts.open("shop"), ["b"]);
});

test("--primary-off lets a switch that waits at its fence go on, and follows it", async (context) => {
  const { world, hosts, primary, standby, command, printed, report, happens } = await cluster(context);
  primary.powerOff();
  // The standby must not hear of the fence, which begins with the decision.
  hosts.intercepts = ({ kind }) => kind === "reply";
  assert.ok(happens(() => report().group.plan?.status === "running", 10_000));
  world.run(100);
  hosts.intercepts = () => false;
  const mend = world.network.impose("site b", ANYWHERE, { cut: true });
  assert.ok(happens(() => report().group.notedCode === "primary_silent", 10_000));
  assert.ok(
    groupFindings(report(), 0).some(({ level, text }) => level === "critical" && /silent hosts/.test(text)),
  );
  assert.match(groupFacts(report(), [], alone()).advice ?? "", /switchover shop --to b --primary-off/);
  assert.ok((await printed("status")).includes(`may still be serving with the consent of ${standby.agent}`));
  const { lastEpoch } = report().group;
  world.watch({
    onState: ({ witness }) => {
      if (witness?.state.groups["shop"]?.ticket.site === "b") mend();
    },
  });
  const { exit, stdout, stderr } = await command("switchover shop --to b --primary-off");
  assert.equal(exit, 0, stderr);
  assert.match(stdout, /confirms that the hosts of these agents are powered off.*b is primary/s);
  assert.deepEqual([hosts.open("shop"), report().group.lastEpoch], [["b"], lastEpoch]);
});
