/** What `drain-site` and `members remove` say that an absence costs, in a simulated cluster. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterShape } from "../../sim/document.js";
import type { Cost } from "../../src/text/absence.js";
import { cluster } from "./simulated-cluster.js";

const codesIn = (json: string): string =>
  JSON.parse(json)
    .costs.map(({ code }: Cost) => code)
    .join(" ");

const CASES: readonly (readonly [line: string, shape: Partial<ClusterShape>, codes: string])[] = [
  ["drain-site a", { agents: 0 }, "no_failover"],
  ["drain-site a", { failsafe: "always" }, "no_failover"],
  ["drain-site a", { failsafe: "off" }, "no_failover no_spare"],
  ["drain-site a", { dataLoss: "none" }, "no_failover one_copy no_failsafe no_spare"],
  ["drain-site b", { dataLoss: "none", dataStrict: true }, "no_failover commits_wait no_failsafe no_spare"],
  ["drain-site a", { witnesses: 1 }, "no_failover no_failsafe no_majority"],
  ["drain-site a", { sites: 3 }, "no_failover no_spare"],
  ["drain-site a", { sites: 3, witnesses: 5 }, ""],
  ["members remove w-c", {}, "no_failover no_spare"],
  ["members remove w-d", { witnesses: 4 }, ""],
];

for (const [line, shape, codes] of CASES)
  test(`${line} with ${JSON.stringify(shape)} costs: ${codes || "nothing"}`, async (context) => {
    const { printed, turnTo } = await cluster(context, { ...shape, oneCheck: true });
    turnTo("w-a");
    assert.equal(codesIn(await printed(`${line} --dry-run --json`)), codes);
  });

test("a drain names its costs before it moves, and they come true", async (context) => {
  const { world, hosts, primary, printed } = await cluster(context, { groups: 2 });
  const costs =
    "While the hosts and witnesses of site a are off:\n" +
    "  shop, mail: no failover is possible; there is no failsafe; one more lost witness stops the primary\n";
  for (const flag of [" --dry-run", ""]) {
    const text = await printed(`drain-site a${flag}`);
    assert.ok(text.startsWith(costs), text);
  }
  assert.equal(codesIn(await printed("drain-site a --back --dry-run --json")), "");
  primary.kill();
  world.crash(world.process("w-a"));
  world.run(10_000);
  assert.deepEqual(hosts.open("shop"), ["b"]);
  world.crash(world.process("w-c"));
  world.run(10_000);
  assert.deepEqual(hosts.open("shop"), []);
});

test("a group that cannot move goes down with its site, and an observed one loses nothing", async (context) => {
  const { printed } = await cluster(context);
  await printed("hold shop --reason test");
  assert.equal(codesIn(await printed("drain-site a --dry-run --json")), "no_service");
  const observed = await cluster(context, {}, true);
  assert.equal(codesIn(await observed.printed("drain-site b --dry-run --json")), "");
});

test("a removal counts the witnesses that are down, and its dry run removes nobody", async (context) => {
  const { world, command, printed } = await cluster(context, { witnesses: 4 });
  world.crash(world.process("w-d"));
  world.run(10_000);
  assert.match(
    await printed("members remove w-d --dry-run"),
    /costs no group anything.\nNothing was changed/,
  );
  assert.match(
    await printed("members remove w-c --dry-run"),
    /shop: .*one more lost witness stops all failovers/,
  );
  assert.match(await printed("members"), /4 voters/);
  assert.equal((await command("members remove w-x --dry-run")).exit, 1);
  const { exit, stdout, stderr } = await command("members remove w-c --json");
  assert.deepEqual([exit, Object.keys(JSON.parse(stdout))], [0, ["index", "epoch", "message", "costs"]]);
  assert.match(stderr, /^Without w-c:\n {2}shop: no failover is possible if all of site a fails; one more/);
});
