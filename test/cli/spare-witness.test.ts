/** Whether a package may restart a witness, in a simulated cluster. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { ClusterShape } from "../../sim/document.js";
import { whyNeededNow } from "../../src/cli/spare-witness.js";
import { cluster } from "./simulated-cluster.js";

/** `fromLeader` false: as when the leader's report does not arrive. */
async function judge(context: TestContext, shape: Partial<ClusterShape>, own: string) {
  const { hosts, world, printed, turnTo } = await cluster(context, { ...shape, oneCheck: true });
  const ask = async (witness: string, line: string) => {
    turnTo(witness);
    return JSON.parse(await printed(`${line} --json`));
  };
  const why = async (fromLeader = true): Promise<string | null> => {
    const status = await ask(own, "status");
    return whyNeededNow(status, await ask(fromLeader ? status.raft.leader : own, "members"));
  };
  return { hosts, world, why };
}

test("a witness is needed once the others alone are no majority, whoever reports", async (context) => {
  const { world, why } = await judge(context, { witnesses: 5 }, "w-b");
  for (const [lost, expected] of [
    ["w-a", null],
    ["w-e", "the majority needs it while w-a and w-e are down or behind"],
  ] as const) {
    world.crash(world.process(lost));
    world.run(10_000);
    assert.deepEqual([await why(), await why(false)], [expected, expected]);
  }
});

test("one of two voters is always needed", async (context) => {
  assert.match((await (await judge(context, { witnesses: 2 }, "w-b")).why()) ?? "", /both voters/);
});

test("the only witness is restarted unless that would stop a primary", async (context) => {
  const { hosts, world, why } = await judge(context, { witnesses: 1 }, "w-a");
  assert.equal(await why(), null);
  hosts.host("b-1").kill();
  world.run(10_000);
  assert.match((await why()) ?? "", /only witness.*shop/);
});
