/** `pointsman takeover` without a terminal. test/e2e/takeover.slow.ts has real processes and a terminal. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { ANYWHERE } from "../../sim/world/network.js";
import type { TakeoverReport } from "../../src/core/model/takeover.js";
import { cluster } from "./simulated-cluster.js";

async function withoutMajority(context: TestContext): ReturnType<typeof cluster> {
  const scene = await cluster(context);
  const { world, primary } = scene;
  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  primary.powerOff();
  world.network.impose("site a", ANYWHERE, { cut: true });
  world.run(15_000);
  return scene;
}

test("a takeover is refused while there is a leader, and for an unknown site", async (context) => {
  const { command, hosts } = await cluster(context);
  for (const [site, why] of [
    ["b", /has a leader.*pointsman switchover.*\[not_eligible\]/],
    ["x", /no site x .*a, b \[unknown_site\]/],
  ] as const) {
    const { exit, stderr } = await command(`takeover --to ${site} --primary-off`);
    assert.match(stderr, why);
    assert.equal(exit, 1);
  }
  assert.deepEqual(hosts.open("shop"), ["a"]);
});

test("nothing changes without --primary-off, and --json prints one object", async (context) => {
  const { command, printed, hosts } = await withoutMajority(context);
  const shown = await command("takeover --to b");
  assert.match(shown.stdout, /No answer from w-a and w-c.*fails over from a to b.*SPLIT BRAIN/s);
  assert.match(shown.stderr, /nothing was changed.*--primary-off/);
  const asJson = await command("takeover --to b --json");
  assert.match(JSON.stringify(JSON.parse(asJson.stdout)), /"called_off".*"stage":"ready"/);
  assert.deepEqual([shown.exit, asJson.exit], [5, 5]);
  assert.match(await printed("members"), /NO LEADER +3 voters/);

  const { exit, stdout } = await command("takeover --to b --json --primary-off");
  const { stage, groups } = JSON.parse(stdout) as TakeoverReport;
  assert.deepEqual([exit, stage, groups[0]?.stage, hosts.open("shop")], [0, "ended", "done", ["b"]]);
});

test("until the others rejoin, nobody is told to promote, add or resume anything", async (context) => {
  const { world, printed, page } = await withoutMajority(context);
  assert.match(await printed("takeover --to b --primary-off"), /^w-b has taken over\.$/m);
  world.run(15_000);
  for (const text of [await printed("status"), await printed("members"), JSON.stringify(page())]) {
    assert.match(text, /only w-b votes.*w-a and w-c rejoin automatically/);
    assert.doesNotMatch(text, /members promote|add a witness|entries to go|then resume/);
  }
});
